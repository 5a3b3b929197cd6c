import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { lostWrites } from "../../monitors/writes";
import { assertDone } from "./databases";
import type { RenderedDatabases } from "./rendered-databases";

/** A fault to inject. Both callbacks receive the index of the target server. */
export interface Fault {
  begin: (at: number) => unknown;
  heal?: (at: number) => Promise<unknown>;
  /** Selects the target server. The default is the writer. */
  whom?: () => Promise<number>;
}

export const ALL = [0, 1, 2];

export const others = (at: number): number[] => ALL.filter((each) => each !== at);

/**
 * Returns the faults that apply to every database engine, and helpers to test them.
 * @param units the engine's systemd units
 */
export function faultsOf(cluster: () => RenderedDatabases, units: string) {
  const on = (at: number, script: string): Promise<string> => cluster().servers[at]!.output(script);
  const powerOff = (...places: number[]): void => places.forEach((at) => cluster().servers[at]!.powerOff());
  const powerOn = (...places: number[]): Promise<unknown> =>
    Promise.all(places.map((at) => cluster().servers[at]!.powerOn()));
  const cut = (at: number, ...from: string[]): Promise<string> =>
    on(at, from.map((each) => `ip route add blackhole ${each}`).join("\n"));
  const uncut = (at: number): Promise<string> => on(at, "ip route flush type blackhole");
  const peersOf = (at: number): string[] => others(at).map((each) => cluster().address(each));
  const signal = (name: string) => (at: number) => on(at, `systemctl kill -s ${name} ${units}`);

  const common: Record<string, Fault> = {
    "the writer hands over": {
      begin: (at) => on(at, "/opt/ha-cluster/farewell.sh database"),
      heal: async (at) => assertDone(await cluster().push(at)),
    },
    "the writer loses its power": { begin: powerOff, heal: powerOn },
    "the writer freezes": { begin: signal("STOP"), heal: signal("CONT") },
    "the writer's whole server freezes": {
      begin: (at) => cluster().servers[at]!.freeze(),
      heal: (at) => cluster().servers[at]!.thaw(),
    },
    "the writer is partitioned from peers and clients": {
      begin: (at) => cut(at, ...peersOf(at), cluster().planned.internal),
      heal: uncut,
    },
    "the writer is partitioned from its peers only": { begin: (at) => cut(at, ...peersOf(at)), heal: uncut },
    "the writer is partitioned from clients only": { begin: (at) => cut(at, cluster().planned.internal), heal: uncut },
    "all lose their power": {
      begin: (at) => {
        powerOff(at, ...others(at));
        return powerOn(...ALL);
      },
    },
  };

  async function lostBy(t: TestContext, { begin, heal, whom }: Fault): Promise<number> {
    const writer = await cluster().writer();
    const at = (await whom?.()) ?? writer;
    return lostWrites(t, cluster().engine, cluster().client, async (writes) => {
      await begin(at);
      try {
        await writes();
      } finally {
        await heal?.(at);
      }
      await cluster().writer();
    });
  }

  function losesNothing(faults: Record<string, Fault>): void {
    for (const [name, fault] of Object.entries(faults))
      test(`no acknowledged write is lost when ${name} (3 rounds)`, async (t) => {
        for (let round = 0; round < 3; round++) assert.equal(await lostBy(t, fault), 0);
      });
  }

  return { on, powerOff, powerOn, cut, uncut, peersOf, common, lostBy, losesNothing };
}
