import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { reattachPorts } from "../../../../commands/verify/reattach.ts";

class InterruptedError extends Error {}

/** Simulates a Nova server. A newly attached port comes last, and ports become interfaces only at the next start. */
class FakeNovaServer {
  status: string;
  interfaces: string[] = [];
  readonly calls: string[] = [];
  /** The number of calls that succeed before the caller is interrupted. */
  callsBeforeInterrupt = Infinity;
  refuses?: string;
  ports: string[];

  constructor(ports: string[], status = "ACTIVE") {
    this.ports = ports;
    this.status = status;
  }

  readonly nova = {
    status: () => Promise.resolve(this.status),
    portsOf: () => Promise.resolve([...this.ports]),
    stop: () => this.recordCall("stop", () => (this.status = "SHUTOFF")),
    start: () =>
      this.recordCall("start", () => {
        this.status = "ACTIVE";
        this.interfaces = [...this.ports];
      }),
    attach: (_: string, port: string) => this.recordCall(`attach ${port}`, () => this.ports.push(port)),
    detach: (_: string, port: string) =>
      this.recordCall(`detach ${port}`, () => (this.ports = this.ports.filter((each) => each !== port))),
  };

  private recordCall(what: string, act: () => unknown): Promise<void> {
    if (this.callsBeforeInterrupt-- <= 0) return Promise.reject(new InterruptedError());
    if (what === this.refuses) return Promise.reject(new Error("503: no more slots"));
    this.calls.push(what);
    act();
    return Promise.resolve();
  }
}

const EXPECTED_PORTS = ["external", "internal"];

const runReattach = (world: FakeNovaServer, ports = EXPECTED_PORTS): Promise<void> =>
  reattachPorts({ name: "dev-lb-dc1", server: "server", ports }, world.nova, 1);

describe("reattaching ports", () => {
  for (const [what, had, calls] of [
    ["attaches a missing last port", ["external"], ["stop", "attach internal", "start"]],
    [
      "attaches a missing first port and reattaches the later ones",
      ["internal"],
      ["stop", "detach internal", "attach external", "attach internal", "start"],
    ],
    ["attaches all ports", [], ["stop", "attach external", "attach internal", "start"]],
  ] as const) {
    test(`${what}, while the server is off, so that the interface names are kept`, async () => {
      const world = new FakeNovaServer([...had]);
      await runReattach(world);
      assert.deepEqual([world.calls, world.interfaces, world.status], [[...calls], EXPECTED_PORTS, "ACTIVE"]);
    });

    test(`${what}, also after an interruption at any point`, async () => {
      for (let callsBeforeInterrupt = 0; callsBeforeInterrupt <= calls.length; callsBeforeInterrupt++) {
        const world = new FakeNovaServer([...had]);
        world.callsBeforeInterrupt = callsBeforeInterrupt;
        await runReattach(world).catch((error: unknown) => assert.ok(error instanceof InterruptedError));
        world.callsBeforeInterrupt = Infinity;
        await runReattach(world);
        assert.deepEqual(
          [world.interfaces, world.status],
          [EXPECTED_PORTS, "ACTIVE"],
          `interrupted after ${callsBeforeInterrupt} calls`,
        );
      }
    });
  }

  test("starts the server with its remaining ports if the cloud refuses one", async () => {
    const world = new FakeNovaServer(["external"]);
    world.refuses = "attach internal";
    await assert.rejects(runReattach(world), /503: no more slots/);
    assert.deepEqual([world.calls, world.status], [["stop", "start"], "ACTIVE"]);
  });

  test("does not stop a server that is already off, and refuses one that Nova is working on", async () => {
    const off = new FakeNovaServer([], "SHUTOFF");
    await runReattach(off, ["internal"]);
    assert.deepEqual(off.calls, ["attach internal", "start"]);
    const busy = new FakeNovaServer([], "ERROR");
    await assert.rejects(runReattach(busy), /Cannot attach ports to dev-lb-dc1: its status is ERROR, but must be/);
    assert.deepEqual(busy.calls, []);
  });
});
