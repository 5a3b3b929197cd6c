import type { Plan } from "../plan/plan";
import { type SecretVersion, parseSecretVersion } from "../plan/versions";
import type { DeployedServer, ActiveSecretVersions } from "./deployed";
import type { PlannedAndDeployedServer } from "./matched";
import { makeLabelDifferFromLast } from "./secretVersions";

/** Changes to SSH access on the deployed servers. */
export interface SshAccessChanges {
  /** The pending or most recent authorization of a new SSH user or key, by server ID. */
  logins: Record<string, SshAccessStep>;
  /** The SSH keys to revoke at the end of the run, by server ID. */
  clientKeyRemovals: Record<string, SshKeyRemoval>;
  /** The pending or most recent addition of a host key, by server ID. */
  hostKeys: Record<string, SshAccessStep>;
  /** The host keys to remove at the end of the run, by server ID. */
  hostKeyRemovals: Record<string, SshKeyRemoval>;
  /** Fingerprints of the temporary host keys from user data that are still trusted, by server ID. */
  firstHostKeys: Record<string, string>;
}

/**
 * @param servers.reachable the servers in `existing`, except for those that `ha-cluster replace` is about to delete
 * @param servers.rebuilt see `rebuiltServers` in core/base/switches.ts
 */
export function planSshAccess(
  login: string,
  versions: ActiveSecretVersions,
  {
    existing,
    reachable,
    rebuilt,
  }: {
    existing: readonly PlannedAndDeployedServer[];
    reachable: readonly PlannedAndDeployedServer[];
    rebuilt: readonly string[];
  },
): SshAccessChanges {
  return {
    logins: planSshAuthorizations(login, reachable),
    clientKeyRemovals: planKeyRemovals("sshKey", versions, existing),
    hostKeys: planHostKeyAdditions(login, reachable),
    hostKeyRemovals: planKeyRemovals("hostKeys", versions, existing),
    firstHostKeys: trustedTemporaryHostKeys(existing, rebuilt),
  };
}

/** A step that authorizes a new SSH user or key on a server, or adds a new host key. */
export interface SshAccessStep {
  /** The encoded SSH user and key versions that the server accepts before this step. */
  previousLogin: string;
  /** The shell comment appended to the remote command. The text changes only when the command must run again. */
  label: string;
  isDue: boolean;
}

/**
 * Encodes a login for the state as `USER/SSH_KEY_VERSION/HOST_KEY_VERSION`, omitting trailing versions that are 1. User
 * names cannot contain a slash.
 */
export function formatSshUserAndKeyVersions({
  sshUser,
  secretVersions: { sshKey, hostKeys },
}: Pick<Plan, "sshUser" | "secretVersions">): string {
  return [sshUser, sshKey, hostKeys].join("/").replace(/(\/1)+$/, "");
}

export function parseSshUserAndKeyVersions(login: string): {
  user: string;
  sshKey: SecretVersion;
  hostKeys: SecretVersion;
} {
  const [user, sshKey = "1", hostKeys = "1"] = login.split("/");
  return { user: user!, sshKey: parseSecretVersion(sshKey), hostKeys: parseSecretVersion(hostKeys) };
}

/**
 * The steps that authorize a new SSH user or key, by server ID. Each step is planned from its own server's Pulumi
 * state, because a run may have been interrupted after any server.
 */
function planSshAuthorizations(
  login: string,
  pairs: readonly PlannedAndDeployedServer[],
): Record<string, SshAccessStep> {
  const describeLogin = (each: string): string => {
    const { user, sshKey } = parseSshUserAndKeyVersions(each);
    return sshKey === 1 ? user : `${user} with key ${sshKey}`;
  };
  return planSshAccessSteps(login, pairs, "login", (by) =>
    describeLogin(by) === describeLogin(login) ? undefined : `${describeLogin(by)} lets ${describeLogin(login)} in`,
  );
}

/** The steps that add a new host key next to the current one, by server ID. */
function planHostKeyAdditions(
  login: string,
  pairs: readonly PlannedAndDeployedServer[],
): Record<string, SshAccessStep> {
  const { hostKeys: wanted } = parseSshUserAndKeyVersions(login);
  return planSshAccessSteps(login, pairs, "hostKeyAdditionLabel", (by) => {
    const { hostKeys } = parseSshUserAndKeyVersions(by);
    return hostKeys === wanted ? undefined : `shows host key ${wanted} beside ${hostKeys}`;
  });
}

function trustedTemporaryHostKeys(
  pairs: readonly PlannedAndDeployedServer[],
  rebuilt: readonly string[],
): Record<string, string> {
  return Object.fromEntries(
    pairs.flatMap(({ current: { id, hostname, firstHostKey, isHostKeyUnconfirmed } }) =>
      firstHostKey !== undefined && (isHostKeyUnconfirmed ?? rebuilt.includes(hostname)) ? [[id, firstHostKey]] : [],
    ),
  );
}

function planSshAccessSteps(
  login: string,
  pairs: readonly PlannedAndDeployedServer[],
  property: "login" | "hostKeyAdditionLabel",
  labelFor: (by: string) => string | undefined,
): Record<string, SshAccessStep> {
  return Object.fromEntries(
    pairs.flatMap(({ planned: { id }, current: { user: by, [property]: last } }): [string, SshAccessStep][] => {
      const label = by === undefined ? undefined : labelFor(by);
      if (label !== undefined)
        return [[id, { previousLogin: by!, label: makeLabelDifferFromLast(label, last), isDue: true }]];
      return last === undefined ? [] : [[id, { previousLogin: login, label: last, isDue: false }]];
    }),
  );
}

/** Old SSH keys or host keys to remove from a server once the new keys work on all servers. */
export interface SshKeyRemoval {
  versions: SecretVersion[];
  /** The shell comment appended to the key removal command. The text changes only when the command must run again. */
  label: string;
  isDue: boolean;
}

const KEY_REMOVAL_LABELS = {
  sshKey: { property: "keyRevocationLabel", label: "without key" },
  hostKeys: { property: "hostKeyRemovalLabel", label: "without host key" },
} as const satisfies Partial<Record<keyof ActiveSecretVersions, { property: keyof DeployedServer; label: string }>>;

/** The steps that remove either old SSH client keys or old SSH host keys, by server ID. */
function planKeyRemovals(
  kind: keyof typeof KEY_REMOVAL_LABELS,
  { [kind]: known }: ActiveSecretVersions,
  pairs: readonly PlannedAndDeployedServer[],
): Record<string, SshKeyRemoval> {
  const { property, label: prefix } = KEY_REMOVAL_LABELS[kind];
  const versions = known.slice(0, -1);
  return Object.fromEntries(
    pairs.flatMap(({ planned: { id }, current: { [property]: last } }): [string, SshKeyRemoval][] => {
      if (versions.length === 0) return last === undefined ? [] : [[id, { versions, label: last, isDue: false }]];
      return [
        [id, { versions, label: makeLabelDifferFromLast(`${prefix} ${versions.join(" and ")}`, last), isDue: true }],
      ];
    }),
  );
}

/** Whether this run removes an old SSH key or host key from any server. */
export function removesOldKeys({
  clientKeyRemovals,
  hostKeyRemovals,
}: Pick<SshAccessChanges, "clientKeyRemovals" | "hostKeyRemovals">): boolean {
  return [clientKeyRemovals, hostKeyRemovals].some((all) => Object.values(all).some(({ isDue }) => isDue));
}
