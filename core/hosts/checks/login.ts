import { createPrivateKey } from "node:crypto";
import { EncryptedSecret } from "../../base/encrypted.ts";
import type { Problem } from "../../config/problems.ts";
import type { PartialStackFile } from "../../config/schema/draft.ts";
import { setSecretHint } from "../../config/schema/issues.ts";
import { formatKeyPath, quote } from "../../config/schema/messages.ts";

/**
 * Host key types supported by both current sshd and the SSH client that deploys files (RFC 8709, RFC 5656, RFC 8332).
 */
const HOST_KEY_TYPES = ["ssh-ed25519", "ecdsa-sha2-nistp256", "ecdsa-sha2-nistp384", "ecdsa-sha2-nistp521", "ssh-rsa"];

interface PartialSshLogin {
  host?: string;
  user?: string;
  hostKey?: string;
}

/**
 * Validates the SSH login settings of a host or a jump host.
 *
 * @param userHint the fix to suggest for an invalid user name
 */
export function* checkSshLoginSettings(
  path: string,
  { host, user, hostKey }: PartialSshLogin,
  userHint = "use root, or a user with passwordless sudo",
): Generator<Problem> {
  if (host !== undefined && !/^[A-Za-z0-9:]([A-Za-z0-9.:-]{0,251}[A-Za-z0-9:])?$/.test(host)) {
    yield {
      path: `${path}.host`,
      cause: `${quote(host)} is not a valid IP address or host name`,
      hint: "use only the address, for example 203.0.113.9; set the user in `user` and the port in `port`",
    };
  }
  if (user !== undefined && !/^[a-z_][a-z0-9_-]{0,31}$/.test(user)) {
    yield {
      path: `${path}.user`,
      cause: `${quote(user)} is not a valid user name`,
      hint: userHint,
    };
  }
  if (hostKey !== undefined) yield* checkHostKey(`${path}.hostKey`, hostKey);
}

function* checkHostKey(path: string, text: string): Generator<Problem> {
  const hint =
    "run `ssh-keyscan -t ed25519 HOST`, verify the key on the host itself, and use the text after the host name";
  if (text.includes("PRIVATE KEY")) {
    yield { path, cause: "is a private key; expected the host's public key", hint };
    return;
  }
  const words = text.trim().split(/\s+/);
  const at = words.findIndex((word) => HOST_KEY_TYPES.includes(word));
  if (at > 0 && isPublicKeyOfType(words[at]!, words[at + 1])) {
    yield {
      path,
      cause: `has ${quote(words.slice(0, at).join(" "))} before the key type, like a line of known_hosts`,
      hint: `remove that text, so that the value starts with ${words[at]}`,
    };
  } else if (at !== 0 || !isPublicKeyOfType(words[0]!, words[1])) {
    yield { path, cause: `${quote(text)} is not a public SSH host key`, hint };
  }
}

/**
 * Whether the base64 data is a public key of the given type. A key is a sequence of fields, each preceded by a
 * four-byte length, and the first field is the key type (RFC 4253 section 6.6).
 */
export function isPublicKeyOfType(type: string, base64: string | undefined): boolean {
  const blob = Buffer.from(base64 ?? "", "base64");
  const fields: string[] = [];
  let at = 0;
  while (at + 4 <= blob.length) {
    const end = at + 4 + blob.readUInt32BE(at);
    fields.push(blob.toString("latin1", at + 4, end));
    at = end;
  }
  return at === blob.length && fields[0] === type && fields.slice(1).join("").length >= 32;
}

export function* checkExistingHostsSshKey(
  machines: NonNullable<PartialStackFile["machines"]>,
  isSet: boolean,
): Generator<Problem> {
  const parts = ["machines", "privateKey"];
  const cause = "is missing; expected the private SSH key for logging in to the hosts";
  if (isSet) yield* checkSshPrivateKey(parts, machines.privateKey);
  else yield { path: formatKeyPath(parts), cause, hint: setSecretHint(parts) };
}

/**
 * Validates a private SSH key. Messages must not include the key, or OpenSSL's error text, which can quote its input.
 */
export function* checkSshPrivateKey(
  parts: string[],
  privateKey: string | EncryptedSecret | undefined,
): Generator<Problem> {
  const [path, hint] = [formatKeyPath(parts), setSecretHint(parts)];
  if (privateKey === undefined || privateKey instanceof EncryptedSecret) return;
  switch (classifyPrivateKey(privateKey)) {
    case "usable":
      return;
    case "passphrase":
      yield {
        path,
        cause: "is protected by a passphrase, which cannot be entered during an update",
        hint: "create a dedicated key with `ssh-keygen -t ed25519 -N ''`, and install its public key on the hosts",
      };
      return;
    case "none":
      yield { path, cause: "is not a private key in OpenSSH or PEM format", hint };
      return;
  }
}

const OPENSSH_KEY_PATTERN =
  /^-----BEGIN OPENSSH PRIVATE KEY-----\s([A-Za-z0-9+/=\s]+)-----END OPENSSH PRIVATE KEY-----\s*$/;

function classifyPrivateKey(text: string): "usable" | "passphrase" | "none" {
  const openssh = OPENSSH_KEY_PATTERN.exec(text.trim());
  if (openssh) return classifyOpensshKey(Buffer.from(openssh[1]!, "base64"));
  if (text.includes("ENCRYPTED PRIVATE KEY") || text.includes("Proc-Type: 4,ENCRYPTED")) return "passphrase";
  try {
    createPrivateKey(text);
    return "usable";
  } catch {
    return "none";
  }
}

/**
 * Detects whether an OpenSSH private key has a passphrase, from the cipher name after the magic string. See
 * PROTOCOL.key in the OpenSSH source.
 */
function classifyOpensshKey(blob: Buffer): "usable" | "passphrase" | "none" {
  const magic = "openssh-key-v1\0";
  if (blob.length < 64 || blob.toString("latin1", 0, magic.length) !== magic) return "none";
  const length = blob.readUInt32BE(magic.length);
  const cipher = blob.toString("latin1", magic.length + 4, magic.length + 4 + length);
  return cipher === "none" ? "usable" : "passphrase";
}

/** Two hosts with the same key could not be told apart. */
export function* checkHostKeysDiffer(hostKeys: Partial<Record<string, string>> = {}): Generator<Problem> {
  const ids = Object.keys(hostKeys).sort();
  for (const id of ids) {
    const first = ids.find((other) => hostKeys[other] === hostKeys[id]);
    if (first !== id && hostKeys[id] !== undefined)
      yield {
        path: formatKeyPath(["machines", "hostKeys", id]),
        cause: `is also the fingerprint of ${first!}, so both are the same host or were cloned from one`,
        hint: "on a clone, run `rm /etc/ssh/ssh_host_* && ssh-keygen -A && systemctl restart ssh`, then `ha-cluster hosts trust`",
      };
  }
}
