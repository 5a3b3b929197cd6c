import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { SHOW_BACKENDS_COMMAND } from "../../../clients/ssh/balancers/haproxyStats.ts";
import { computeWriteMetrics } from "../../../commands/drill/figures.ts";
import { parseTestWriteResults } from "../../../commands/drill/record.ts";
import { findDataServiceUnderTest, buildTestWriteScript } from "../../../commands/drill/writes.ts";
import { until } from "../../../clients/process/poll.ts";
import { getStoreDefinition } from "../../../core/tiers/store/stores.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { FAULT_ROUNDS } from "../../support/faultRounds.ts";
import { assertDone } from "./databases.ts";
import { moveToSmallDiskScript } from "./disks.ts";
import type { Machine } from "./machine.ts";
import { ALL_SERVERS, type StoreServers } from "./stores.ts";

/** A fault to inject into a store server. */
export interface StoreFault {
  /** How many acknowledged writes this fault may lose, if that differs from the store's default. */
  maxLostWrites?: number;
  inject: (server: Machine) => unknown;
  heal?: (server: Machine) => Promise<unknown>;
}

/**
 * Returns functions that declare the fault tests that all stores share.
 * @param title what test titles call the target server
 * @param selectTarget returns the index of the server whose loss has the most impact
 * @param defaultMaxLostWrites how many acknowledged writes may be lost with a server
 */
