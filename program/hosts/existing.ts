import type { ExistingMachines, Secrets, Spec } from "../../core/config/spec.ts";
import { defaultTimeoutsInUse } from "../../core/hosts/plan/existing.ts";
import { requireExistingHost, type Plan, listServers, type PlannedServer } from "../../core/plan/plan.ts";
import type { HostRequirements } from "./expected.ts";
import { listAppHostPorts } from "../../core/tiers/app/render/adoption.ts";
import { getAppRuntime } from "../../core/tiers/app/runtimes.ts";
import { buildSshAccess, type SshAccess } from "../../clients/pulumi/sshAccess.ts";
import type { RecordedSshConnection } from "../../core/state/inventory.ts";

/**
 * Derives the requirements for existing hosts (addresses, free ports, OS release) from the configuration and the
 * plan.
 */
export function getHostRequirements(spec: Spec, machines: ExistingMachines, plan: Plan): HostRequirements {
  const addresses = (family: "ipv4" | "ipv6"): string[] =>
    spec.vips.map((vip) => vip[family]).filter((address) => address !== undefined);
  const vips = { ipv4: addresses("ipv4"), ipv6: addresses("ipv6"), internal: spec.internal.vip };
  const { ipv4, ipv6, internal } = spec.vrrp.routerIds;
  const requirements: HostRequirements = {
    hosts: machines.hosts.map((host) => ({
      name: host.hostname,
      external: host.external,
      internal: host.internal,
      interfaces: spec.interfaces,
      release: host.release,
    })),
    applications: plan.appServers.map((node) => ({
      name: node.hostname,
      internal: node.internal,
      ports: listAppHostPorts(node),
      release: node.host!.release,
      folder: getAppRuntime(node).cacheDirectory,
    })),
    vips,
    routerIds: [ipv4, ...(vips.ipv6.length > 0 ? [ipv6] : []), internal],
    binds: plan.loadBalancers[0]?.haproxy.frontends.flatMap((frontend) => frontend.binds) ?? [],
    timeouts: defaultTimeoutsInUse(plan.loadBalancers[0]!.haproxy),
    backends: spec.appServers.flatMap(({ addresses: servers, port }) => servers.map((address) => ({ address, port }))),
  };
  const { ownConfig } = plan.loadBalancers[0]!;
  if (!ownConfig) return requirements;
  const interfacesOf = (name: string) => ({
    external: plan.loadBalancers.find(({ hostname }) => hostname === name)!.externalInterface,
    internal: spec.interfaces.external,
  });
  return {
    ...requirements,
    usesOwnConfig: true,
    hosts: requirements.hosts.map((host) => ({ ...host, interfaces: interfacesOf(host.name) })),
    routerIds: ownConfig.routerIds,
    binds: ownConfig.listeners.filter(({ address }) => vips.ipv6.includes(address)),
  };
}

/** Returns the SSH access to existing hosts, which the stack file gives even before the first deployment. */
export function getPlannedSshAccess(plan: Plan, secrets: Secrets): SshAccess {
  return buildSshAccess(new Map(listServers(plan).map((node) => [node.hostname, getHostConnection(node, secrets)])));
}

export function getHostConnection(
  node: PlannedServer,
  { sshPrivateKey: privateKey = "" }: Secrets,
): RecordedSshConnection {
  const { login, jump } = requireExistingHost(node);
  return { ...login, privateKey, ...(jump && { proxy: { ...jump, privateKey } }) };
}
