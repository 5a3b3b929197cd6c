import type * as pulumi from "@pulumi/pulumi";
import type { Role } from "../core/plan/servers";
import type { KeyKind, KeyPair } from "../core/secrets/openssh";
import { buildPushCommand } from "./push";
import { SSH_CONNECT_ATTEMPTS, type OneTimeCommandArgs, declareOneTimeCommand } from "./remote";

/* Commands that run once on a server, before or after other servers change. */

/** The time limit for taking a server out of service. Longer than a failover and a connection drain together. */
const DECOMMISSION_TIMEOUT_SECONDS = 300;

/** Moves a server's work to its peers and drains its connections, before Pulumi stops or deletes the server. */
export function drainServer(
  name: string,
  { role, ...step }: OneTimeCommandArgs & { role: Role },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource {
  const script = `timeout -k 10 ${DECOMMISSION_TIMEOUT_SECONDS} /opt/ha-cluster/farewell.sh ${role}`;
  return declareOneTimeCommand(`${name}-farewell`, { ...step, script }, opts, dependencies);
}

/**
 * Authorizes a new SSH user on a server, logging in as the previous user. The command does not depend on the Nova
 * instance resource, because it must run before the instance is stopped or replaced.
 *
 * @param args.publicKey one line of authorized_keys(5)
 * @param args.stdin the text of login.sh
 */
export function authorizeSshUser(
  name: string,
  { user, publicKey, ...step }: OneTimeCommandArgs & { user: string; publicKey: string; stdin: string },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Input<pulumi.Resource[]>,
): pulumi.Resource {
  const script = `timeout -k 10 60 sh -s -- ${user} '${publicKey}'`;
  return declareOneTimeCommand(
    `${name}-login`,
    { ...step, script, attempts: SSH_CONNECT_ATTEMPTS.booting },
    opts,
    dependencies,
  );
}

/** Removes these public keys from a server's authorized keys. `stdin` is the text of forget.sh. */
export function revokeSshClientKeys(
  name: string,
  { publicKeys, ...step }: OneTimeCommandArgs & { publicKeys: readonly string[]; stdin: string },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource {
  const script = `timeout -k 10 60 sh -s -- ${publicKeys.map((key) => `'${key}'`).join(" ")}`;
  return declareOneTimeCommand(`${name}-old-key`, { ...step, script }, opts, dependencies);
}

/**
 * Makes a server offer a new host key in addition to its keys of other types.
 *
 * @param args.stdin the key and the text of host-key.sh; secret
 */
export function addHostKey(
  name: string,
  { kind, ...step }: OneTimeCommandArgs & { kind: KeyKind; stdin: pulumi.Output<string> },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Input<pulumi.Resource[]>,
): pulumi.Resource {
  return declareOneTimeCommand(
    `${name}-host-key`,
    { ...step, script: buildHostKeyScriptCommand("beside", kind), attempts: SSH_CONNECT_ATTEMPTS.booting },
    opts,
    dependencies,
  );
}

/** Makes a server offer only its host key of the given type. `stdin` is the text of host-key.sh. */
export function removeOtherHostKeys(
  name: string,
  { kind, ...step }: OneTimeCommandArgs & { kind: KeyKind; stdin: string },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource {
  return declareOneTimeCommand(
    `${name}-old-host-key`,
    { ...step, script: buildHostKeyScriptCommand("alone", kind) },
    opts,
    dependencies,
  );
}

/** Prepends a shell variable with the new private SSH host key to the text of host-key.sh. */
export function prependHostKeyToScript({ privateKey }: KeyPair, script: string): string {
  return `key='${privateKey.trim()}'\n${script}`;
}

/** Builds the command that runs host-key.sh. $SSH_CONNECTION gives the script the address at which to test sshd. */
export function buildHostKeyScriptCommand(mode: "beside" | "alone", kind: KeyKind): string {
  return `timeout -k 10 60 sh -s -- ${mode} ${kind} $SSH_CONNECTION`;
}

/**
 * Sets the passwords that a database account accepts. It runs on one node, which replicates the change.
 *
 * @param args.stdin the passwords and the text of the engine's passwords.sh; secret
 */
export function setDatabaseUserPasswords(
  name: string,
  { user, ...step }: OneTimeCommandArgs & { user: string; stdin: pulumi.Output<string> },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource {
  return declareOneTimeCommand(name, { ...step, script: `timeout -k 10 90 sh -s -- ${user}` }, opts, dependencies);
}

/**
 * Installs the temporary configuration files of a two-step rollout, which apply until the other servers have changed.
 * {@link pushToServer} installs the final files.
 */
export function pushTransitionalFiles(
  name: string,
  { role, ...step }: OneTimeCommandArgs & { role: Role; stdin: string },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource {
  return declareOneTimeCommand(
    `${name}-between`,
    { ...step, script: buildPushCommand(role, "files") },
    opts,
    dependencies,
  );
}

/** Sleeps on a server, which is the only way to put a delay between two Pulumi resources. */
export function sleepOnServer(
  name: string,
  { seconds, ...step }: OneTimeCommandArgs & { seconds: number },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource {
  return declareOneTimeCommand(name, { ...step, script: `sleep ${seconds}` }, opts, dependencies);
}
