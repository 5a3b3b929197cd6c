import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { fc } from "../../../support/randomCases.ts";
import {
  drainServers,
  type ServerDrainActions,
  queryBackendStatesByBalancer,
  syncDrainedServersAfterReplace,
  returnToRotation,
} from "../../../../commands/server/drain.ts";
import type { DrainRecord } from "../../../../clients/ssh/balancers/rotationState.ts";
import { formatBackendStatusTable } from "../../../../commands/server/messages.ts";

const HEADER =
  "# pxname,svname,qcur,qmax,scur,smax,slim,stot,bin,bout,dreq,dresp,ereq,econ,eresp,wretr,wredis,status,lastchg,check_status,check_code,last_chk,";
const BALANCERS = ["lb-1", "lb-2", "lb-3"];
const DRAIN_RECORD: DrainRecord = { server: "app-1", since: "2026-12-22T03:00:00Z", who: "ann@admin1", machine: "one" };
/** Checks for open connections once, without waiting. */
const NO_WAIT = { seconds: 0, force: false };

/** Simulates core/tiers/balancer/server/rotation.sh and HAProxy on each load balancer. */
class FakeBalancers {
  readonly messages: string[] = [];
  readonly drainRecords = new Map(BALANCERS.map((name) => [name, new Map<string, string>()]));
  readonly down = new Set<string>();
  readonly unreachable = new Set<string>();
  /** The number of open connections from each load balancer to each server. */
  open = 0;
  oldWorkerConnections = 0;
  /** Whether HAProxy is in the middle of a health check. */
  isChecking = false;
  /** Called before each command is handled. */
  before: (balancer: string, words: string) => void = () => undefined;
  readonly controller = new AbortController();
  private readonly servers: readonly string[];

  constructor(servers: readonly string[] = ["app-1", "app-2"]) {
    this.servers = servers;
  }

  readonly actions: ServerDrainActions = {
    balancers: BALANCERS,
    log: (text) => this.messages.push(text),
    signal: this.controller.signal,
    runRotationScript: (balancer, words) => {
      this.before(balancer, words);
      if (this.unreachable.has(balancer))
        return Promise.resolve({ code: 255, stdout: "", stderr: "No route to host\n" });
      const [does, server = "", ...note] = words.split(" ");
      const drainRecords = this.drainRecords.get(balancer)!;
      if (does === "show") return Promise.resolve({ code: 0, stdout: this.show(drainRecords), stderr: "" });
      if (does === "ready") drainRecords.delete(server);
      else if (note[3] !== "force" && !this.servers.some((each) => each !== server && this.isUp(each, drainRecords)))
        return Promise.resolve({ code: 3, stdout: "", stderr: "no other server is up for web\n" });
      else drainRecords.set(server, [server, ...note.slice(0, 3)].join(" "));
      return Promise.resolve({ code: 0, stdout: "", stderr: "" });
    },
  };

  private isUp(server: string, drainRecords: Map<string, string>): boolean {
    return !this.down.has(server) && !drainRecords.has(server);
  }

  private show(drainRecords: Map<string, string>): string {
    const rows = this.servers.map((server) => {
      const [status, found] = this.down.has(server)
        ? ["DOWN", `${this.isChecking ? "* L7STS,0" : "L7STS,500"},"wrong status, ""500"""`]
        : [drainRecords.has(server) ? "DRAIN" : "UP", "L7OK,200,"];
      return `web,${server},0,0,${this.open},0,,9,0,0,,0,,0,0,0,0,${status},240,${found},`;
    });
    const oldWorkerConnections = this.oldWorkerConnections === 0 ? [] : [`app-1 ${this.oldWorkerConnections}`];
    return `${["@servers", HEADER, ...rows, "", "@drained", ...drainRecords.values(), "@earlier", ...oldWorkerConnections, "@end"].join("\n")}\n`;
  }

  drained(server = "app-1"): string[] {
    return BALANCERS.filter((name) => this.drainRecords.get(name)!.has(server));
  }
}

