import { INITIAL_SECRET_VERSIONS } from "../../config/spec.ts";
import type { LastRollout, ActiveSecretVersions } from "../deployed.ts";
import { StateIndex, readText, readInput } from "../StateIndex.ts";
import { type PendingOperation, getUrnName, REMOTE_COMMAND_TYPE } from "../resources.ts";
import { mapValues } from "../../base/collections.ts";

/* Facts that earlier releases stored differently, or not at all. */

/** The program's public key from the Nova key pair, for a cluster component that records none. */
export function readLegacyPublicKey(state: StateIndex): string | undefined {
  return readText(state.ofType("openstack:compute/keypair:Keypair")["keypair"], "publicKey");
}

/** The SSH user from the `ssh` stack output, for servers that record none. */
export function readLegacySshUser(sshCommands: Record<string, string> = {}): string | undefined {
  return /(\S+)@\S+$/.exec(Object.values(sshCommands)[0] ?? "")?.[1];
}

/**
 * Reconstructs a run that saved no record from the Commands that were running when Pulumi was killed. A pending create
 * is ignored once the resource exists, because Pulumi only clears the entry on a refresh.
 */
export function readLegacyRollout(state: StateIndex, pending: readonly PendingOperation[]): LastRollout {
  const commands = state.ofType(REMOTE_COMMAND_TYPE);
  const interrupted = pending.filter(
    ({ type, resource }) =>
      resource.type === REMOTE_COMMAND_TYPE && (type !== "creating" || !(getUrnName(resource.urn) in commands)),
  );
  const possibleBundles: Record<string, string[]> = {};
  for (const { resource } of interrupted) {
    const [, id] = /^(.+)-(?:config|between)$/.exec(getUrnName(resource.urn)) ?? [];
    if (id !== undefined && readInput(resource, "stdin"))
      (possibleBundles[id] ??= []).push(readInput(resource, "stdin"));
  }
  return { number: 0, isComplete: interrupted.length === 0, possibleBundles };
}

/** A kind of secret that a record does not mention is at its initial version. */
export function withInitialVersions(versions: Partial<ActiveSecretVersions> = {}): ActiveSecretVersions {
  return { ...mapValues({ ...INITIAL_SECRET_VERSIONS }, (version) => [version]), ...versions } as ActiveSecretVersions;
}
