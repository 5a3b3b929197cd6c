import type { ActiveSecretVersions } from "./deployed.ts";
import { readInput } from "./StateIndex.ts";
import {
  type StateResource,
  type ExportedDeployment,
  getUrnName,
  CLUSTER_TYPE,
  PROTECTION_TYPE,
  REMOTE_COMMAND_TYPE,
} from "./resources.ts";
import { withLogin } from "./commandText.ts";

/** The logins and secret versions found on the servers, to be written to the state. */
export interface DetectedSecretVersions {
  /** The working SSH user and key version (see login.ts) by server ID, where the Pulumi state differs. */
  logins: Record<string, string>;
  versions: ActiveSecretVersions;
}

/**
 * Records the servers' secret versions in the Pulumi state as an interrupted rotation. The next `pulumi up` then
 * reconfigures every server, which is needed because other changes since the state was saved are unknown.
 */
export function recordDetectedSecretVersions(
  deployment: ExportedDeployment,
  { logins, versions }: DetectedSecretVersions,
): ExportedDeployment {
  const { resources = [] } = deployment;
  const cluster = resources.find(({ type }) => type === CLUSTER_TYPE);
  const rolloutRecord = {
    number: 0,
    left: {},
    steps: [],
    made: [],
    ...(cluster?.outputs?.["rollout"] as object | undefined),
  };
  const updateResource = (each: StateResource): StateResource => {
    if (each === cluster) return { ...each, outputs: { ...each.outputs, rollout: { ...rolloutRecord, versions } } };
    if (each.type === PROTECTION_TYPE)
      return { ...each, outputs: { ...each.outputs, rollout: rolloutRecord.number - 1 } };
    const login =
      each.type === REMOTE_COMMAND_TYPE ? logins[/^(.+)-scripts$/.exec(getUrnName(each.urn))?.[1] ?? ""] : undefined;
    if (login === undefined) return each;
    const create = withLogin(readInput(each, "create"), login);
    return { ...each, inputs: { ...each.inputs, create } };
  };
  return { ...deployment, resources: resources.map(updateResource) };
}
