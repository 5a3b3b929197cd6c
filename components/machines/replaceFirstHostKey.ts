import { text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import type { Client, ClientChannel, ServerHostKeyAlgorithm } from "ssh2";
import { fingerprint, forOpenSsh, type KeyPair } from "../../core/secrets/openssh";
import { asRoot } from "../remote";
import { showing, withKey } from "../oneTimeCommands";
import type { Door } from "./machine";

/*
 * User data stays readable for a server's life: in Nova, on its configuration drive, in /var/lib/cloud. So the host key in it is good for
 * one login, which brings the server its own. No Command can do that: it pins one key, and after a run that was cut, or with a state that
 * was lost, nobody knows which of the two is there.
 */

export interface Newcomer {
  /** Its `hostKey` is the public half of `own`. */
  door: Door;
  own: KeyPair;
  /** {@link fingerprint} of the host key in its user data. */
  first: string;
  /** The text of core/scripts/login/host-key.sh. */
  script: string;
}

/** As long as a Command waits for a machine that boots. */
const BOOT_SECONDS = 270;

const ALGORITHMS: ServerHostKeyAlgorithm[] = ["ssh-ed25519", "ecdsa-sha2-nistp256"];

/**
 * Has a server show its own host key, and the first one no more. Who shows neither is told nothing.
 *
 * @param options.waits is told why an attempt has failed; what it throws ends all
 * @throws with the last reason, when that has not come about in so many seconds
 */
export async function giveOwnHostKey(
  newcomer: Newcomer,
  { seconds = BOOT_SECONDS, waits }: { seconds?: number; waits?: (why: string) => Promise<void> },
): Promise<void> {
  const deadline = Date.now() + seconds * 1000;
  for (;;) {
    const why = await attempt(newcomer).catch((error: unknown) => (error as Error).message);
    if (why === undefined) return;
    if (Date.now() >= deadline)
      throw new Error(`waited ${seconds} s for it to take its own host key; last seen: ${why}`);
    await waits?.(why);
    await setTimeout(1000);
  }
}

async function attempt({ door, own, first, script }: Newcomer): Promise<undefined> {
  const { Client } = await import("ssh2");
  const [jump, server] = [new Client(), new Client()];
  try {
    if (door.jump) await logIn(jump, door.jump);
    const sock = door.jump && (await promisify(jump.forwardOut.bind(jump))("", 0, door.host, door.port ?? 22));
    if ((await logIn(server, door, first, sock)) !== first) return;
    await run(server, asRoot(door) + showing("beside", own.kind), withKey(own, script));
    await run(server, asRoot(door) + showing("alone", own.kind), script);
  } finally {
    for (const each of [server, jump]) each.destroy();
  }
}

/** @returns the fingerprint of the key that was shown: the door's, or `other` */
function logIn(client: Client, door: Door, other?: string, sock?: ClientChannel): Promise<string> {
  const isOwnKind = (algorithm: string): number => Number(door.hostKey.startsWith(algorithm));
  return new Promise((resolve, reject) => {
    let shown = "";
    const fail = (why: string): void => reject(new Error(`${door.host}: ${why}`));
    client
      .on("ready", () => resolve(shown))
      .on("error", ({ message }) => fail(message))
      .on("close", () => fail("the connection was closed"))
      .connect({
        ...(sock ? { sock } : { host: door.host, port: door.port ?? 22 }),
        username: door.user,
        privateKey: forOpenSsh(door.privateKey),
        algorithms: { serverHostKey: ALGORITHMS.toSorted((a, b) => isOwnKind(b) - isOwnKind(a)) },
        hostVerifier: (key: Buffer) => {
          shown = fingerprint(key);
          const known = shown === fingerprint(door.hostKey) || shown === other;
          if (!known) fail(`host key mismatch, it shows ${shown}`);
          return known;
        },
        readyTimeout: 15_000,
        keepaliveInterval: 5000,
      });
  });
}

async function run(client: Client, command: string, input: string): Promise<void> {
  const channel = await new Promise<ClientChannel>((resolve, reject) => {
    client.exec(command, (error, opened) => (error ? reject(error) : resolve(opened)));
  });
  const ended = new Promise((resolve) => channel.on("close", resolve));
  channel.resume().end(input);
  const [code, said] = await Promise.all([ended, text(channel.stderr)]);
  if (code !== 0) throw new Error(said.trim() || "the connection was closed");
}
