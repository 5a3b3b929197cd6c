import { compileUrnPatterns } from "../base/urnPatterns.ts";
import type { Server } from "../plan/servers.ts";
import type { Deployed, ServerResource } from "../state/deployed.ts";

/** Whether the operator has told Pulumi to replace the resource, with `pulumi up --replace` or `pulumi state taint`. */
export function isReplacementRequested({ urn, isTainted }: ServerResource, targets: readonly string[]): boolean {
  return isTainted || compileUrnPatterns(targets)(urn);
}

/**
 * Lists the resources that must survive this run. A server that was never configured holds no data, so Pulumi may
 * recreate it, but not its data volume.
 *
 * @param recreated IDs of the servers that the diff recreates
 * @param replaced those of them that `mayReplace` recreates. They get a new volume if its zone or type has changed.
 */
export function listIrreplaceableResources(
  { serverResources, servers }: Pick<Deployed, "serverResources" | "servers">,
  recreated: readonly string[],
  replaced: readonly Server[],
  targets: readonly string[],
): ServerResource[] {
  return serverResources.filter((resource) => {
    const { kind, server, zone, volumeType } = resource;
    if (isReplacementRequested(resource, targets)) return false;
    if (kind === "volume") {
      const wanted = replaced.find(({ id }) => id === server)?.volume;
      return !wanted || (wanted.zone === zone && (wanted.type ?? volumeType) === volumeType);
    }
    const mayHoldData = servers.some(({ id, pushed, adopted }) => id === server && (pushed || adopted));
    return mayHoldData && (kind === "port" || !recreated.includes(server));
  });
}