export function storeFaults(
  store: () => StoreServers,
  title: string,
  selectTarget: () => Promise<number>,
  defaultMaxLostWrites = 0,
) {
  const others = (server: Machine): Machine[] => store().servers.filter((each) => each !== server);
  const units = (): string[] => getStoreDefinition(store().name).daemons.map(({ unit }) => unit);
  const signal = (which: string) => (server: Machine) =>
    server.output(`systemctl kill -s ${which} ${units().join(" ")}`);
  const clients = (): string => store().planned.loadBalancers.at(-1)!.internal;
  const partition = (server: Machine, from: string) =>
    server.output(`. /etc/ha-cluster/store; for each in ${from}; do ip route add blackhole $each; done`);
  const healPartition = (server: Machine) => server.output("ip route flush type blackhole");
  const blackout = (first: Machine, back: Machine[]) => {
    for (const each of [first, ...others(first)]) each.powerOff();
    return Promise.all(back.map((each) => each.powerOn()));
  };

  const commonFaults: Record<string, StoreFault> = {
    "is killed": { inject: (server) => server.output(`systemctl kill -s KILL ${units()[0]!}`) },
    "loses its power": { inject: (server) => server.powerOff(), heal: (server) => server.powerOn() },
    freezes: { inject: signal("STOP"), heal: signal("CONT") },
    "is paused with its whole machine": { inject: (server) => server.freeze(), heal: (server) => server.thaw() },
    "is partitioned from its peers but not from clients": {
      inject: (server) => partition(server, "$PEERS"),
      heal: healPartition,
    },
    "and all its peers lose power": { inject: (server) => blackout(server, store().servers) },
    "stays down after all servers lose power": {
      inject: (server) => blackout(server, others(server)),
      heal: (server) => server.powerOn(),
    },
  };

  async function runFault(
    t: TestContext,
    { maxLostWrites = defaultMaxLostWrites, inject, heal }: StoreFault,
    selectServer = selectTarget,
  ): Promise<void> {
    const server = store().servers[await selectServer()]!;
    const lost = await countLostWrites(t, store().name, store().runAsClient, async (writes) => {
      try {
        await inject(server);
        await writes();
      } finally {
        await heal?.(server);
      }
      await store().waitForWriter();
    });
    assert.ok(lost <= maxLostWrites, `${lost} acknowledged writes were lost`);
  }

  function testRepeatedFault(name: string, fault: StoreFault, selectServer = selectTarget): void {
    test(`writes resume within the data loss limit when ${name} (rounds: ${FAULT_ROUNDS})`, async (t) => {
      for (let round = 0; round < FAULT_ROUNDS; round++) await runFault(t, fault, selectServer);
    });
  }

  async function powerCycleAfterOutage(server: Machine): Promise<void> {
    server.powerOff();
    const backends = () => store().balancer.output(SHOW_BACKENDS_COMMAND);
    await until("HAProxy to report the backend as down", backends, (output) => output.includes("BACKEND DOWN"), {
      seconds: 60,
    }).finally(() => server.powerOn());
    await store().waitForWriter();
  }

  async function checkWriteProbe(t: TestContext): Promise<void> {
    const server = store().servers[await store().waitForWriter()]!;
    const other = others(server)[0]!;
    const { text, args } = buildTestWriteScript(findDataServiceUnderTest(store().planned, store().name));
    const ended = other.run(`cat >/run/probe && sh /run/probe /run/probed 20 ${args.join(" ")}`, text);
    const readWrites = async () => parseTestWriteResults((await other.run("cat /run/probed")).stdout, 0);
    await until("a successful write", readWrites, ({ attempts }) => attempts.some(({ ok }) => ok));
    await signal("KILL")(server);
    assertDone(await ended);
    const writes = await readWrites();
    const { acknowledged, lost } = computeWriteMetrics(writes, 0);
    t.diagnostic(`${String(lost)} of ${acknowledged} acknowledged writes lost; ${writes.attempts.length} were tried`);
    assert.ok(lost !== undefined && lost <= defaultMaxLostWrites && writes.attempts.at(-1)!.ok);
    await store().waitForWriter();
  }

  return {
    cut: partition,
    uncut: healPartition,

    /** @param fault the name of one of the common faults */
    testSingleFault: (fault: string): void => {
      test(`when ${title} ${fault}, writes resume without loss and the server rejoins`, (t) =>
        runFault(t, commonFaults[fault]!));
    },

    /** @param own additional faults, which override common faults of the same name */
    testAllFaults: (own: Record<string, StoreFault> = {}): void => {
      for (const [name, fault] of Object.entries({ ...commonFaults, ...own }))
        testRepeatedFault(`${title} ${name}`, fault);
      const fault = {
        maxLostWrites: 0,
        inject: (server: Machine) => partition(server, clients()),
        heal: healPartition,
      };
      testRepeatedFault("the active server is partitioned from clients only", fault, () => store().waitForWriter());
      test(
        "a drill's write probe resumes after the active server is killed, and reads back its writes",
        checkWriteProbe,
      );
    },

    /** Tests for two datacenters. @param kept checks that previously written data is still readable */
    testTwoDatacenters: (kept: () => Promise<boolean>): void => {
      test(`with two servers, the store is unavailable while ${title} is powered off`, (t) =>
        runFault(t, { inject: powerCycleAfterOutage }));

      test(`with two servers, the survivor can be promoted once the operator names ${title} as lost`, async (t) => {
        const lost = await selectTarget();
        const inject = async (server: Machine): Promise<void> => {
          assert.match(
            (await store().promote(1 - lost, lost)).stderr,
            /may have more recent data\. Nothing was changed/,
          );
          server.powerOff();
          assert.match((await store().promote(1 - lost)).stderr, /may only be stopped or partitioned/);
          assert.match(assertDone(await store().promote(1 - lost, lost)).stdout, /^this server is the .*\n$/);
          await store().createServer(lost, "store-second");
          assert.match((await store().promote(lost, 1 - lost)).stderr, /never had the store's data/);
          assertDone(await store().push(lost));
        };
        await runFault(t, { inject });
        assert.ok(await kept());
      });
    },

    /**
     * Declare these tests after all power loss tests, because they move the data to a tmpfs.
     * @param grow writes more data, for stores where the client's small writes allocate no new disk space
     * @param diskFullMessage the log text which shows that a write failed on the full disk
     */
    testFullDisk: (grow?: () => Promise<unknown>, diskFullMessage = "No space left"): void => {
      const data = (): string => `/var/lib/${store().name}`;
      test("setup: move every server's data to a small disk", async () => {
        for (const at of ALL_SERVERS) {
          await store().servers[at]!.output(moveToSmallDiskScript("store", data()));
          assertDone(await store().push(at));
        }
      });
      testRepeatedFault(`${title}'s disk fills`, {
        inject: async (server) => {
          const fill = `cat /dev/zero >>${data()}/filler || :`;
          const since = await server.output(`date +%s; ${fill}`);
          const searchLog = `journalctl -q -o cat -u ${units()[0]!} --since @${since} | grep -m 1 '${diskFullMessage}' || :`;
          const full = async (): Promise<string> => {
            await grow?.();
            return server.output(`${fill}; ${searchLog}`);
          };
          await until("the store to log that its disk is full", full, Boolean, { seconds: 150, intervalMs: 1000 });
        },
        heal: (server) => server.output(`rm ${data()}/filler`),
      });
    },
  };
}
