import type * as pulumi from "@pulumi/pulumi";
import type { Role } from "../core/plan/servers";
import type { KeyKind, KeyPair } from "../core/secrets/openssh";
import type { ConfigFile } from "../core/base/file";
import { bundle } from "../core/render/bundle";
import { pushCommand } from "./push";
import { ATTEMPTS, type Once, once } from "./remote";

/* Commands that run once on a server, before or after other servers change. */

/** Longer than a handover and a drain take together. */
const FAREWELL_SECONDS = 300;

/** Makes a server hand over and drain before a dependent resource stops or deletes it. */
export function farewell(
  name: string,
  { role, ...step }: Once & { role: Role },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource {
  const script = `timeout -k 10 ${FAREWELL_SECONDS} /opt/ha-cluster/farewell.sh ${role}`;
  return once(`${name}-farewell`, { ...step, script }, opts, dependencies);
}

/**
 * Authorizes a new SSH user on a server, logging in as the previous one. It does not depend on the server resource,
 * because it must run before that is stopped or replaced.
 *
 * @param args.publicKey one line of authorized_keys(5)
 * @param args.stdin the text of login.sh
 */
export function letIn(
  name: string,
  { user, publicKey, ...step }: Once & { user: string; publicKey: string; stdin: string },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Input<pulumi.Resource[]>,
): pulumi.Resource {
  const script = `timeout -k 10 60 sh -s -- ${user} '${publicKey}'`;
  return once(`${name}-login`, { ...step, script, attempts: ATTEMPTS.booting }, opts, dependencies);
}

/** Removes these public keys from a server's authorized keys. `stdin` is the text of forget.sh. */
export function forget(
  name: string,
  { publicKeys, ...step }: Once & { publicKeys: readonly string[]; stdin: string },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource {
  const script = `timeout -k 10 60 sh -s -- ${publicKeys.map((key) => `'${key}'`).join(" ")}`;
  return once(`${name}-old-key`, { ...step, script }, opts, dependencies);
}

/**
 * Makes a server offer a new host key in addition to its keys of other types.
 *
 * @param args.stdin the key and the text of host-key.sh; secret
 */
export function showBeside(
  name: string,
  { kind, ...step }: Once & { kind: KeyKind; stdin: pulumi.Output<string> },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Input<pulumi.Resource[]>,
): pulumi.Resource {
  return once(
    `${name}-host-key`,
    { ...step, script: showing("beside", kind), attempts: ATTEMPTS.booting },
    opts,
    dependencies,
  );
}

/** Makes a server offer only its host key of the given type. `stdin` is the text of host-key.sh. */
export function showAlone(
  name: string,
  { kind, ...step }: Once & { kind: KeyKind; stdin: string },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource {
  return once(`${name}-old-host-key`, { ...step, script: showing("alone", kind) }, opts, dependencies);
}

/** Prepends the private key that host-key.sh is to install to the script's text. */
export function withKey({ privateKey }: KeyPair, script: string): string {
  return `key='${privateKey.trim()}'\n${script}`;
}

/** The command that runs host-key.sh. From $SSH_CONNECTION the script takes the address at which it checks sshd's host keys. */
export function showing(mode: "beside" | "alone", kind: KeyKind): string {
  return `timeout -k 10 60 sh -s -- ${mode} ${kind} $SSH_CONNECTION`;
}

/**
 * Sets the passwords that a database account accepts. It runs on one node, which replicates the change.
 *
 * @param args.stdin the passwords and the text of the engine's passwords.sh; secret
 */
export function setPasswords(
  name: string,
  { user, ...step }: Once & { user: string; stdin: pulumi.Output<string> },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource {
  return once(name, { ...step, script: `timeout -k 10 90 sh -s -- ${user}` }, opts, dependencies);
}

/** Pushes transitional files, which apply until the other servers have changed. {@link push} delivers the final ones. */
export function pushBetween(
  name: string,
  { role, files, ...step }: Once & { role: Role; files: ConfigFile[] },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource {
  return once(
    `${name}-between`,
    { ...step, script: pushCommand(role, "files"), stdin: bundle(files) },
    opts,
    dependencies,
  );
}

/** Sleeps on a server, which is the only way to put a delay between two Pulumi resources. */
export function pause(
  name: string,
  { seconds, ...step }: Once & { seconds: number },
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource {
  return once(name, { ...step, script: `sleep ${seconds}` }, opts, dependencies);
}
