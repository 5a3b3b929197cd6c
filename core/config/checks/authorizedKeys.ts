import type { Problem } from "../problems.ts";
import { type PartialStackFile, sortedEntries } from "../schema/draft.ts";
import { formatKeyPath, quote } from "../schema/messages.ts";
import { isPublicKeyOfType } from "../../hosts/checks/login.ts";

/** Key types that sshd accepts on every supported OS release, including FIDO security keys. DSA is not accepted. */
const AUTHORIZED_KEY_TYPES = [
  "ssh-ed25519",
  "sk-ssh-ed25519@openssh.com",
  "ecdsa-sha2-nistp256",
  "ecdsa-sha2-nistp384",
  "ecdsa-sha2-nistp521",
  "sk-ecdsa-sha2-nistp256@openssh.com",
  "ssh-rsa",
];

/** Validates `ssh.authorizedKeys` and each group's `deployKeys`. */
export function* checkAuthorizedKeys({ ssh, appServers }: PartialStackFile): Generator<Problem> {
  yield* checkPublicKeys(["ssh", "authorizedKeys"], ssh?.authorizedKeys);
  for (const [name, group] of sortedEntries(appServers)) {
    const path = ["appServers", name, "deployKeys"];
    yield* checkPublicKeys(path, group?.deployKeys);
    if (group?.deployKeys !== undefined && group.release !== undefined)
      yield {
        path: formatKeyPath(path),
        cause: "conflicts with `release`; a group gets its releases from either `ha-cluster deploy` or `pulumi up`",
        hint: "remove one of them. Without `release`, the servers keep the running release",
      };
  }
}

/** Messages never include the value, because it could be a private key. */
function* checkPublicKeys(parent: string[], keys: Record<string, string | undefined> | undefined): Generator<Problem> {
  const owners = new Map<string, string>();
  for (const [name, line] of sortedEntries(keys)) {
    const path = formatKeyPath([...parent, name]);
    if (!/^[A-Za-z0-9][A-Za-z0-9._-]{0,31}$/.test(name)) {
      yield {
        path,
        cause: `${quote(name)} is not a valid key name`,
        hint: "use at most 32 letters, digits, dots, hyphens and underscores, for example ann-laptop",
      };
    }
    if (line === undefined) continue;
    const fault = findPublicKeyError(line);
    if (fault) {
      yield { path, ...fault };
      continue;
    }
    const owner = owners.get(stripKeyComment(line));
    if (owner !== undefined) {
      yield {
        path,
        cause: `is the same key as \`${owner}\``,
        hint: "remove one of the two entries; otherwise revoking one of them would not revoke access",
      };
    }
    owners.set(stripKeyComment(line), name);
  }
}

/** Returns the key type and base64 data of a valid public key line, without its comment. */
export function stripKeyComment(line: string): string {
  return line.trim().split(/\s+/, 2).join(" ");
}

function findPublicKeyError(text: string): Omit<Problem, "path"> | undefined {
  const hint = "use the line from `~/.ssh/id_ed25519.pub`, or one line of the output of `ssh-add -L`";
  if (text.includes("PRIVATE KEY")) {
    return {
      cause: "is a private key; expected a public key",
      hint: `${hint}. Generate a new key pair first, because anyone who has read this file has the private key`,
    };
  }
  if (text.trim().includes("\n"))
    return { cause: "has more than one line", hint: "add each key as a separate entry with its own name" };
  const words = text.trim().split(/\s+/);
  const typeIndex = words.findIndex(
    (word, index) => AUTHORIZED_KEY_TYPES.includes(word) && isPublicKeyOfType(word, words[index + 1]),
  );
  if (typeIndex === 0) return undefined;
  if (typeIndex > 0)
    return {
      cause: "has options or other text before the key type",
      hint: `remove that text, so that the value starts with ${words[typeIndex]!}`,
    };
  return { cause: "is not a complete public SSH key", hint };
}
