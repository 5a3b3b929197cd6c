import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { SHOW_BACKENDS } from "../../../clients/haproxyStats";
import { computeWriteMetrics } from "../../../operations/measure/figures";
import { parseWrites } from "../../../operations/measure/record";
import { resolveDrilledTier, buildWriteProbe } from "../../../operations/measure/writes";
import { until } from "../../../clients/poll";
import { storeOf } from "../../../core/tiers/store/stores";
import { lostWrites } from "../../monitors/writes";
import { assertDone } from "./databases";
import { ontoSmallDisk } from "./disks";
import type { Machine } from "./machine";
import { ALL, type StoreServers } from "./stores";

/** What befalls a server. */
export interface Fault {
  /** Acknowledged writes that it may lose, where not as many as others. */
  loses?: number;
  begin: (server: Machine) => unknown;
  heal?: (server: Machine) => Promise<unknown>;
}

/**
 * Tests of what can befall any store.
 *
 * @param whom the place of the server that it hurts most to lose, which tests call `title`
 * @param underWay acknowledged writes that a server may take along
 */
export function storeFaults(store: () => StoreServers, title: string, whom: () => Promise<number>, underWay = 0) {
  const others = (server: Machine): Machine[] => store().servers.filter((each) => each !== server);
  const units = (): string[] => storeOf(store().name).daemons.map(({ unit }) => unit);
  const signal = (which: string) => (server: Machine) =>
    server.output(`systemctl kill -s ${which} ${units().join(" ")}`);
  const clients = (): string => store().planned.loadBalancers.at(-1)!.internal;
  const cut = (server: Machine, from: string) =>
    server.output(`. /etc/ha-cluster/store; for each in ${from}; do ip route add blackhole $each; done`);
  const uncut = (server: Machine) => server.output("ip route flush type blackhole");
  const blackout = (first: Machine, back: Machine[]) => {
    for (const each of [first, ...others(first)]) each.powerOff();
    return Promise.all(back.map((each) => each.powerOn()));
  };

  const common: Record<string, Fault> = {
    "hands over": {
      loses: 0,
      begin: (server) => server.output("/opt/ha-cluster/farewell.sh store"),
      heal: async (server) => assertDone(await store().push(store().servers.indexOf(server))),
    },
    "is killed": { begin: (server) => server.output(`systemctl kill -s KILL ${units()[0]!}`) },
    "loses its power": { begin: (server) => server.powerOff(), heal: (server) => server.powerOn() },
    freezes: { begin: signal("STOP"), heal: signal("CONT") },
    "freezes with its machine": { begin: (server) => server.freeze(), heal: (server) => server.thaw() },
    "is cut off from all": { begin: (server) => cut(server, `${clients()} $PEERS`), heal: uncut },
    "is cut off from its peers alone": { begin: (server) => cut(server, "$PEERS"), heal: uncut },
    "loses its power with all others": { begin: (server) => blackout(server, store().servers) },
    "loses its power with all others, and stays away": {
      begin: (server) => blackout(server, others(server)),
      heal: (server) => server.powerOn(),
    },
  };

  async function once(t: TestContext, { loses = underWay, begin, heal }: Fault, place = whom): Promise<void> {
    const server = store().servers[await place()]!;
    const lost = await lostWrites(t, store().name, store().client, async (writes) => {
      try {
        await begin(server);
        await writes();
      } finally {
        await heal?.(server);
      }
      await store().writer();
    });
    assert.ok(lost <= loses, `${lost} are lost`);
  }

  function thrice(name: string, fault: Fault, place = whom): void {
    test(`${name}, three times`, async (t) => {
      for (let round = 0; round < 3; round++) await once(t, fault, place);
    });
  }

  async function awayAndBack(server: Machine): Promise<void> {
    server.powerOff();
    const backends = () => store().balancer.output(SHOW_BACKENDS);
    await until("haproxy to have nobody", backends, (said) => said.includes("BACKEND DOWN"), { seconds: 60 }).finally(
      () => server.powerOn(),
    );
    await store().writer();
  }

  async function probed(t: TestContext): Promise<void> {
    const server = store().servers[await store().writer()]!;
    const other = others(server)[0]!;
    const { text, args } = buildWriteProbe(resolveDrilledTier(store().planned, store().name));
    const ended = other.run(`cat >/run/probe && sh /run/probe /run/probed 20 ${args.join(" ")}`, text);
    const seen = async () => parseWrites((await other.run("cat /run/probed")).stdout, 0);
    await until("a write", seen, ({ attempts }) => attempts.some(({ ok }) => ok));
    await signal("KILL")(server);
    assertDone(await ended);
    const writes = await seen();
    const { acknowledged, lost } = computeWriteMetrics(writes, 0);
    t.diagnostic(`${String(lost)} of ${acknowledged} acknowledged writes lost; ${writes.attempts.length} were tried`);
    assert.ok(lost !== undefined && lost <= underWay && writes.attempts.at(-1)!.ok);
    await store().writer();
  }

  return {
    cut,
    uncut,

    /** @param fault the name of one that all stores have */
    survivesOnce: (fault: string): void => {
      test(`${title} ${fault}: writes go on, none is lost, and it comes back`, (t) => once(t, common[fault]!));
    },

    /** @param own further ones, or in the place of those of the same name */
    survives: (own: Record<string, Fault> = {}): void => {
      for (const [name, fault] of Object.entries({ ...common, ...own })) thrice(`${title} ${name}`, fault);
      const fault = { loses: 0, begin: (server: Machine) => cut(server, clients()), heal: uncut };
      thrice("the one that has the clients is cut off from them alone", fault, () => store().writer());
      test("a drill's probe writes while the one that has the clients is killed, and finds it again", probed);
    },

    /** Of two datacenters. @param kept whether what was written before is read */
    survivesAsTwo: (kept: () => Promise<boolean>): void => {
      test(`of two ${title} loses its power: nobody gets clients until it is back`, (t) =>
        once(t, { begin: awayAndBack }));

      test(`of two ${title} is lost for good: the other goes on when it is told so by name`, async (t) => {
        const lost = await whom();
        const begin = async (server: Machine): Promise<void> => {
          assert.match((await store().promote(1 - lost, lost)).stderr, /may have more: nothing was changed/);
          server.powerOff();
          assert.match((await store().promote(1 - lost)).stderr, /may only be stopped or cut off/);
          assert.match(assertDone(await store().promote(1 - lost, lost)).stdout, /^this server is the .*\n$/);
          await store().make(lost, "store-second");
          assert.match((await store().promote(lost, 1 - lost)).stderr, /never had the data/);
          assertDone(await store().push(lost));
        };
        await once(t, { begin });
        assert.ok(await kept());
      });
    },

    /**
     * After all tests that cut the power.
     *
     * @param grow where the client's small writes need no more room
     * @param words by which its journal says that writes have met the full disk
     */
    survivesFullDisk: (grow?: () => Promise<unknown>, words = "No space left"): void => {
      const data = (): string => `/var/lib/${store().name}`;
      test("all move to small disks", async () => {
        for (const at of ALL) {
          await store().servers[at]!.output(ontoSmallDisk("store", data()));
          assertDone(await store().push(at));
        }
      });
      thrice(`${title}'s disk fills`, {
        begin: async (server) => {
          const fill = `cat /dev/zero >>${data()}/filler || :`;
          const since = await server.output(`date +%s; ${fill}`);
          const said = `journalctl -q -o cat -u ${units()[0]!} --since @${since} | grep -m 1 '${words}' || :`;
          const full = async (): Promise<string> => {
            await grow?.();
            return server.output(`${fill}; ${said}`);
          };
          await until("it to need room", full, Boolean, { seconds: 150, every: 1000 });
        },
        heal: (server) => server.output(`rm ${data()}/filler`),
      });
    },
  };
}
