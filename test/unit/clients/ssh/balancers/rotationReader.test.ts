import assert from "node:assert/strict";
import { test } from "node:test";
import { RotationReader } from "../../../../../clients/ssh/balancers/rotationReader.ts";

/** Formats the output of `rotation.sh show` from rows of "BACKEND,SERVER,STATUS". */
function show(rows: string[], drained = ""): Promise<string> {
  return Promise.resolve(`@servers\n# pxname,svname,status\n${rows.join("\n")}\n@drained\n${drained}@earlier\n@end\n`);
}

const rejectWarning = (text: string): never => assert.fail(text);

const readerOf = (rows: string[], drained?: string): RotationReader =>
  new RotationReader([() => show(rows, drained)], rejectWarning);

test("a server is the last healthy one if any of its services has other servers, and none of them is up", async () => {
  const isLast = async (rows: string[], newServers: string[] = []): Promise<boolean> =>
    (await readerOf(rows).describeLastHealthyServer("a", { waits: false, newServers })) !== undefined;
  assert.equal(await isLast(["web,a,UP", "web,b,DOWN", "web,c,DRAIN (agent)", "other,d,UP"]), true);
  assert.equal(await isLast(["web,a,UP", "web,b,UP", "api,a,UP", "api,b,DOWN"]), true);
  assert.equal(await isLast(["web,a,UP", "web,b,DOWN", "web,c,UP"]), false);
  assert.equal(await isLast(["web,a,DOWN", "web,b,DOWN"]), false);
  assert.equal(await isLast(["web,a,UP", "other,d,DOWN"]), false);
  assert.equal(await isLast(["web,a,UP", "web,b,DOWN"], ["b"]), false);
});

test("a server with a drain record doesn't count, and is updated first", async () => {
  const reader = readerOf(["web,a,UP", "web,b,UP"], "b 2027-01-01T00:00:00Z ann -\n");
  assert.match((await reader.describeLastHealthyServer("a"))!, /^a is the last .* web \(b is drained\)/);
  assert.deepEqual(await reader.sortUnhealthyFirst([{ name: "a" }, { name: "b" }]), [{ name: "b" }, { name: "a" }]);
});

test("a server that any load balancer has ejected doesn't count, and is updated first", async () => {
  const views = ["UP", "MAINT"].map((status) => () => show(["web,a,UP", `web,b,${status}`]));
  const reader = new RotationReader(views, rejectWarning);
  assert.ok(await reader.describeLastHealthyServer("a", { waits: false }));
  assert.deepEqual(await reader.listServersOutOfRotation(), ["b"]);
});

test("a server that has just been updated gets time to pass its health checks", async () => {
  const statuses = ["DOWN 1/2", "UP"];
  const reader = new RotationReader([() => show(["web,a,UP", `web,b,${statuses.shift()!}`])], rejectWarning);
  assert.equal(await reader.describeLastHealthyServer("a"), undefined);
});

test("a load balancer that is down is asked only once, and there is one warning if all are", async () => {
  const events: string[] = [];
  const down = (): Promise<string> => Promise.reject(new Error(String(events.push("asked"))));
  const reader = new RotationReader([down, () => show(["web,a,DOWN"])], rejectWarning);
  const blind = new RotationReader([], () => events.push("warned"));
  for (let round = 0; round < 2; round++) {
    assert.deepEqual(await reader.listServersOutOfRotation(), ["a"]);
    assert.equal(await blind.describeLastHealthyServer("a"), undefined);
  }
  assert.deepEqual(events, ["asked", "warned"]);
});
