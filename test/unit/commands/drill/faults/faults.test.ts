import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { describe, test, type TestContext } from "node:test";
import { faults } from "../../../../../commands/drill/faults/index.ts";
import {
  renderNetworkPartitionScripts,
  renderMacBlockScripts,
  renderPacketFilterScripts,
  renderLinkDownScripts,
} from "../../../../../commands/drill/faults/filters.ts";
import {
  FAULT_ERASED_TOKEN,
  renderFaultSetupScript,
  renderFaultStartScript,
  renderFaultStopScript,
} from "../../../../../commands/drill/faults/unit.ts";
import { defineScriptedFault, assignScriptsToServers } from "../../../../../commands/drill/faults/onMachines.ts";
import type { Fleet } from "../../../../../clients/ssh/fleet.ts";
import { SSH_FAILURE_EXIT_CODE } from "../../../../../clients/ssh/sshClient.ts";

const MAC_ADDRESSES = ["fa:16:3e:00:00:01", "fa:16:3e:00:00:02"];

describe("faults", () => {
  test("each fault has a unique name and a description", () => {
    const names = faults.map(({ name }) => name);
    assert.equal(new Set(names).size, names.length);
    for (const { name, description } of faults) {
      assert.match(name, /^[a-z][a-z0-9-]+$/);
      assert.ok(description.length > 20, name);
    }
  });

  for (const [name, scripts] of Object.entries({
    cutOff: renderNetworkPartitionScripts(MAC_ADDRESSES, ["198.51.100.11"]),
    dropFrom: renderMacBlockScripts(MAC_ADDRESSES),
    filtered: renderPacketFilterScripts("", { in: "meta l4proto vrrp drop", out: "meta l4proto vrrp drop" }),
    linkDown: renderLinkDownScripts("203.0.113.11"),
  })) {
    test(`the ${name} fault is valid POSIX shell and reverts itself after a timeout`, () => {
      const script = renderFaultSetupScript(scripts, 12);
      for (const text of [
        script,
        renderFaultStartScript(1_800_000_000.5),
        scripts.injectScript,
        scripts.revertScript,
        renderFaultStopScript(),
      ]) {
        const { status, stderr } = spawnSync("sh", ["-n"], { input: text, encoding: "utf8" });
        assert.equal(status, 0, stderr);
      }
      assert.match(script, /^RuntimeMaxSec=27$/m);
      assert.match(script, /^ExecStopPost=\/bin\/sh \/run\/ha-cluster-fault\/end$/m);
    });
  }
});

describe("injecting a fault on slow servers", () => {
  const fault = defineScriptedFault({
    name: "cut",
    description: "",
    kind: "crash",
    listAffectedServers: () => ["a", "b"],
    scripts: () => assignScriptsToServers(["a", "b"], { injectScript: ":", revertScript: ":" }),
  });

  /**
   * Injects the fault on two servers that take 5 s to prepare. `b` sets how server b responds to the start command.
   * The returned `leads` are the seconds between each start command and the fault.
   */
  function injectOnSlowServers(
    t: TestContext,
    b = { seconds: 0, code: 0, afterwards: "1 2" },
    storageServers: string[] = [],
  ) {
    t.mock.timers.enable({ apis: ["Date"] });
    const leads: number[] = [];
    const stopped: string[] = [];
    const fleet = {
      listServers: () => storageServers,
      runOrThrow: () => Promise.resolve().then(() => t.mock.timers.tick(5000)),
      run(name: string, script: string) {
        const { seconds, code, afterwards } = name === "b" ? b : { seconds: 0, code: 0, afterwards: "1 2" };
        if (script === renderFaultStopScript()) {
          stopped.push(name);
          return Promise.resolve({ code: 0, stdout: afterwards });
        }
        leads.push(Number(/[\d.]+/.exec(script)![0]) - Date.now() / 1000);
        t.mock.timers.tick(seconds * 1000);
        return Promise.resolve({ code, stderr: "no route to host" });
      },
    } as unknown as Fleet;
    return { leads, stopped, injected: fault.inject({ fleet, activeBalancer: "a" }, 8) };
  }

  test("schedules the fault only after all servers are prepared", async (t) => {
    const { leads, injected } = injectOnSlowServers(t);
    await injected;
    assert.deepEqual(leads, [2.5, 2.5]);
  });

  test("succeeds if the fault itself drops the response to the start command", async (t) => {
    const heal = await injectOnSlowServers(t, { seconds: 8, code: SSH_FAILURE_EXIT_CODE, afterwards: "1 3" }).injected;
    assert.deepEqual(await heal(), { startedAt: 1, healed: 3 });
  });

  test("fails if the start command never reached a server", async (t) => {
    const heal = await injectOnSlowServers(t, { seconds: 8, code: SSH_FAILURE_EXIT_CODE, afterwards: "never" })
      .injected;
    await assert.rejects(heal(), /never started on b\./);
  });

  test("uses the scheduled times for a storage server that reset itself", async (t) => {
    const heal = await injectOnSlowServers(t, { seconds: 0, code: 0, afterwards: FAULT_ERASED_TOKEN }, ["b"]).injected;
    assert.deepEqual(await heal(), { startedAt: 1, healed: 20_500 });
  });

  test("fails if a server with another role rebooted", async (t) => {
    const heal = await injectOnSlowServers(t, { seconds: 0, code: 0, afterwards: FAULT_ERASED_TOKEN }, ["a"]).injected;
    await assert.rejects(heal(), /on b\./);
  });

  test("cancels the fault on all servers if one is unreachable before the start time", async (t) => {
    const { stopped, injected } = injectOnSlowServers(t, {
      seconds: 1,
      code: SSH_FAILURE_EXIT_CODE,
      afterwards: "never",
    });
    await assert.rejects(injected, /could not be started on b: no route to host/);
    assert.deepEqual(stopped, ["a", "b"]);
  });
});

test("app-servers-gone strikes the next datacenter if the active load balancer's has no application servers", () => {
  const servers: Record<string, { role: string; datacenter: string }> = {
    lb1: { role: "load-balancer", datacenter: "dc1" },
    lb2: { role: "load-balancer", datacenter: "dc2" },
    lb3: { role: "load-balancer", datacenter: "dc3" },
    app1: { role: "app-server", datacenter: "dc1" },
    app2: { role: "app-server", datacenter: "dc2" },
  };
  const listServers = (role: string): string[] => Object.keys(servers).filter((name) => servers[name]!.role === role);
  const fleet = { outputs: { servers }, listServers } as unknown as Fleet;
  const fault = faults.find(({ name }) => name === "app-servers-gone")!;
  assert.deepEqual(fault.listAffectedServers({ fleet, activeBalancer: "lb2" }), ["app2"]);
  assert.deepEqual(fault.listAffectedServers({ fleet, activeBalancer: "lb3" }), ["app1"]);
});
