import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDeployedCluster } from "../../../clients/pulumi/deployed.ts";
import type { SshServer } from "../../../clients/ssh/sshPool.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";
import { withSecretVersions } from "../../../core/diff/rootSecret.ts";
import { validateAndPlan } from "../../../core/plan/load.ts";
import { DEPLOY_SETTINGS_FILE } from "../../../core/tiers/app/deployKeys.ts";
import { listCloudServers } from "../../../program/lockCluster.ts";
import { releasedState, STACKS } from "../compatibility/released.ts";
import { ServerConfig } from "../../../core/state/ServerFiles.ts";

function listLogins(servers: readonly SshServer[]): string[] {
  return servers
    .map(({ name, connection: { user, host, hostKey, privateKey, proxy } }) =>
      [name, user, host, hostKey, privateKey, Boolean(proxy)].join(),
    )
    .sort();
}

test("`up` locks load balancers and servers with deploy keys, with the deployed logins even during a rotation", () => {
  const state = releasedState("65dddb98");
  const deployed = parseDeployedState(state);
  deployed.configs["app-dc2-1"] = new ServerConfig(`==> ${DEPLOY_SETTINGS_FILE} 0644 root:root\n{}\n`);
  const config = { ...STACKS["dual-stack"], secretVersions: { sshKey: 2, hostKeys: 2 } };
  const loaded = validateAndPlan(config, "acme", new Date());
  assert.ok(loaded.plan, JSON.stringify(loaded.problems));
  const plan = withSecretVersions(loaded.plan, loaded.secrets, deployed);
  const servers = listCloudServers({ plan, secrets: loaded.secrets, deployed }, { lostServers: [] });
  assert.deepEqual(listLogins(servers), listLogins(parseDeployedCluster(state).sshServers!));
  assert.deepEqual(
    servers
      .filter(({ isOptional }) => !isOptional)
      .map(({ name }) => name)
      .sort(),
    ["acme-app-dc2-1", "acme-lb-dc1", "acme-lb-dc2", "acme-lb-dc3"],
  );
  for (const { connection, plannedConnection } of servers)
    assert.notEqual(plannedConnection!.privateKey, connection.privateKey);
});
