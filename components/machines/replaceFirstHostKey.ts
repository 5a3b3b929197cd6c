import { text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import type { Unwrap } from "@pulumi/pulumi";
import type { Client, ClientChannel, ServerHostKeyAlgorithm } from "ssh2";
import { parseSshTimeout } from "../../clients/ssh/fleet";
import { sshFingerprint, toOpenSshPrivateKey, type KeyPair } from "../../core/secrets/openssh";
import { sudoPrefix } from "../remote";
import { buildHostKeyScriptCommand, prependHostKeyToScript } from "../oneTimeCommands";
import type { SshConnection } from "./machine";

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
  return Math.max(270, 10 * parseSshTimeout(process.env["HA_CLUSTER_SSH_TIMEOUT"]));
}

const HOST_KEY_ALGORITHMS: ServerHostKeyAlgorithm[] = ["ssh-ed25519", "ecdsa-sha2-nistp256"];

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
    const reason = await tryReplaceHostKey(replacement).catch((error: unknown) => (error as Error).message);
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
  const { Client } = await import("ssh2");
  const [jump, server] = [new Client(), new Client()];
  try {
    if (ssh.jump) await connectAndVerifyHostKey(jump, ssh.jump);
    const sock = ssh.jump && (await promisify(jump.forwardOut.bind(jump))("", 0, ssh.host, ssh.port ?? 22));
    if ((await connectAndVerifyHostKey(server, ssh, firstBootFingerprint, sock)) !== firstBootFingerprint) return;
    await execOverSsh(
      server,
      sudoPrefix(ssh) + buildHostKeyScriptCommand("beside", permanentKey.kind),
      prependHostKeyToScript(permanentKey, script),
    );
    await execOverSsh(server, sudoPrefix(ssh) + buildHostKeyScriptCommand("alone", permanentKey.kind), script);
  } finally {
    for (const each of [server, jump]) each.destroy();
  }
}

/** @returns the fingerprint of the host key that the server presented: the connection's key, or `other` */
function connectAndVerifyHostKey(
  client: Client,
  ssh: Unwrap<SshConnection>,
  other?: string,
  sock?: ClientChannel,
): Promise<string> {
  const isOwnKind = (algorithm: string): number => Number(ssh.hostKey.startsWith(algorithm));
  return new Promise((resolve, reject) => {
    let presented = "";
    const fail = (reason: string): void => reject(new Error(`${ssh.host}: ${reason}`));
    client
      .on("ready", () => resolve(presented))
      .on("error", ({ message }) => fail(message))
      .on("close", () => fail("the connection was closed"))
      .connect({
        ...(sock ? { sock } : { host: ssh.host, port: ssh.port ?? 22 }),
        username: ssh.user,
        privateKey: toOpenSshPrivateKey(ssh.privateKey),
        algorithms: { serverHostKey: HOST_KEY_ALGORITHMS.toSorted((a, b) => isOwnKind(b) - isOwnKind(a)) },
        hostVerifier: (key: Buffer) => {
          presented = sshFingerprint(key);
          const isTrusted = presented === sshFingerprint(ssh.hostKey) || presented === other;
          if (!isTrusted) fail(`host key mismatch, the server presented ${presented}`);
          return isTrusted;
        },
        readyTimeout: 15_000,
        keepaliveInterval: 5000,
      });
  });
}

async function execOverSsh(client: Client, command: string, input: string): Promise<void> {
  const channel = await new Promise<ClientChannel>((resolve, reject) => {
    client.exec(command, (error, opened) => (error ? reject(error) : resolve(opened)));
  });
  const ended = new Promise((resolve) => channel.on("close", resolve));
  channel.resume().end(input);
  const [code, stderr] = await Promise.all([ended, text(channel.stderr)]);
  if (code !== 0) throw new Error(stderr.trim() || "the connection was closed");
}
