import { setTimeout } from "node:timers/promises";
import type { Unwrap } from "@pulumi/pulumi";
import type { KeyPair } from "../../core/secrets/openssh.ts";
import { buildHostKeyScriptCommand, prependHostKeyToScript } from "../oneTimeCommands.ts";
import type { SshConnection } from "./machine.ts";
import { readSshTimeout } from "../../clients/ssh/sshTimeout.ts";
import { SshPool, keepProcessAlive } from "../../clients/ssh/sshPool.ts";

// User data stays readable for a server's lifetime: in Nova, on the config drive and in /var/lib/cloud. The host key in
// it is therefore used for a single login, which installs the permanent key. A Command cannot do this, because it pins
// one host key, and after an interrupted run or a lost state the server may have either.

export interface HostKeyReplacement {
  /** The connection to the server. `ssh.hostKey` is the public half of `permanentKey`. */
  ssh: Unwrap<SshConnection>;
  permanentKey: KeyPair;
  /** {@link sshFingerprint} of the first-boot host key in the user data. */
  firstBootFingerprint: string;
  /** The text of host-key.sh. */
  script: string;
}

/** How long to wait for SSH on a booting server: ten times HA_CLUSTER_SSH_TIMEOUT, and at least 270 s. */
export function bootTimeoutSeconds(): number {
  return Math.max(270, 10 * readSshTimeout());
}

const KEEPALIVE_INTERVAL_MS = 5000;

/**
 * Replaces a server's first-boot host key with its permanent one. Sends nothing to a server that presents neither.
 *
 * @param options.waits called with the reason after each failed attempt; if it throws, the retries stop
 * @throws with the last reason, if the key is not replaced within `seconds`
 */
export async function replaceFirstHostKey(
  replacement: HostKeyReplacement,
  { seconds = bootTimeoutSeconds(), waits }: { seconds?: number; waits?: (reason: string) => Promise<void> },
): Promise<void> {
  const deadline = Date.now() + seconds * 1000;
  for (;;) {
    const reason = await keepProcessAlive(tryReplaceHostKey(replacement)).catch(
      (error: unknown) => (error as Error).message,
    );
    if (reason === undefined) return;
    if (Date.now() >= deadline)
      throw new Error(`could not install the permanent host key within ${seconds} s; last error: ${reason}`);
    await waits?.(reason);
    await setTimeout(1000);
  }
}

async function tryReplaceHostKey({
  ssh,
  permanentKey,
  firstBootFingerprint,
  script,
}: HostKeyReplacement): Promise<undefined> {
  using pool = new SshPool([], KEEPALIVE_INTERVAL_MS);
  const connection = { ...ssh, proxy: ssh.jump, firstBootFingerprint };
  const run = (step: "beside" | "alone", input: string): Promise<string> =>
    pool.run(connection, buildHostKeyScriptCommand(step, permanentKey.kind), input, bootTimeoutSeconds());
  if (!(await pool.hasFirstBootKey(connection))) return;
  await run("beside", prependHostKeyToScript(permanentKey, script));
  await run("alone", script);
}
