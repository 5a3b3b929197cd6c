import type { Plan } from "../plan/plan";
import { type Version, versionIn } from "../plan/versions";
import type { DeployedServer, Versions } from "./deployed";
import type { Pair } from "./matched";

/** Changes to SSH access on the deployed servers. */
export interface Access {
  /** The pending or most recent authorization of a new SSH user or key, by server ID. */
  logins: Record<string, Login>;
  /** The SSH keys to revoke at the end of the run, by server ID. */
  forgetting: Record<string, Forgetting>;
  /** The pending or most recent addition of a host key, by server ID. */
  hostKeys: Record<string, Login>;
  /** The host keys to remove at the end of the run, by server ID. */
  hiding: Record<string, Forgetting>;
  /** Fingerprints of the temporary host keys from user data that are still trusted, by server ID. */
  firstHostKeys: Record<string, string>;
}

/**
 * @param servers.reached the servers in `made`, except for those that `ha-cluster replace` is about to delete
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

/** A step that authorizes a new SSH user or key on a server, or adds a new host key. */
export interface Login {
  /** The login that works before this step; see {@link loginOf}. */
  by: string;
  /** The Command's label. It differs from the previous label only if the step is due. */
  words: string;
  due: boolean;
}

/**
 * Encodes a login for the state as `USER/SSH_KEY_VERSION/HOST_KEY_VERSION`, omitting trailing versions that are 1. User
 * names cannot contain a slash.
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

/**
 * The steps that authorize a new user or key, by server ID. Each depends only on that server's resources, because a run
 * may have been interrupted after any server.
 */
function loginsOf(login: string, pairs: readonly Pair[]): Record<string, Login> {
  const describeLogin = (each: string): string => {
    const { user, sshKey } = userAndKeys(each);
    return sshKey === 1 ? user : `${user} with key ${sshKey}`;
  };
  return told(login, pairs, "login", (by) =>
    describeLogin(by) === describeLogin(login) ? undefined : `${describeLogin(by)} lets ${describeLogin(login)} in`,
  );
}

/** The steps that add a new host key next to the current one, by server ID. */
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
  property: "login" | "shown",
  labelFor: (by: string) => string | undefined,
): Record<string, Login> {
  return Object.fromEntries(
    pairs.flatMap(({ planned: { id }, standing: { user: by, [property]: last } }): [string, Login][] => {
      const label = by === undefined ? undefined : labelFor(by);
      if (label !== undefined) return [[id, { by: by!, words: anew(label, last), due: true }]];
      return last === undefined ? [] : [[id, { by: login, words: last, due: false }]];
    }),
  );
}

/**
 * Makes the label differ from the last one, so that Pulumi reruns the Command. The earlier step may have been undone
 * since.
 */
function anew(label: string, last: string | undefined): string {
  return last === label ? `${label}, again` : label;
}

/** Old SSH keys or host keys to remove from a server once the new keys work on all servers. */
export interface Forgetting {
  versions: Version[];
  /** The Command's label. It differs from the previous label only if the step is due. */
  words: string;
  due: boolean;
}

const FORGOTTEN = {
  sshKey: { property: "forgot", words: "without key" },
  hostKeys: { property: "hidden", words: "without host key" },
} as const satisfies Partial<Record<keyof Versions, { property: keyof DeployedServer; words: string }>>;

/** The steps that remove old keys of one kind, by server ID. */
function forgettingOf(
  kind: keyof typeof FORGOTTEN,
  { [kind]: known }: Versions,
  pairs: readonly Pair[],
): Record<string, Forgetting> {
  const { property, words: prefix } = FORGOTTEN[kind];
  const versions = known.slice(0, -1);
  return Object.fromEntries(
    pairs.flatMap(({ planned: { id }, standing: { [property]: last } }): [string, Forgetting][] => {
      if (versions.length === 0) return last === undefined ? [] : [[id, { versions, words: last, due: false }]];
      return [[id, { versions, words: anew(`${prefix} ${versions.join(" and ")}`, last), due: true }]];
    }),
  );
}

/** Whether this run removes an old SSH key or host key from any server. */
export function forgets({ forgetting, hiding }: Pick<Access, "forgetting" | "hiding">): boolean {
  return [forgetting, hiding].some((all) => Object.values(all).some(({ due }) => due));
}
