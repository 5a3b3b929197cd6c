import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { after, describe, test } from "node:test";
import { exec } from "../../clients/process/exec.ts";
import { until } from "../../clients/process/poll.ts";
import { type MaintenanceState, switchMaintenance } from "../../commands/maintenance/switchMaintenance.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { MAINTENANCE_RECORDS_PATH } from "../../core/tiers/balancer/maintenance.ts";
import { renderLoadBalancerFiles } from "../../core/tiers/balancer/render/balancerFiles.ts";
import { ipv4Only, specOf } from "../support/specs.ts";
import { VIP } from "./harness/haproxySandbox.ts";
import type { OverlayRoot } from "./harness/overlayRoot.ts";
import { prepareReleaseRoots } from "./harness/roots.ts";
import { installFiles } from "./installFiles.ts";

const OFFICE = "192.0.2.10";
const RESPOND = { extraLines: { backend: ["http-request return status 200"] } };
const SERVICES = {
  web: { http: 80, maintenanceAllow: [OFFICE], errorPages: { 503: "Back soon" }, ...RESPOND },
  "web-shop": { http: 81, ...RESPOND },
};

const assertSwitched = ({ isDone, message }: { isDone: boolean; message: string }): void => assert.ok(isDone, message);

describe("the maintenance switch", () => {
  test("applies at once, outlasts the HAProxy process, and yields only to newer records of a peer", async () => {
    const plan = createPlan(specOf(ipv4Only({ certificates: {}, services: SERVICES })));
    const root = (await prepareReleaseRoots())["debian-13"];
    const nodes = plan.loadBalancers.slice(0, 2);
    const trees = nodes.map((node) => installFiles(renderLoadBalancerFiles(plan, node), root));
    const [tree, peer] = trees as [OverlayRoot, OverlayRoot];
    mkdirSync(tree.hostPath("/run/haproxy"), { recursive: true });
    const start = () =>
      tree.start(
        "haproxy -db -f /etc/haproxy/haproxy.cfg",
        ...[VIP, OFFICE, ...nodes.map(({ internal }) => internal)].map((address) => `ip addr add ${address} dev lo`),
      );
    let haproxy = start();
    after(async () => {
      await haproxy.stop();
      // A script that a checker has started may still be running.
      for (const each of trees)
        await until(
          "the overlay to be removed",
          () => Promise.try(() => each.remove()),
          () => true,
        );
    });
    const request = (port: number, from = VIP): string =>
      haproxy.runInNetwork(`curl -s -m 30 -w %{http_code} --interface ${from} http://${VIP}:${port}/`);
    const requestBoth = (): string[] => [request(80).slice(-3), request(81).slice(-3)];
    const awaitFirstResponse = () =>
      until(
        "haproxy to answer",
        () => Promise.resolve(haproxy.runInNetwork("ss -Hltn").includes(`${VIP}:80`) ? request(80) : ""),
        (response) => /[1-5]\d\d$/.test(response),
      );
    const run = (_: string, script: string) => exec("chroot", [tree.hostPath(""), "sh", "-c", script]);
    const switchTo = (state: MaintenanceState, ...services: string[]) =>
      switchMaintenance({ run }, ["lb1"], { state, services, who: "ann" });
    const merge = async (records: string) =>
      assert.equal((await run("lb1", `/opt/ha-cluster/maintenance.pl merge '${records}'`)).code, 0);

    assert.equal(await awaitFirstResponse(), "200");
    assertSwitched(await switchTo("on", "web"));
    assert.deepEqual([request(80), request(81)], ["Back soon\n503", "200"]);
    assert.deepEqual([request(80, OFFICE), request(80, "127.0.0.1")], ["200", "200"]);

    await haproxy.stop();
    haproxy = start();
    assert.equal(await awaitFirstResponse(), "Back soon\n503");

    await merge("web off 1 bob\nweb-shop on 9999999999 bob\nremoved on 1 bob\nweb;help on 1 bob");
    assert.deepEqual(requestBoth(), ["503", "503"]);
    assert.deepEqual(tree.read(MAINTENANCE_RECORDS_PATH).match(/^\S+/gm), ["web", "web-shop"]);

    assert.equal((await switchTo("off", "web", "removed")).isDone, false);
    assert.deepEqual(requestBoth(), ["503", "503"]);
    assertSwitched(await switchTo("off", "web", "web-shop"));
    await merge("web-shop on 9999999999 bob");
    assert.deepEqual(requestBoth(), ["200", "200"]);

    peer.write(MAINTENANCE_RECORDS_PATH, "web on 9999999999 bob\n");
    const checkers = trees.map((each) =>
      spawn(
        "nsenter",
        [`--net=/proc/${haproxy.pid}/ns/net`, "chroot", each.hostPath(""), "/opt/ha-cluster/checker.pl"],
        {
          stdio: "ignore",
        },
      ),
    );
    const exits = checkers.map((each) => once(each, "exit"));
    try {
      await until(
        "the peer's switch to arrive",
        () => Promise.resolve(requestBoth().join()),
        (all) => all === "503,200",
      );
    } finally {
      for (const each of checkers) each.kill();
      await Promise.all(exits);
    }
  });
});
