import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { FAULT_ROUNDS } from "../../support/faultRounds.ts";
import { assertDone } from "./databases.ts";
import type { TestDatabaseCluster } from "./rendered-databases.ts";

/** A fault to inject. Both callbacks receive the index of the target server. */
export interface DatabaseFault {
  inject: (index: number) => unknown;
  heal?: (index: number) => Promise<unknown>;
  /** Selects the target server. The default is the writer. */
  selectTarget?: () => Promise<number>;
}

export const ALL_NODES = [0, 1, 2];

export const otherNodes = (index: number): number[] => ALL_NODES.filter((each) => each !== index);

/**
 * Returns the faults that apply to every database engine, and helpers to test them.
 * @param units the engine's systemd units
 */
export function databaseFaults(cluster: () => TestDatabaseCluster, units: string) {
  const runOn = (index: number, script: string): Promise<string> => cluster().servers[index]!.output(script);
  const powerOff = (...indexes: number[]): void => indexes.forEach((index) => cluster().servers[index]!.powerOff());
  const powerOn = (...indexes: number[]): Promise<unknown> =>
    Promise.all(indexes.map((index) => cluster().servers[index]!.powerOn()));
  const partition = (index: number, ...from: string[]): Promise<string> =>
    runOn(index, from.map((each) => `ip route add blackhole ${each}`).join("\n"));
  const healPartition = (index: number): Promise<string> => runOn(index, "ip route flush type blackhole");
  const peersOf = (index: number): string[] => otherNodes(index).map((each) => cluster().address(each));
  const signal = (name: string) => (index: number) => runOn(index, `systemctl kill -s ${name} ${units}`);

  const commonFaults: Record<string, DatabaseFault> = {
    "the writer hands over": {
      inject: (index) => runOn(index, "/opt/ha-cluster/farewell.sh database"),
      heal: async (index) => assertDone(await cluster().push(index)),
    },
    "the writer loses its power": { inject: powerOff, heal: powerOn },
    "the writer freezes": { inject: signal("STOP"), heal: signal("CONT") },
    "the writer's whole server freezes": {
      inject: (index) => cluster().servers[index]!.freeze(),
      heal: (index) => cluster().servers[index]!.thaw(),
    },
    "the writer is partitioned from peers and clients": {
      inject: (index) => partition(index, ...peersOf(index), cluster().planned.internal),
      heal: healPartition,
    },
    "the writer is partitioned from its peers only": {
      inject: (index) => partition(index, ...peersOf(index)),
      heal: healPartition,
    },
    "the writer is partitioned from clients only": {
      inject: (index) => partition(index, cluster().planned.internal),
      heal: healPartition,
    },
    "all lose their power": {
      inject: (index) => {
        powerOff(index, ...otherNodes(index));
        return powerOn(...ALL_NODES);
      },
    },
  };

  async function countWritesLostTo(t: TestContext, { inject, heal, selectTarget }: DatabaseFault): Promise<number> {
    const writer = await cluster().waitForWriter();
    const index = (await selectTarget?.()) ?? writer;
    return countLostWrites(t, cluster().engine, cluster().runAsClient, async (writes) => {
      await inject(index);
      try {
        await writes();
      } finally {
        await heal?.(index);
      }
      await cluster().waitForWriter();
    });
  }

  function testNoWriteLoss(faults: Record<string, DatabaseFault>): void {
    for (const [name, fault] of Object.entries(faults))
      test(`no acknowledged write is lost when ${name} (rounds: ${FAULT_ROUNDS})`, async (t) => {
        for (let round = 0; round < FAULT_ROUNDS; round++) assert.equal(await countWritesLostTo(t, fault), 0);
      });
  }

  return {
    on: runOn,
    powerOff,
    powerOn,
    cut: partition,
    uncut: healPartition,
    peersOf,
    common: commonFaults,
    lostBy: countWritesLostTo,
    losesNothing: testNoWriteLoss,
  };
}
