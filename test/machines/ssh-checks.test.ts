import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { readSecretVersionsFromServers } from "../../commands/recover/secretVersions.ts";
import { DerivedSecrets } from "../../core/secrets/derive.ts";
import { temporaryFolder } from "../support/folder.ts";
import { dualStack, specOf } from "../support/specs.ts";
import { stateOf } from "../support/state.ts";
import type { Machine } from "./harness/machine.ts";
import { Site } from "./harness/site.ts";
import { parseDeployedState } from "../../core/state/parseState.ts";
import type { StateResource, ExportedDeployment } from "../../core/state/resources.ts";
import { SshClient } from "../../clients/ssh/sshClient.ts";

const ADDRESS = "198.51.100.222";
const ROOT_SECRET = "of-the-tests-9xQ7-32-long-Lm4P-fGh2";

describe("read-only checks over SSH before a change", () => {
  const folder = temporaryFolder();
  const { PATH = "" } = process.env;
  const secrets = new DerivedSecrets(ROOT_SECRET);
  let site: Site;
  let machine: Machine;
  let hostKey: string;

  before(async () => {
    site = Site.open();
    machine = await site.boot("lb1", ["internal"]);
    const { publicKey } = secrets.clientKey(2);
    await machine.output(`ip addr add ${ADDRESS}/26 dev eth0 && ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key && systemctl start ssh && useradd -m -s /bin/bash debian && install -d -m 0700 -o debian ~debian/.ssh &&
      echo 'debian ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/debian &&
      echo '${publicKey}' >~debian/.ssh/authorized_keys && chown debian ~debian/.ssh/authorized_keys`);
    hostKey = await machine.output("cut -d ' ' -f 1,2 /etc/ssh/ssh_host_ed25519_key.pub");
    // The server is reachable only from its own network namespace.
    const ssh = `#!/bin/sh\nexec ip netns exec ${machine.namespace} /usr/bin/ssh "$@"\n`;
    writeFileSync(join(folder.path, "ssh"), ssh, { mode: 0o755 });
    process.env["PATH"] = `${folder.path}:${PATH}`;
  });
  after(() => {
    process.env["PATH"] = PATH;
    site.close();
    folder.remove();
  });

  test("detects the server's SSH key version when the state has a revoked one", async () => {
    const raw = dualStack({ rootSecret: ROOT_SECRET, secretVersions: { sshKey: 2 } });
    const connection = { host: ADDRESS, user: "debian", hostKey, privateKey: secrets.clientKey(1).privateKey };
    const cluster = { urn: "urn:pulumi:dev::ha-cluster::x::cluster", type: "ha-cluster:index:Cluster" };
    const deployment: ExportedDeployment = {
      resources: [cluster, ...stateOf(createPlan(specOf(dualStack())))].map((each: StateResource) =>
        each.urn.endsWith("::lb-dc1-config") ? { ...each, inputs: { ...each.inputs, connection } } : { ...each },
      ),
    };
    const stack = { options: { name: "dev" }, config: () => Promise.resolve(raw) } as unknown as Stack;
    const said: string[] = [];
    const asked = await readSecretVersionsFromServers(stack, deployment, (line) => said.push(line));
    assert.match(said.join("\n"), /^Secrets were rotated .* The servers have SSH key version 2, /);
    const { servers, rollout } = parseDeployedState(asked.deployment!.resources!);
    assert.equal(servers.find(({ id }) => id === "lb-dc1")!.user, "debian/2");
    assert.deepEqual(rollout.versions?.sshKey, [2]);

    await machine.output("mv ~debian/.ssh/authorized_keys ~debian/.ssh/away");
    const out = await readSecretVersionsFromServers(stack, deployment, (line) => said.push(line));
    assert.deepEqual(out, { lockedOut: true });
    assert.match(
      said.at(-1)!,
      /^dev-lb-dc1: SSH key versions 2, 1, 3, 4, 5 were all rejected\. Set secretVersions\.sshKey/,
    );
    await machine.output("mv ~debian/.ssh/away ~debian/.ssh/authorized_keys");
  });

  test("detects whether sshd offers SFTP", async () => {
    const ways = { ssh: { lb1: `ssh debian@${ADDRESS}` }, sshKnownHosts: [`${ADDRESS} ${hostKey}`] };
    const outputs = { ...ways, sshPrivateKey: secrets.clientKey(2).privateKey };
    const fleet = new SshClient(outputs);
    try {
      assert.equal(await fleet.refusesSftp("lb1"), false);
      await machine.output("sed -i '/^Subsystem/d' /etc/ssh/sshd_config && systemctl reload ssh");
      await until("sshd to reload its configuration", () => fleet.refusesSftp("lb1"), Boolean);
    } finally {
      await fleet.close();
    }
  });
});
