import assert from "node:assert/strict";
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { SshClient } from "../../../../../clients/ssh/sshClient.ts";
import { inspectServers, buildInspectionScript, inspectServer } from "../../../../../commands/verify/gather/machine.ts";
import { openSshToDeployedServers } from "../../../../../clients/pulumi/deployed.ts";
import { temporaryFolder } from "../../../../support/folder.ts";
import { INSPECT_OUTPUT } from "../fixtures/inspectOutput.ts";
import { createDeployedCluster } from "../fixtures/cluster.ts";

/** Uses a fake `ssh` that records its arguments and cannot connect through 203.0.113.11. */
describe("an unreachable jump host", () => {
  const folder = temporaryFolder();
  const calls = join(folder.path, "calls");
  const { PATH } = process.env;
  const all = createDeployedCluster();
  let fleet: SshClient;

  function client(reached: string): void {
    const script = `#!/bin/sh
cat >/dev/null
printf '%s\\n' "$*" | head -n 1 >>${calls}
case "$*" in ${reached}) cat ${folder.path}/answer; exit 0 ;; esac
echo 'Connection timed out' >&2
exit 255
`;
    writeFileSync(join(folder.path, "ssh"), script);
    chmodSync(join(folder.path, "ssh"), 0o755);
    writeFileSync(calls, "");
  }

  before(() => {
    writeFileSync(join(folder.path, "answer"), INSPECT_OUTPUT);
    process.env.PATH = `${folder.path}:${PATH}`;
    fleet = openSshToDeployedServers(all);
  });
  after(async () => {
    await fleet.close();
    process.env.PATH = PATH;
    folder.remove();
  });

  const machines = all.machines.filter(({ name }) => name.includes("lb") || name.includes("app-dc1"));

  test("is bypassed through another load balancer", async () => {
    client("*debian@203.0.113.1[23]*");
    const { inspections, unreachable } = await inspectServers(fleet, machines);
    assert.deepEqual(inspections.map(({ machine }) => machine.name).sort(), [
      "dev-app-dc1-1",
      "dev-lb-dc2",
      "dev-lb-dc3",
    ]);
    assert.deepEqual(unreachable, [{ name: "dev-lb-dc1", reason: "Connection timed out" }]);
    assert.match(readFileSync(calls, "utf8"), /-J debian@203\.0\.113\.12 debian@198\.51\.100\.31/);
  });

  test("is distinguished from an unreachable server behind it", async () => {
    client("*config\\ debian@203.0.113.1[23]*");
    const { unreachable } = await inspectServers(fleet, machines);
    const { reason, jump } = unreachable.find(({ name }) => name === "dev-app-dc1-1")!;
    assert.equal(jump, undefined);
    assert.equal(reason, "Connection timed out");
  });

  test("leaves the servers behind it unchecked if no other load balancer is reachable", async () => {
    client("nobody");
    const { unreachable } = await inspectServers(fleet, machines);
    assert.equal(unreachable.length, 4);
    assert.equal(unreachable.find(({ name }) => name === "dev-app-dc1-1")!.jump, "dev-lb-dc1");
  });
});

test("the time limit of an inspection exceeds the sum of the timeouts in its script", async (t) => {
  const cluster = createDeployedCluster();
  const fleet = openSshToDeployedServers(cluster);
  t.after(() => fleet.close());
  const run = t.mock.method(fleet, "run", () => Promise.resolve({ code: 0, stdout: INSPECT_OUTPUT, stderr: "" }));
  for (const machine of cluster.machines) {
    await inspectServer(fleet, machine);
    const limit = run.mock.calls.at(-1)?.arguments[2]?.seconds ?? 0;
    const timeouts = [...buildInspectionScript(machine).matchAll(/\btimeout (?:-s \w+ )?(\d+) /g)];
    const sum = timeouts.reduce((total, [, seconds]) => total + Number(seconds), 0);
    assert.ok(sum > 0 && sum < limit, `${machine.name}: the steps may take ${sum} s, but the limit is ${limit} s`);
  }
});
