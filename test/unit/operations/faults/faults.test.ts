import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { describe, test, type TestContext } from "node:test";
import { faults } from "../../../../operations/faults";
import {
  partitionScripts,
  dropFramesFromScripts,
  packetFilterScripts,
  linkDownScripts,
} from "../../../../operations/faults/filters";
import { prepareFaultScript, startFaultScript, stopFaultScript } from "../../../../operations/faults/unit";
import { defineScriptedFault, assignScripts } from "../../../../operations/faults/onMachines";
import { type Fleet, SSH_FAILED } from "../../../../clients/ssh/fleet";

const CARDS = ["fa:16:3e:00:00:01", "fa:16:3e:00:00:02"];

describe("faults", () => {
  test("have names of their own, and say what they do", () => {
    const names = faults.map(({ name }) => name);
    assert.equal(new Set(names).size, names.length);
    for (const { name, does } of faults) {
      assert.match(name, /^[a-z][a-z0-9-]+$/);
      assert.ok(does.length > 20, name);
    }
  });

  for (const [name, scripts] of Object.entries({
    cutOff: partitionScripts(CARDS, ["198.51.100.11"]),
    dropFrom: dropFramesFromScripts(CARDS),
    filtered: packetFilterScripts("", { in: "meta l4proto vrrp drop", out: "meta l4proto vrrp drop" }),
    linkDown: linkDownScripts("203.0.113.11"),
  })) {
    test(`${name} is a script that a POSIX shell can read, and ends by itself`, () => {
      const script = prepareFaultScript(scripts, 12);
      for (const text of [script, startFaultScript(1_800_000_000.5), scripts.begin, scripts.end, stopFaultScript()]) {
        const { status, stderr } = spawnSync("sh", ["-n"], { input: text, encoding: "utf8" });
        assert.equal(status, 0, stderr);
      }
      assert.match(script, /^RuntimeMaxSec=27$/m);
      assert.match(script, /^ExecStopPost=\/bin\/sh \/run\/ha-cluster-fault\/end$/m);
    });
  }
});

describe("a fault on machines that are slow", () => {
  const fault = defineScriptedFault({
    name: "cut",
    does: "",
    kind: "crash",
    hits: () => ["a", "b"],
    scripts: () => assignScripts(["a", "b"], { begin: ":", end: ":" }),
  });

  /** Each takes 5 s to prepare; `b` answers the start as it is told here. `leads`: seconds from being started until the fault. */
  function machines(t: TestContext, b = { seconds: 0, code: 0, afterwards: "1 2" }) {
    t.mock.timers.enable({ apis: ["Date"] });
    const leads: number[] = [];
    const stopped: string[] = [];
    const fleet = {
      runOrThrow: () => Promise.resolve().then(() => t.mock.timers.tick(5000)),
      run(name: string, script: string) {
        const { seconds, code, afterwards } = name === "b" ? b : { seconds: 0, code: 0, afterwards: "1 2" };
        if (script === stopFaultScript()) {
          stopped.push(name);
          return Promise.resolve({ code: 0, stdout: afterwards });
        }
        leads.push(Number(/[\d.]+/.exec(script)![0]) - Date.now() / 1000);
        t.mock.timers.tick(seconds * 1000);
        return Promise.resolve({ code, stderr: "no way" });
      },
    } as unknown as Fleet;
    return { leads, stopped, injected: fault.inject({ fleet, active: "a" }, 8) };
  }

  test("begins when all are prepared", async (t) => {
    const { leads, injected } = machines(t);
    await injected;
    assert.deepEqual(leads, [2.5, 2.5]);
  });

  test("may swallow the answer to its own start", async (t) => {
    const heal = await machines(t, { seconds: 8, code: SSH_FAILED, afterwards: "1 3" }).injected;
    assert.deepEqual(await heal(), { began: 1, healed: 3 });
  });

  test("does not count where it swallowed the start itself", async (t) => {
    const heal = await machines(t, { seconds: 8, code: SSH_FAILED, afterwards: "never" }).injected;
    await assert.rejects(heal(), /never started on b\./);
  });

  test("is called off on all where one isn't reached before its time", async (t) => {
    const { stopped, injected } = machines(t, { seconds: 1, code: SSH_FAILED, afterwards: "never" });
    await assert.rejects(injected, /could not be started on b: no way/);
    assert.deepEqual(stopped, ["a", "b"]);
  });
});
