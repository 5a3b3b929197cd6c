import type * as pulumi from "@pulumi/pulumi";
import { SERVER_SCRIPTS_DIR } from "../core/base/file.ts";
import type { AppServer } from "./appServer.ts";
import { declareRemoteCommand, sudoPrefix } from "./remote.ts";

/**
 * Tests the ports that the elections of jobs and singleton workers need, on each existing host. Nothing listens on them
 * until the hosts and the load balancers are deployed.
 */
export function checkElectionPorts(apps: readonly AppServer[], dependsOn: pulumi.Resource[]): pulumi.Resource[] {
  return apps.flatMap((parent) => {
    const { node, machine } = parent;
    const hasElections = Object.keys(node.jobs ?? {}).length > 0 || node.singletonWorkers !== undefined;
    if (!node.host || !hasElections || node.neighbours.length === 0) return [];
    const script = `${sudoPrefix(machine.ssh)}${SERVER_SCRIPTS_DIR}/check-election-ports.sh ${node.neighbours.join(" ")}`;
    return declareRemoteCommand(`${node.id}-election-ports`, { script }, machine, { parent, dependsOn });
  });
}
