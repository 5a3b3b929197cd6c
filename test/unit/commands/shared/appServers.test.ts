import assert from "node:assert/strict";
import { test } from "node:test";
import { createProgram } from "../../../../commands/program.ts";
import { type AppServerSelection, selectAppServers } from "../../../../commands/shared/appServers.ts";
import type { DeployedMachine } from "../../../../clients/pulumi/deployed.ts";

function select(options: AppServerSelection, ids = ["web-dc1-1", "web-dc1-2", "api-dc1-1"]): string[] {
  const files = [{ path: "/etc/ha-cluster/app.env", text: "DATACENTER=dc1\n" }];
  const machines = ids.map(
    (id) => ({ id, name: `acme-${id}`, role: "app-server", files, commands: { config: "urn" } }) as DeployedMachine,
  );
  const sshAccess = { ssh: {}, sshKnownHosts: [], sshPrivateKey: "" };
  return selectAppServers({ machines, sshAccess }, options).servers.map(({ name }) => name);
}

test("selects a group, a server by ID or host name, or the only group", () => {
  assert.deepEqual(select({ group: "web" }), ["acme-web-dc1-1", "acme-web-dc1-2"]);
  for (const server of ["api-dc1-1", "acme-api-dc1-1"]) assert.deepEqual(select({ server }), ["acme-api-dc1-1"]);
  assert.deepEqual(select({}, ["web-dc1-1"]), ["acme-web-dc1-1"]);
});

test("lists the choices if the selection is ambiguous or unknown", () => {
  assert.throws(() => select({}), /Add --group with one of: web, api$/);
  assert.throws(() => select({ group: "shop" }), /unknown group "shop".*web, api$/);
  assert.throws(() => select({ group: "api", server: "web-dc1-1" }), /unknown server.*: api-dc1-1$/);
  assert.throws(() => select({}, []), /no deployed application servers/);
});

test("exec leaves the remote command's options alone, with or without --", () => {
  const remote = ["rake", "--group", "x", "--", "--help"];
  for (const separator of [[], ["--"]]) {
    const program = createProgram(["exec"]);
    const command = program.commands.find((each) => each.name() === "exec")!.action(() => undefined);
    program.parse(["exec", "--group", "web", ...separator, ...remote], { from: "user" });
    assert.deepEqual([command.opts(), command.args], [{ group: "web" }, remote]);
  }
});

test("finds a group whose first deployment failed, and skips the servers that it never reached", () => {
  const machines = [
    { id: "lb-eu-1", role: "load-balancer", commands: {} },
    { id: "my-wiki-eu-1-1", role: "app-server", commands: { scripts: "urn" } },
    { id: "my-wiki-eu-1-2", role: "app-server", commands: {} },
  ].map((machine) => ({ ...machine, name: `acme-${machine.id}` }) as DeployedMachine);
  const sshAccess = { ssh: {}, sshKnownHosts: [], sshPrivateKey: "" };
  assert.deepEqual(selectAppServers({ machines, sshAccess }, { group: "my-wiki" }).servers, [machines[1]]);
});