describe("ha-cluster server drain", () => {
  test("drains on every load balancer, waits for open connections and reports the result", async () => {
    const fake = new FakeBalancers();
    fake.open = 2;
    let shown = 0;
    fake.before = (_, words) => {
      if (words === "show" && ++shown > 6) fake.open = 0;
    };
    assert.equal(await drainServers([DRAIN_RECORD], { ...NO_WAIT, seconds: 5 }, fake.actions), true);
    assert.deepEqual(fake.drained(), BALANCERS);
    assert.ok(shown > 6);
    assert.ok(fake.messages.includes("app-1: all connections are closed"));
    assert.match(fake.messages.join("\n"), /^app-2 is now the only healthy server/m);
  });

  test("reports the connections that are open at the timeout, including those of old HAProxy workers", async () => {
    const fake = new FakeBalancers();
    fake.oldWorkerConnections = 3;
    assert.equal(await drainServers([DRAIN_RECORD], NO_WAIT, fake.actions), false);
    assert.match(fake.messages.join("\n"), /open connections: 3 through lb-1, 3 through lb-2, 3 through lb-3/);
    assert.deepEqual(fake.drained(), BALANCERS);
  });

  test("refuses to drain the last healthy server unless forced", async () => {
    const fake = new FakeBalancers();
    fake.down.add("app-2");
    assert.equal(await drainServers([DRAIN_RECORD], NO_WAIT, fake.actions), false);
    assert.match(
      fake.messages.join("\n"),
      /^app-1: not drained, because a backend would have no healthy server left:\nlb-1: no other server is up for web$/m,
    );
    assert.deepEqual(fake.drained(), []);
    assert.equal(await drainServers([DRAIN_RECORD], { ...NO_WAIT, force: true }, fake.actions), true);
    assert.deepEqual(fake.drained(), BALANCERS);
  });

  test("any sequence of drains leaves a healthy server, and a refused drain changes nothing", async () => {
    const all = ["app-1", "app-2", "app-3"];
    const some = fc.subarray(all, { minLength: 1 });
    await fc.assert(
      fc.property(fc.subarray(all, { maxLength: 2 }), fc.array(some, { maxLength: 4 }), async (down, turns) => {
        const fake = new FakeBalancers(all);
        for (const server of down) fake.down.add(server);
        const drained = (): string[] => all.filter((server) => fake.drained(server).length > 0);
        for (const servers of turns) {
          const before = drained();
          const done = await drainServers(
            servers.map((server) => ({ ...DRAIN_RECORD, server })),
            NO_WAIT,
            fake.actions,
          );
          assert.deepEqual(drained(), done ? all.filter((each) => [...before, ...servers].includes(each)) : before);
          assert.ok(all.some((server) => !down.includes(server) && !drained().includes(server)));
        }
      }),
    );
  });

  test("rolls back on the earlier load balancers if a later one refuses", async () => {
    const fake = new FakeBalancers();
    fake.before = (balancer, words) => {
      if (balancer === "lb-2" && words.startsWith("drain")) fake.down.add("app-2");
    };
    assert.equal(await drainServers([DRAIN_RECORD], NO_WAIT, fake.actions), false);
    assert.deepEqual(fake.drained(), []);
  });

  test("reports an unreachable load balancer, and a retry gives it the original drain record", async () => {
    const fake = new FakeBalancers();
    fake.unreachable.add("lb-3");
    assert.equal(await drainServers([DRAIN_RECORD], NO_WAIT, fake.actions), false);
    assert.deepEqual(fake.drained(), ["lb-1", "lb-2"]);
    assert.match(fake.messages.join("\n"), /^lb-3: No route to host$/m);
    assert.match(
      fake.messages.join("\n"),
      /not updated still sends requests to the drained servers whenever it is active/,
    );
    fake.unreachable.clear();
    assert.equal(
      await drainServers([{ ...DRAIN_RECORD, since: "later", who: "bob@admin2" }], NO_WAIT, fake.actions),
      true,
    );
    assert.deepEqual(
      BALANCERS.map((name) => fake.drainRecords.get(name)!.get("app-1")),
      BALANCERS.map(() => "app-1 2026-12-22T03:00:00Z ann@admin1 one"),
    );
  });

  test("Ctrl-C skips the wait, but still drains on all load balancers", async () => {
    const fake = new FakeBalancers();
    fake.open = 1;
    fake.before = (balancer, words) => {
      if (balancer === "lb-1" && words.startsWith("drain")) fake.controller.abort();
    };
    assert.equal(await drainServers([DRAIN_RECORD], { ...NO_WAIT, seconds: 60 }, fake.actions), false);
    assert.deepEqual(fake.drained(), BALANCERS);
    assert.match(
      fake.messages.at(-1)!,
      /^app-1: drained, even across restarts, until you run: ha-cluster server ready app-1$/,
    );
  });
});

