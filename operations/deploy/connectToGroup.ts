import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { exec, execOrThrow } from "../../clients/exec";
import { createPrivateFolder } from "../../clients/privateFolder";
import { RotationReader, SHOW_ROTATION_COMMAND } from "../../clients/rotationReader";
import { parseSshTimeout, SSH_KEX_DIRECTIVE } from "../../clients/ssh/fleet";
import { summarizeSshErrors } from "../../clients/ssh/sshSession";
import { DEPLOY_USER, type DeploySettings } from "../../core/tiers/app/deployKeys";
import { type DeployTarget, EXPORT_HINT } from "./deployTarget";

export interface ConnectedServer {
  name: string;
  /** The options with which `ssh NAME` reaches the server. */
  sshOptions: string[];
}

/** Open SSH connections to the servers of a group, made with a deploy key. */
export interface GroupConnection {
  settings: DeploySettings;
  /** The reachable servers, sorted by name. There is at least one. */
  servers: ConnectedServer[];
  /** One message for each server that could not be reached. */
  errors: string[];
  /** The addresses of the servers that were added after the target file was exported. */
  unlistedAddresses: string[];
  rotation: RotationReader;
  close: () => Promise<unknown>;
}

/** @param privateKey the text of the deploy key. Without it, ssh uses its agent and its default keys. */
export async function connectToGroup(target: DeployTarget, privateKey: string | undefined): Promise<GroupConnection> {
  const config = writeSshConfig(target, privateKey);
  const attempts = await Promise.all(
    target.servers
      .toSorted((a, b) => (a.name < b.name ? -1 : 1))
      .map(async (server) => ({ ...server, ...(await connectToServer(target, server.name, config)) })),
  );
  const servers = attempts.filter((attempt) => "settings" in attempt);
  const failures = attempts.filter((attempt) => "error" in attempt);
  if (servers.length === 0)
    throw new Error(
      `Cannot reach any server of group ${target.group}:\n${failures.map(({ error }) => `  ${error}\n`).join("")}` +
        `Check that your key is in the group's deployKeys, and your address in ssh.allowedFrom. If they are, the servers may have changed. ${EXPORT_HINT}`,
    );
  const members = [...new Set(servers.flatMap(({ settings }) => settings.addresses))];
  return {
    settings: servers[0]!.settings,
    servers,
    errors: failures.filter(({ address }) => members.includes(address)).map(({ error }) => error),
    unlistedAddresses: members.filter((member) => !attempts.some(({ address }) => address === member)),
    rotation: new RotationReader(
      target.loadBalancers.map(
        ({ name }) =>
          () =>
            execOrThrow("ssh", ["-F", config, name, SHOW_ROTATION_COMMAND], { timeout: 60_000 }),
      ),
      (text) => console.error(`warning: ${text}`),
    ),
    close: () => Promise.all(servers.map(({ name, sshOptions }) => exec("ssh", [...sshOptions, "-O", "exit", name]))),
  };
}

/** Returns one message for each server of the group that is not connected. */
export function describeMissingServers({ errors, unlistedAddresses }: GroupConnection): string[] {
  return [...errors, ...unlistedAddresses.map((address) => `${address}: not in the target file. ${EXPORT_HINT}`)];
}

/** Tries each load balancer as the jump host. */
async function connectToServer(
  { loadBalancers }: DeployTarget,
  name: string,
  config: string,
): Promise<{ sshOptions: string[]; settings: DeploySettings } | { error: string }> {
  // With ControlPersist, ssh discards the errors of the connection to the jump host, so they go to a file.
  const log = join(dirname(config), `${name}.log`);
  writeFileSync(log, "");
  let errors = "";
  for (const balancer of loadBalancers) {
    const sshOptions = ["-F", config, "-o", `ProxyCommand=ssh -F ${config} -E ${log} -W %h:%p ${balancer.name}`];
    // The connection must survive Ctrl-C, so that the current step can report its result.
    const { code, stdout, stderr } = await exec("ssh", [...sshOptions, name, "settings"], { ownSession: true });
    if (code === 0) return { sshOptions, settings: JSON.parse(stdout) as DeploySettings };
    errors += stderr;
  }
  const lines = new Set((readFileSync(log, "utf8") + errors).split(/[\r\n]+/));
  return { error: `${name}: ${summarizeSshErrors([...lines].join("\n"))}` };
}

function writeSshConfig({ loadBalancers, servers }: DeployTarget, privateKey: string | undefined): string {
  // The default temporary folder may be too long for a socket, or need quoting in ProxyCommand.
  const folder = createPrivateFolder("deploy", "/tmp");
  const write = (name: string, lines: string[]): string => {
    writeFileSync(join(folder, name), `${lines.join("\n")}\n`, { mode: 0o600 });
    return join(folder, name);
  };
  const hosts = [...loadBalancers, ...servers];
  const knownHosts = hosts.map(({ name, hostKey }) => `${name} ${hostKey}`);
  // CI systems often drop a secret's final newline or add carriage returns, and ssh accepts neither.
  const keyFile = privateKey === undefined ? undefined : write("key", privateKey.trim().split(/\r?\n/));
  return write("config", [
    `User ${DEPLOY_USER}`,
    ...(keyFile === undefined ? [] : [`IdentityFile ${keyFile}`, "IdentitiesOnly yes"]),
    `UserKnownHostsFile ${write("known_hosts", knownHosts)}`,
    "GlobalKnownHostsFile /dev/null",
    "StrictHostKeyChecking yes",
    SSH_KEX_DIRECTIVE,
    "BatchMode yes",
    "LogLevel ERROR",
    `ConnectTimeout ${parseSshTimeout(process.env["HA_CLUSTER_SSH_TIMEOUT"] || "15")}`,
    "ServerAliveInterval 10",
    ...hosts.flatMap(({ name, address }) => [`Host ${name}`, `HostName ${address}`, `HostKeyAlias ${name}`]),
    `Host ${servers.map(({ name }) => name).join(" ")}`,
    "ControlMaster auto",
    `ControlPath ${join(folder, "%h")}`,
    "ControlPersist 30",
  ]);
}
