import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import { sortUnique } from "../../../base/collections.ts";
import { stripKeyComment } from "../../../config/checks/authorizedKeys.ts";
import { SSH_PORT } from "../../../plan/firewall.ts";
import type { Plan, PlannedAppServer } from "../../../plan/plan.ts";
import { DEPLOY_SETTINGS_FILE, DEPLOY_USER, type DeploySettings } from "../deployKeys.ts";
import { mustShareUploads } from "../uploadFolders.ts";

const DEPLOY_KEYS_FILE = "/etc/ssh/ha-deploy-keys";
const REQUEST_SCRIPT = `${SERVER_SCRIPTS_DIR}/deploy-request.sh`;
const STATUS_COMMAND = `${SERVER_SCRIPTS_DIR}/rotation.sh show`;

/** Lets each deploy key reach the SSH ports of its groups through a load balancer, and see which servers are healthy. */
export function renderDeployJumpFiles({ appServers }: Pick<Plan, "appServers">): ConfigFile[] {
  const grants = appServers.flatMap(({ deployKeys = {}, internal }) =>
    Object.values(deployKeys).map((line) => ({ key: stripKeyComment(line), internal })),
  );
  if (grants.length === 0) return [];
  // sshd uses the first line that matches, so a key of several groups gets one line.
  const lines = sortUnique(grants.map(({ key }) => key)).map((key) => {
    const addresses = sortUnique(grants.filter((grant) => grant.key === key).map(({ internal }) => internal));
    return `restrict,port-forwarding,command="exec sudo -n ${STATUS_COMMAND}",${addresses.map((each) => `permitopen="${each}:${SSH_PORT}"`).join()} ${key}\n`;
  });
  return [
    ...renderSshdFiles(lines, ["AllowTcpForwarding local", "AllowStreamLocalForwarding no"]),
    renderSudoersFile(STATUS_COMMAND),
  ];
}

/** Restricts the group's deploy keys to deploy-request.sh on an application server. */
export function renderDeployKeyFiles(node: PlannedAppServer): ConfigFile[] {
  const { deployKeys, group, runtime, dependencies, exclude, include, jar } = node;
  if (deployKeys === undefined) return [];
  const lines = Object.entries(deployKeys).map(
    ([name, line]) => `restrict,pty,command="exec sudo -n ${REQUEST_SCRIPT} ${name} $PPID" ${stripKeyComment(line)}\n`,
  );
  const settings: DeploySettings = {
    group,
    runtime,
    dependencies,
    exclude,
    include,
    jar,
    addresses: sortUnique([node.internal, ...node.neighbours]),
    hasMigration: node.migrate !== undefined,
    ...(mustShareUploads(node) && {
      folders: { shared: node.shared, writable: node.writable, disposable: node.disposable },
    }),
  };
  return [
    ...renderSshdFiles(lines.sort(), ["DisableForwarding yes"]),
    renderSudoersFile(REQUEST_SCRIPT, `Defaults:${DEPLOY_USER} env_keep += SSH_ORIGINAL_COMMAND\n`),
    file(DEPLOY_SETTINGS_FILE, `${JSON.stringify(settings, undefined, 2)}\n`),
  ];
}

function renderSudoersFile(command: string, defaults = ""): ConfigFile {
  const text = `${defaults}${DEPLOY_USER} ALL=(root) NOPASSWD: ${command}\n`;
  return { path: "/etc/sudoers.d/ha-deploy", mode: "0440", text };
}

/** The keepalives end the session of a client that has vanished, which releases its lock. */
function renderSshdFiles(keyLines: string[], restrictions: string[]): ConfigFile[] {
  const directives = [
    `AuthorizedKeysFile ${DEPLOY_KEYS_FILE}`,
    "ClientAliveInterval 10",
    "ClientAliveCountMax 3",
    ...restrictions,
  ];
  return [
    file(DEPLOY_KEYS_FILE, keyLines.join("")),
    file(
      "/etc/ssh/sshd_config.d/12-ha-cluster-deploy.conf",
      `Match User ${DEPLOY_USER}\n${directives.map((line) => `    ${line}\n`).join("")}`,
    ),
  ];
}
