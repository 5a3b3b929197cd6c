import type * as pulumi from "@pulumi/pulumi";
import type { Role } from "../core/plan/servers";
import type { KeyKind, KeyPair } from "../core/secrets/openssh";
import type { ConfigFile } from "../core/base/file";
import { bundle } from "../core/render/bundle";
import { pushCommand } from "./push";
import { ATTEMPTS, type Once, once } from "./remote";

/*
 * What a machine is told once, before or after others change.
 */

/** Longer than a handover and a drain take together. */
const FAREWELL_SECONDS = 300;

/** Has a machine that serves hand over and stop serving, before what depends on it stops or deletes it. */
export function farewell(
  name: string,
  { role, ...said }: Once & { role: Role },
  opts: { parent: pulumi.Resource },
  gate: pulumi.Resource[],
): pulumi.Resource {
  const script = `timeout -k 10 ${FAREWELL_SECONDS} /opt/ha-cluster/farewell.sh ${role}`;
  return once(`${name}-farewell`, { ...said, script }, opts, gate);
}

/**
 * Has a machine let in another user than the one that `door` logs in as. It knows nothing of the machine: it comes before
 * whatever stops or replaces that.
 *
 * @param args.publicKey one line of authorized_keys(5)
 * @param args.stdin the text of core/scripts/login/login.sh
 */
export function letIn(
  name: string,
  { user, publicKey, ...said }: Once & { user: string; publicKey: string; stdin: string },
  opts: { parent: pulumi.Resource },
  gate: pulumi.Input<pulumi.Resource[]>,
): pulumi.Resource {
  const script = `timeout -k 10 60 sh -s -- ${user} '${publicKey}'`;
  return once(`${name}-login`, { ...said, script, attempts: ATTEMPTS.booting }, opts, gate);
}

/** Has a machine let nobody in by these public keys any more; `stdin` is the text of core/scripts/login/forget.sh. */
export function forget(
  name: string,
  { publicKeys, ...said }: Once & { publicKeys: readonly string[]; stdin: string },
  opts: { parent: pulumi.Resource },
  gate: pulumi.Resource[],
): pulumi.Resource {
  const script = `timeout -k 10 60 sh -s -- ${publicKeys.map((key) => `'${key}'`).join(" ")}`;
  return once(`${name}-old-key`, { ...said, script }, opts, gate);
}

/**
 * Has a machine show another host key beside those of other kinds.
 *
 * @param args.stdin the key and the text of core/scripts/login/host-key.sh; secret
 */
export function showBeside(
  name: string,
  { kind, ...said }: Once & { kind: KeyKind; stdin: pulumi.Output<string> },
  opts: { parent: pulumi.Resource },
  gate: pulumi.Input<pulumi.Resource[]>,
): pulumi.Resource {
  return once(`${name}-host-key`, { ...said, script: showing("beside", kind), attempts: ATTEMPTS.booting }, opts, gate);
}

/** Has a machine show its host key of that kind alone; `stdin` is the text of core/scripts/login/host-key.sh. */
export function showAlone(
  name: string,
  { kind, ...said }: Once & { kind: KeyKind; stdin: string },
  opts: { parent: pulumi.Resource },
  gate: pulumi.Resource[],
): pulumi.Resource {
  return once(`${name}-old-host-key`, { ...said, script: showing("alone", kind) }, opts, gate);
}

/** The text of core/scripts/login/host-key.sh with the key that it is to bring. */
export function withKey({ privateKey }: KeyPair, script: string): string {
  return `key='${privateKey.trim()}'\n${script}`;
}

/** sshd says in the variable where somebody came in: there it is asked what it shows. */
export function showing(how: "beside" | "alone", kind: KeyKind): string {
  return `timeout -k 10 60 sh -s -- ${how} ${kind} $SSH_CONNECTION`;
}

/**
 * Has the databases accept passwords of an account, by telling one of them.
 *
 * @param args.stdin the passwords and the text of the engine's passwords.sh; secret
 */
export function setPasswords(
  name: string,
  { user, ...said }: Once & { user: string; stdin: pulumi.Output<string> },
  opts: { parent: pulumi.Resource },
  gate: pulumi.Resource[],
): pulumi.Resource {
  return once(name, { ...said, script: `timeout -k 10 90 sh -s -- ${user}` }, opts, gate);
}

/** Brings files that are for the time until others have been changed; {@link push} brings what stays. */
export function pushBetween(
  name: string,
  { role, files, ...said }: Once & { role: Role; files: ConfigFile[] },
  opts: { parent: pulumi.Resource },
  gate: pulumi.Resource[],
): pulumi.Resource {
  return once(`${name}-between`, { ...said, script: pushCommand(role, "files"), stdin: bundle(files) }, opts, gate);
}

/** Lets time pass, on a machine: a program of Pulumi's has no other way. */
export function pause(
  name: string,
  { seconds, ...said }: Once & { seconds: number },
  opts: { parent: pulumi.Resource },
  gate: pulumi.Resource[],
): pulumi.Resource {
  return once(name, { ...said, script: `sleep ${seconds}` }, opts, gate);
}
