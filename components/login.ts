import * as pulumi from "@pulumi/pulumi";
import engineProtocol from "@pulumi/pulumi/proto/engine_pb.js";
import type { SshAccessStep } from "../core/diff/logins.ts";
import { listServers } from "../core/plan/plan.ts";
import type { ClusterContext } from "./context.ts";
import type { SshConnection, Machine } from "./machines/machine.ts";
import { replaceFirstHostKey } from "./machines/replaceFirstHostKey.ts";
import { prependHostKeyToScript, RUN_STDIN, buildHostKeyScriptCommand } from "./oneTimeCommands.ts";
import { jumpHostDatacenterOf } from "../core/plan/servers.ts";
import { parseSshUserAndKeyVersions } from "../core/state/login.ts";
import { declareOneTimeCommand, SSH_CONNECT_ATTEMPTS } from "./remote.ts";
import { hasCloud } from "../core/base/machineSources.ts";

/** Returns what a push depends on, but resolves only after the server has replaced its first-boot host key with the permanent one. */
export function afterHostKeyInstalled(
  id: string,
  { ssh, firstHostKey, prerequisites = [] }: Pick<Machine, "ssh" | "firstHostKey" | "prerequisites">,
  { plan, secrets, nodeFiles }: ClusterContext,
  others: pulumi.Resource[],
): pulumi.Input<pulumi.Resource[]> {
  const dependencies = [...others, ...prerequisites];
  if (!firstHostKey || pulumi.runtime.isDryRun()) return dependencies;
  const urns = dependencies.map(({ urn }) => urn);
  return pulumi.output({ firstKey: firstHostKey, ssh, urns }).apply(async ({ firstKey, ssh }) => {
    if (firstKey === undefined) return dependencies;
    const permanentKey = secrets.hostKey(id, parseSshUserAndKeyVersions(ssh.login!).hostKeys);
    await replaceFirstHostKey(
      { ssh, permanentKey, firstBootFingerprint: firstKey, script: nodeFiles.hostKey },
      { waits: createSshWaitLogger(id) },
    ).catch((error: unknown) => {
      throw new pulumi.RunError(
        `${id}: ${(error as Error).message}\nNothing was pushed to this server. Check its ${hasCloud(plan) ? "boot log with `openstack console log show`" : "console"}, and that \`ssh.allowedFrom\` includes this machine. Then run \`pulumi up\` again`,
      );
    });
    return dependencies;
  });
}

/**
 * Returns a logger that shows each reason for waiting for SSH once. Unlike pulumi.log, the logger throws if the Pulumi
 * engine was killed, so that this program stops too.
 */
function createSshWaitLogger(id: string): (reason: string) => Promise<void> {
  const logged = new Set<string>();
  return (reason) => {
    const line = new engineProtocol.LogRequest()
      .setSeverity(logged.has(reason) ? engineProtocol.LogSeverity.DEBUG : engineProtocol.LogSeverity.INFO)
      .setMessage(`waiting for ${id} to answer SSH: ${reason}`)
      .setEphemeral(true);
    logged.add(reason);
    return new Promise((resolve, reject) =>
      pulumi.runtime.getEngine()!.log(line, (error) => (error ? reject(error) : resolve())),
    );
  };
}

/** Declares the commands that authorize a new SSH user or key on a deployed server, and install its new host key. */
export function updateSshAccess(
  id: string,
  ssh: SshConnection,
  context: ClusterContext,
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource[] {
  const { change, secrets, nodeFiles } = context;
  const connectAs = (by: string): SshConnection => {
    const { user, sshKey, hostKeys } = parseSshUserAndKeyVersions(by);
    return {
      ...ssh,
      user,
      login: by,
      privateKey: secrets.clientKey(sshKey).pkcs8,
      hostKey: secrets.hostKey(id, hostKeys).publicKey,
    };
  };
  const steps: pulumi.Resource[] = [];
  const whenReady = ({ previousLogin, isDue }: SshAccessStep): pulumi.Input<pulumi.Resource[]> => {
    const firstKey = isDue ? change.firstHostKeys[id] : undefined;
    const machine = {
      ssh: connectAs(previousLogin),
      ...(firstKey !== undefined && { firstHostKey: pulumi.output(firstKey) }),
    };
    return afterHostKeyInstalled(id, machine, context, [...dependencies, ...steps]);
  };
  const attempts = SSH_CONNECT_ATTEMPTS.booting;
  const user = change.logins[id];
  if (user) {
    const { publicKey } = secrets.clientKey();
    const { previousLogin, ...step } = user;
    // The command does not depend on the Nova instance, because it must run before that is stopped or replaced.
    const script = `${RUN_STDIN} ${ssh.user} '${publicKey}'`;
    const args = { ssh: connectAs(previousLogin), script, stdin: nodeFiles.login, attempts, ...step };
    steps.push(declareOneTimeCommand(`${id}-login`, args, opts, whenReady(user)));
  }
  const hostKey = change.hostKeys[id];
  if (hostKey) {
    const key = secrets.hostKey(id);
    const { previousLogin, ...step } = hostKey;
    const stdin = pulumi.secret(prependHostKeyToScript(key, nodeFiles.hostKey));
    const script = buildHostKeyScriptCommand("beside", key.kind);
    const args = { ssh: connectAs(previousLogin), script, stdin, attempts, ...step };
    steps.push(declareOneTimeCommand(`${id}-host-key`, args, opts, whenReady(hostKey)));
  }
  return steps;
}

/**
 * Removes the old client keys and host keys from deployed servers, once all servers are reachable with the new keys.
 *
 * @param direct the connections to the servers that need no jump host, by ID
 */
export function removeOldSshKeys(
  { plan, change, secrets, nodeFiles }: ClusterContext,
  direct: Readonly<Record<string, SshConnection>>,
  connect: (id: string, route: Pick<SshConnection, "host" | "jump">) => SshConnection,
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource[] {
  return listServers(plan).flatMap((node) => {
    const { id, internal } = node;
    const route = direct[id] ?? connect(id, { host: internal, jump: direct[`lb-${jumpHostDatacenterOf(node)}`]! });
    const steps: pulumi.Resource[] = [];
    const [clientKeyRemoval, hostKeyRemoval] = [change.clientKeyRemovals[id], change.hostKeyRemovals[id]];
    if (clientKeyRemoval) {
      const { versions, ...step } = clientKeyRemoval;
      const script = [RUN_STDIN, ...versions.map((version) => `'${secrets.clientKey(version).publicKey}'`)].join(" ");
      const args = { ssh: route, script, stdin: nodeFiles.revokeKey, ...step };
      steps.push(declareOneTimeCommand(`${id}-old-key`, args, opts, dependencies));
    }
    if (hostKeyRemoval) {
      const script = buildHostKeyScriptCommand("alone", secrets.hostKey(id).kind);
      const args = { ssh: route, script, stdin: nodeFiles.hostKey, ...hostKeyRemoval };
      steps.push(declareOneTimeCommand(`${id}-old-host-key`, args, opts, dependencies));
    }
    return steps;
  });
}
