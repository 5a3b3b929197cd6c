import type { Problem } from "../problems";
import { type Draft, sortedEntries } from "../schema/draft";
import { pathText, quote } from "../schema/messages";
import { isKey } from "./login";

/** That sshd takes of every release that we know, security keys (FIDO) among them; not DSA. */
const TYPES = [
  "ssh-ed25519",
  "sk-ssh-ed25519@openssh.com",
  "ecdsa-sha2-nistp256",
  "ecdsa-sha2-nistp384",
  "ecdsa-sha2-nistp521",
  "sk-ecdsa-sha2-nistp256@openssh.com",
  "ssh-rsa",
];

/** No message has the value: it may be a private key. */
export function* checkAuthorizedKeys({ ssh }: Draft): Generator<Problem> {
  const owners = new Map<string, string>();
  for (const [name, line] of sortedEntries(ssh?.authorizedKeys)) {
    const path = pathText(["ssh", "authorizedKeys", name]);
    if (!/^[A-Za-z0-9][A-Za-z0-9._-]{0,31}$/.test(name)) {
      yield {
        path,
        cause: `${quote(name)} can't be the name of a key`,
        mend: "use letters, digits, dots, hyphens and underscores, 32 characters at most, for example ann-laptop",
      };
    }
    if (line === undefined) continue;
    const fault = faultOf(line);
    if (fault) {
      yield { path, ...fault };
      continue;
    }
    const owner = owners.get(keyOf(line));
    if (owner !== undefined) {
      yield {
        path,
        cause: `is the key of \`${owner}\` as well`,
        mend: "remove one of the two: taken away from one, it would still let in the other",
      };
    }
    owners.set(keyOf(line), name);
  }
}

/** Type and key of a sound line, without its comment. */
export function keyOf(line: string): string {
  return line.trim().split(/\s+/, 2).join(" ");
}

function faultOf(text: string): Omit<Problem, "path"> | undefined {
  const mend = "write the one line of `~/.ssh/id_ed25519.pub`, or one that `ssh-add -L` prints";
  if (text.includes("PRIVATE KEY")) {
    return {
      cause: "is a private key; the public one belongs here",
      mend: `${mend}; and make a new pair, as whoever has read this file has the old one`,
    };
  }
  if (text.trim().includes("\n"))
    return { cause: "has more than one line", mend: "give every key a name and a line of its own" };
  const words = text.trim().split(/\s+/);
  const at = words.findIndex((word, index) => TYPES.includes(word) && isKey(word, words[index + 1]));
  if (at === 0) return undefined;
  if (at > 0)
    return { cause: "has something in front of the key, as options", mend: `remove it: begin with ${words[at]!}` };
  return { cause: "is no public SSH key, or not a whole one", mend };
}
