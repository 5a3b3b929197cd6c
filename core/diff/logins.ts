import type { SecretVersion } from "../plan/versions.ts";
import type { ActiveSecretVersions, OneTimeServerStep } from "../state/deployed.ts";
import { mapDeployedServers, type PlannedAndDeployedServer } from "./matched.ts";
import { parseSshUserAndKeyVersions } from "../state/login.ts";
import { type OneTimeStep, planOneTimeStep } from "./oneTimeStep.ts";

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
  const describeLogin = (each: string): string => {
    const { user, sshKey } = parseSshUserAndKeyVersions(each);
    return sshKey === 1 ? user : `${user} with key ${sshKey}`;
  };
  const describeHostKey = (each: string): string => `${parseSshUserAndKeyVersions(each).hostKeys}`;
  // Each step is planned from its own server's Pulumi state, because a run may have been interrupted after any server.
  const planAdditions = (
    name: OneTimeServerStep,
    describe: (login: string) => string,
    formatReason: (old: string, wanted: string) => string,
  ): Record<string, SshAccessStep> =>
    mapDeployedServers(reachable, ({ current: { user = login, labels } }) => {
      const [old, wanted] = [describe(user), describe(login)];
      const step = planOneTimeStep(old === wanted ? "" : formatReason(old, wanted), labels[name]);
      return step && { ...step, previousLogin: step.isDue ? user : login };
    });
  const planRemovals = (name: OneTimeServerStep, old: SecretVersion[], what: string): Record<string, SshKeyRemoval> =>
    mapDeployedServers(existing, ({ current: { labels } }) => {
      const step = planOneTimeStep(old.length > 0 ? `without ${what} ${old.join(" and ")}` : "", labels[name]);
      return step && { ...step, versions: old };
    });
  return {
    logins: planAdditions("login", describeLogin, (old, wanted) => `${old} lets ${wanted} in`),
    clientKeyRemovals: planRemovals("old-key", versions.sshKey.slice(0, -1), "key"),
    hostKeys: planAdditions("host-key", describeHostKey, (old, wanted) => `shows host key ${wanted} beside ${old}`),
    hostKeyRemovals: planRemovals("old-host-key", versions.hostKeys.slice(0, -1), "host key"),
    firstHostKeys: mapDeployedServers(existing, ({ current: { hostname, firstHostKey, isHostKeyUnconfirmed } }) =>
      (isHostKeyUnconfirmed ?? rebuilt.includes(hostname)) ? firstHostKey : undefined,
    ),
  };
}

/** A step that authorizes a new SSH user or key on a server, or adds a new host key. */
export interface SshAccessStep extends OneTimeStep {
  /** The encoded SSH user and key versions that the server accepts before this step. */
  previousLogin: string;
}

/** Old SSH keys or host keys to remove from a server once the new keys work on all servers. */
export interface SshKeyRemoval extends OneTimeStep {
  versions: SecretVersion[];
}

/** Whether this run removes an old SSH key or host key from any server. */
export function removesOldKeys({
  clientKeyRemovals,
  hostKeyRemovals,
}: Pick<SshAccessChanges, "clientKeyRemovals" | "hostKeyRemovals">): boolean {
  return [clientKeyRemovals, hostKeyRemovals].some((all) => Object.values(all).some(({ isDue }) => isDue));
}
