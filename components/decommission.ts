import type * as pulumi from "@pulumi/pulumi";
import type { Change } from "../core/diff/change.ts";
import type { ClusterContext } from "./context.ts";
import { updateSshAccess } from "./login.ts";
import type { SshConnection } from "./machines/machine.ts";
import { drainServer } from "./oneTimeCommands.ts";
import type { PlannedServer } from "../core/plan/plan.ts";
import { datacenterOf } from "../core/diff/checks/departures.ts";
import { getStoreNameOfServer } from "../core/tiers/store/stores.ts";
import type { DeployedServer } from "../core/state/deployed.ts";

/**
 * Declares the steps that run before a server is stopped: updating its SSH access, and draining it. A drain command
 * from an earlier run stays declared, but does not run again.
 */
export function prepareServerForStop(
  { id, role }: PlannedServer,
  ssh: SshConnection,
  context: ClusterContext,
  opts: { parent: pulumi.Resource },
  dependencies: pulumi.Resource[],
): pulumi.Resource[] {
  const { decommissions, kept } = context.change;
  const loginSteps = updateSshAccess(id, ssh, context, opts, dependencies);
  const step = decommissions[id];
  if (step) return [drainServer(id, { role, ssh, ...step }, opts, [...dependencies, ...loginSteps])];
  // `pulumi up --refresh` may also stop an unchanged server, so keep the rollout order: servers must not stop together.
  return kept.some(({ planned }) => planned.id === id) ? [...dependencies, ...loginSteps] : loginSteps;
}

/** Builds the SSH connection to a deployed server, with the credentials that it has before this run. */
export type ConnectToDeployedServer = (
  current: DeployedServer,
  route: Pick<SshConnection, "host" | "jump">,
) => SshConnection;

/**
 * Takes departing load balancers, databases and store servers out of service before the other servers drop them from
 * their configuration. Pulumi deletes them only after it has updated all others, and a load balancer that receives no
 * VRRP advertisements takes the VIPs. A server that the operator declared permanently lost is deleted without draining:
 * by then the other databases have passed their health checks without it.
 */
export function decommissionDepartingServers(
  { leaving: all, unreachable, decommissions, kept }: Change,
  connect: ConnectToDeployedServer,
  opts: { parent: pulumi.Resource },
): pulumi.Resource[] {
  const isReachableBalancer = (server: DeployedServer): boolean =>
    server.role === "load-balancer" && server.pushed && server.sshAddress !== undefined;
  const leaving = all.filter(({ id }) => !unreachable.includes(id));
  const balancers = leaving.filter(isReachableBalancer);
  // Drain a data store server only if another server of the same store remains to take over its work.
  const hasPeers = (server: DeployedServer): boolean =>
    server.role === "store" &&
    kept.some(({ planned }) => planned.role === "store" && planned.store === getStoreNameOfServer(server));
  const internalServers = leaving.filter(
    (server) => server.pushed && (server.role === "database" || server.role === "witness" || hasPeers(server)),
  );
  const others = kept.map(({ current }) => current).filter(isReachableBalancer);
  const connections = new Map(
    [...balancers, ...others].map((server) => [server.id, connect(server, { host: server.sshAddress! })]),
  );
  const steps: pulumi.Resource[] = [];
  const decommission = ({ id, role }: DeployedServer, route: SshConnection): void => {
    steps.push(drainServer(id, { role, ssh: route, ...decommissions[id]! }, opts, steps.slice(-1)));
  };
  for (const server of internalServers) {
    const jump = connections.get(`lb-${datacenterOf(server.id)}`) ?? [...connections.values()][0];
    if (jump) decommission(server, connect(server, { host: server.addresses.internal![0]!, jump }));
  }
  for (const server of balancers) decommission(server, connections.get(server.id)!);
  return steps;
}
