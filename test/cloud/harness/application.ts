import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import {
  parseServerStatuses,
  SHOW_BACKENDS_COMMAND,
  buildShowDatabaseWriterCommand,
} from "../../../clients/ssh/balancers/haproxyStats.ts";
import { databaseBackendOf } from "../../../core/tiers/database/engines.ts";
import { STORES } from "../../../core/tiers/store/stores.ts";
import { requestFromClient } from "../../../dev/harness/http.ts";
import { FAULT_ROUNDS } from "../../support/faultRounds.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { snapshotServers } from "./deployedResources.ts";
import { cluster, lab, runCli, STACK_NAME } from "./support.ts";

const VARIABLE_PREFIXES = ["database", ...Object.keys(STORES)].join("|").toUpperCase();

/** Gives a script for an application server the application's database and store variables. */
export function withAppVariables(script: string): string {
  const printVariables = `grep -zE '^(${VARIABLE_PREFIXES})_' /proc/$(systemctl show -p MainPID --value app)/environ | xargs -0`;
  return `export $(${printVariables})\n${script}`;
}

/** Returns a function that runs scripts on a datacenter's first application server, with those variables. */
export function appShellIn(
  datacenter: string,
  group = "app",
  of = { lab, name: STACK_NAME },
): (script: string) => Promise<string> {
  return async (script) =>
    (await of.lab.sshOrThrow(`${of.name}-${group}-${datacenter}-1`, withAppVariables(script))).trim();
}

/**
 * Runs a datacenter outage, restores the power, and waits until the cluster has recovered by itself.
 *
 * @param duringOutage receives a function that powers off all servers of the datacenter
 */
async function withDatacenterOutage(
  stack: Stack,
  datacenter: string,
  duringOutage: (powerOff: () => Promise<unknown>) => Promise<void>,
): Promise<void> {
  const serverNames = [...(await snapshotServers()).keys()].filter((name) => name.includes(datacenter));
  const power = (state: "on" | "off") => Promise.all(serverNames.map((name) => lab.setServerPower(name, state)));
  await duringOutage(() => power("off")).finally(() => power("on"));
  const runVerify = () => runCli("verify", stack);
  await until("`verify` to pass", runVerify, ({ code }) => code === 0, { seconds: 300 });
}

/**
 * Moves the VIPs to the datacenter whose database server receives the writes, and powers that datacenter off.
 * Runs this outage {@link FAULT_ROUNDS} times.
 *
 * @param engine the name of the database engine
 */
export async function testWriterDatacenterOutage(t: TestContext, stack: Stack, engine: string): Promise<void> {
  const writerBackend = databaseBackendOf({ engine });
  for (let round = 0; round < FAULT_ROUNDS; round++) {
    const statuses = parseServerStatuses(await lab.sshOrThrow("test-lb-dc1", SHOW_BACKENDS_COMMAND));
    const up = statuses.filter(({ backend, status }) => backend === writerBackend && status.startsWith("UP"));
    const recorded = (await lab.sshOrThrow("test-lb-dc1", buildShowDatabaseWriterCommand(writerBackend))).trim();
    const lost = (up.find(({ server }) => server === recorded) ?? up[0]!).server.slice(-3);
    const survivors = ["dc1", "dc2", "dc3"].filter((each) => each !== lost);
    const master = () => cluster.waitForVrrpMaster(cluster.listVipAddresses(["ipv4", "ipv6"]));
    for (const action of ["stop", "start"]) {
      for (const each of survivors) await lab.sshOrThrow(`test-lb-${each}`, `systemctl ${action} keepalived`);
      await until("the VIPs to move to the writer's datacenter", master, (name) => name.endsWith(lost));
    }
    await withDatacenterOutage(stack, lost, async (powerOff) => {
      assert.equal(await countLostWrites(t, engine, appShellIn(survivors[0]!), powerOff), 0);
    });
  }
}

/** Reads or writes a row through the sample application, and returns the HTTP status. */
export async function requestRow(token: string, method = "GET"): Promise<number> {
  return (await requestFromClient(lab, cluster.url("ipv4", `/rows/${token}`), { method })).status;
}
