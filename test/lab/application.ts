import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { parseServerStatuses, SHOW_BACKENDS, showStickyWriter } from "../../clients/haproxyStats";
import { until } from "../../clients/poll";
import type { Stack } from "../../clients/pulumi/stack";
import { databaseBackendOf } from "../../core/tiers/database/engines";
import { storeBackendOf, STORES } from "../../core/tiers/store/stores";
import { lostWrites } from "../monitors/writes";
import { servers } from "./deployedResources";
import { cluster, lab, verb } from "./support";

const TOLD = ["database", ...Object.keys(STORES)].join("|").toUpperCase();

/** Returns a function that runs shell commands on an application server, with its database and store variables. */
export function applicationIn(datacenter: string): (script: string) => Promise<string> {
  const told = `grep -zE '^(${TOLD})_' /proc/$(systemctl show -p MainPID --value app)/environ | xargs -0`;
  return async (script) => (await lab.sshOrThrow(`test-app-${datacenter}-1`, `export $(${told})\n${script}`)).trim();
}

/**
 * Runs a datacenter outage, restores the power, and waits until the cluster has recovered by itself.
 *
 * @param duringOutage receives a function that powers off all servers of the datacenter
 */
export async function withoutDatacenter(
  stack: Stack,
  datacenter: string,
  meanwhile: (lose: () => Promise<unknown>) => Promise<void>,
): Promise<void> {
  const there = [...(await servers()).keys()].filter((name) => name.includes(datacenter));
  const power = (how: "on" | "off") => Promise.all(there.map((name) => lab.power(name, how)));
  await meanwhile(() => power("off")).finally(() => power("on"));
  const verified = () => verb("verify", stack);
  await until("`verify` to pass", verified, ({ code }) => code === 0, { seconds: 300 });
}

/**
 * Moves the VIPs to the writer's datacenter and powers that datacenter off, three times.
 *
 * @param kind the name of a database engine or store
 * @param maxLostWrites how many acknowledged writes may be lost each time
 */
export async function loseWritersDatacenter(t: TestContext, stack: Stack, kind: string, underWay = 0): Promise<void> {
  const its = kind in STORES ? storeBackendOf(kind) : databaseBackendOf({ engine: kind });
  for (let round = 0; round < 3; round++) {
    const known = parseServerStatuses(await lab.sshOrThrow("test-lb-dc1", SHOW_BACKENDS));
    const up = known.filter(({ backend, status }) => backend === its && status.startsWith("UP"));
    const recorded = (await lab.sshOrThrow("test-lb-dc1", showStickyWriter(its))).trim();
    const lost = (up.find(({ server }) => server === recorded) ?? up[0]!).server.slice(-3);
    const left = ["dc1", "dc2", "dc3"].filter((each) => each !== lost);
    const master = () => cluster.waitForMaster(cluster.addresses(["ipv4", "ipv6"]));
    for (const what of ["stop", "start"]) {
      for (const each of left) await lab.sshOrThrow(`test-lb-${each}`, `systemctl ${what} keepalived`);
      await until("the VIPs to move to the writer's datacenter", master, (name) => name.endsWith(lost));
    }
    await withoutDatacenter(stack, lost, async (lose) => {
      assert.ok((await lostWrites(t, kind, applicationIn(left[0]!), lose)) <= underWay);
    });
  }
}
