import type { Plan } from "../plan/plan";
import { type Version, versionIn } from "../plan/versions";
import type { DeployedServer, Versions } from "./deployed";
import type { Pair } from "./matched";

/** What becomes of the ways into servers that stand. */
export interface Access {
  /** How each server came, or comes, to let in another user than the one that it was made with; by id. */
  logins: Record<string, Login>;
  /** Whom it lets in no more at the end; by id. */
  forgetting: Record<string, Forgetting>;
  /** How each server came, or comes, to show another host key than the one that it was made with; by id. */
  hostKeys: Record<string, Login>;
  /** Which ones it has no more at the end; by id. */
  hiding: Record<string, Forgetting>;
  /** Who is still believed when it shows the host key of its user data: the fingerprints of these, by id. */
  firstHostKeys: Record<string, string>;
}

/**
 * @param servers.reached those of `made` that are not about to be deleted unasked
 * @param servers.rebuilt see `rebuiltServers` in core/base/switches.ts
 */
export function accessOf(
  login: string,
  versions: Versions,
  { made, reached, rebuilt }: { made: readonly Pair[]; reached: readonly Pair[]; rebuilt: readonly string[] },
): Access {
  return {
    logins: loginsOf(login, reached),
    forgetting: forgettingOf("sshKey", versions, made),
    hostKeys: hostKeysOf(login, reached),
    hiding: forgettingOf("hostKeys", versions, made),
    firstHostKeys: firstHostKeysOf(made, rebuilt),
  };
}

/** How a server comes to let another user in, or the same one by another key; or to be recognised by another one. */
export interface Login {
  /** Who can log in until then, and how it is recognised; see {@link loginOf}. */
  by: string;
  /** Of the last time; other ones when it is to be done. */
  words: string;
  due: boolean;
}

/**
 * Who logs in, as the state has it: a user, the version of the key, and that of the server's own by which it is recognised;
 * without those at the end that are the first. No user's name has a slash.
 */
export function loginOf({
  sshUser,
  secretVersions: { sshKey, hostKeys },
}: Pick<Plan, "sshUser" | "secretVersions">): string {
  return [sshUser, sshKey, hostKeys].join("/").replace(/(\/1)+$/, "");
}

export function userAndKeys(login: string): { user: string; sshKey: Version; hostKeys: Version } {
  const [user, sshKey = "1", hostKeys = "1"] = login.split("/");
  return { user: user!, sshKey: versionIn(sshKey), hostKeys: versionIn(hostKeys) };
}

/** Who lets whom in, by id; of each server only what its own resources say, as a run may have been cut after any of them. */
function loginsOf(login: string, pairs: readonly Pair[]): Record<string, Login> {
  const who = (each: string): string => {
    const { user, sshKey } = userAndKeys(each);
    return sshKey === 1 ? user : `${user} with key ${sshKey}`;
  };
  return told(login, pairs, "login", (by) => (who(by) === who(login) ? undefined : `${who(by)} lets ${who(login)} in`));
}

/** Who shows another host key beside its own, likewise. */
function hostKeysOf(login: string, pairs: readonly Pair[]): Record<string, Login> {
  const { hostKeys: wanted } = userAndKeys(login);
  return told(login, pairs, "shown", (by) => {
    const { hostKeys } = userAndKeys(by);
    return hostKeys === wanted ? undefined : `shows host key ${wanted} beside ${hostKeys}`;
  });
}

function firstHostKeysOf(pairs: readonly Pair[], rebuilt: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    pairs.flatMap(({ standing: { id, hostname, firstHostKey, unvisited } }) =>
      firstHostKey !== undefined && (unvisited ?? rebuilt.includes(hostname)) ? [[id, firstHostKey]] : [],
    ),
  );
}

function told(
  login: string,
  pairs: readonly Pair[],
  what: "login" | "shown",
  wordsOf: (by: string) => string | undefined,
): Record<string, Login> {
  return Object.fromEntries(
    pairs.flatMap(({ planned: { id }, standing: { user: by, [what]: last } }): [string, Login][] => {
      const words = by === undefined ? undefined : wordsOf(by);
      if (words !== undefined) return [[id, { by: by!, words: anew(words, last), due: true }]];
      return last === undefined ? [] : [[id, { by: login, words: last, due: false }]];
    }),
  );
}

/** Pulumi runs a Command anew when its text changes, and somebody may have undone meanwhile what was done. */
function anew(words: string, last: string | undefined): string {
  return last === words ? `${words}, again` : words;
}

/** Keys of one kind of secret that a server is to have no more, when this program gets in to all servers by other ones. */
export interface Forgetting {
  versions: Version[];
  /** Of the last time; other ones when it is to be done. */
  words: string;
  due: boolean;
}

const FORGOTTEN = {
  sshKey: { said: "forgot", words: "without key" },
  hostKeys: { said: "hidden", words: "without host key" },
} as const satisfies Partial<Record<keyof Versions, { said: keyof DeployedServer; words: string }>>;

/** By id. */
function forgettingOf(
  kind: keyof typeof FORGOTTEN,
  { [kind]: known }: Versions,
  pairs: readonly Pair[],
): Record<string, Forgetting> {
  const { said, words: without } = FORGOTTEN[kind];
  const versions = known.slice(0, -1);
  return Object.fromEntries(
    pairs.flatMap(({ planned: { id }, standing: { [said]: last } }): [string, Forgetting][] => {
      if (versions.length === 0) return last === undefined ? [] : [[id, { versions, words: last, due: false }]];
      return [[id, { versions, words: anew(`${without} ${versions.join(" and ")}`, last), due: true }]];
    }),
  );
}

/** Whether servers are to have an old key no more when this run ends. */
export function forgets({ forgetting, hiding }: Pick<Access, "forgetting" | "hiding">): boolean {
  return [forgetting, hiding].some((all) => Object.values(all).some(({ due }) => due));
}