describe("ha-cluster server ready", () => {
  test("returns the server to rotation on all load balancers, and reports a failing health check", async () => {
    const fake = new FakeBalancers();
    await drainServers([DRAIN_RECORD], NO_WAIT, fake.actions);
    assert.equal(await returnToRotation(["app-1"], 0, fake.actions), true);
    assert.deepEqual(fake.drained(), []);
    fake.down.add("app-1");
    assert.equal(await returnToRotation(["app-1"], 0, fake.actions), false);
    assert.match(fake.messages.join("\n"), /^app-1: DOWN on lb-2 \(web\) for 4 min: L7STS 500 wrong status, "500"$/m);
  });

  test("does not report status code 0 while the next health check is running", async () => {
    const fake = new FakeBalancers();
    fake.down.add("app-1");
    fake.isChecking = true;
    await returnToRotation(["app-1"], 0, fake.actions);
    assert.match(fake.messages.join("\n"), /^app-1: DOWN on lb-2 \(web\) for 4 min: L7STS wrong status, "500"$/m);
  });

  test("reports a load balancer that could not be updated", async () => {
    const fake = new FakeBalancers();
    await drainServers([DRAIN_RECORD], NO_WAIT, fake.actions);
    fake.unreachable.add("lb-1");
    assert.equal(await returnToRotation(["app-1"], 0, fake.actions), false);
    assert.deepEqual(fake.drained(), ["lb-1"]);
    assert.match(
      fake.messages.join("\n"),
      /^lb-1: No route to host\. Drained servers stay drained on this load balancer/m,
    );
  });
});

test("ha-cluster server status prints one row per server, followed by drained and unhealthy servers", async () => {
  const fake = new FakeBalancers();
  await drainServers([DRAIN_RECORD], NO_WAIT, fake.actions);
  fake.drainRecords.get("lb-2")!.clear();
  fake.unreachable.add("lb-3");
  fake.down.add("app-2");
  fake.open = 4;
  assert.equal(
    formatBackendStatusTable(await queryBackendStatesByBalancer(fake.actions), ["app-1", "app-2"]),
    `       lb-1           lb-2          lb-3
app-1  drain, 4 open  up, 4 open    unknown
app-2  DOWN, 4 open   DOWN, 4 open  unknown

app-1: drained by ann@admin1 since 2026-12-22 03:00:00 UTC. To put it back, run: ha-cluster server ready app-1
app-1: not drained on lb-2. To fix that, run: ha-cluster server drain app-1
app-2: DOWN on lb-1 (web) for 4 min: L7STS 500 wrong status, "500"
app-2: DOWN on lb-2 (web) for 4 min: L7STS 500 wrong status, "500"

Cannot query lb-3: No route to host`,
  );
});

describe("drain records after a server is replaced", () => {
  test("a new load balancer receives the list of drained servers", async () => {
    const fake = new FakeBalancers();
    await drainServers([DRAIN_RECORD], NO_WAIT, fake.actions);
    fake.drainRecords.get("lb-2")!.clear();
    await syncDrainedServersAfterReplace({ name: "lb-2", role: "load-balancer" }, fake.actions);
    assert.deepEqual(fake.drained(), BALANCERS);
  });

  test("the replacement of a drained server is back in rotation", async () => {
    const fake = new FakeBalancers();
    await drainServers([DRAIN_RECORD], NO_WAIT, fake.actions);
    await syncDrainedServersAfterReplace({ name: "app-2", role: "app-server" }, fake.actions);
    assert.deepEqual(fake.drained(), BALANCERS);
    await syncDrainedServersAfterReplace({ name: "app-1", role: "app-server" }, fake.actions);
    assert.deepEqual(fake.drained(), []);
  });
});
