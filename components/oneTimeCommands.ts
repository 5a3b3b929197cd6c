import type * as pulumi from "@pulumi/pulumi";
import type { Role } from "../core/plan/servers.ts";
import type { KeyKind, KeyPair } from "../core/secrets/openssh.ts";
import { type OneTimeCommandArgs, declareOneTimeCommand } from "./remote.ts";

/* Commands that run once on a server, before or after other servers change. */

/** Runs the script on stdin, with the arguments that follow. */
export const RUN_STDIN = "timeout -k 10 60 sh -s --";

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

/** Prepends a shell variable with the new private SSH host key to the text of host-key.sh. */
export function prependHostKeyToScript({ privateKey }: KeyPair, script: string): string {
  return `key='${privateKey.trim()}'\n${script}`;
}

/** Builds the command that runs host-key.sh. $SSH_CONNECTION gives the script the address at which to test sshd. */
export function buildHostKeyScriptCommand(mode: "beside" | "alone", kind: KeyKind): string {
  return `${RUN_STDIN} ${mode} ${kind} $SSH_CONNECTION`;
}
