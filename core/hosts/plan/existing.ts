import { formatNetwork, parseNetwork } from "../../config/ip.ts";
import type { ExistingBalancer } from "../hosts.ts";
import type { AppServers, ExistingMachines, Spec } from "../../config/spec.ts";
import type { HaproxyPlan } from "../../tiers/balancer/plan/haproxy.ts";
import type { AppServer, BackendServer, LoadBalancer, Server } from "../../plan/servers.ts";
import { planAppProxy } from "../../tiers/app/plan/planAppProxy.ts";
import { planOwnVariables } from "../../tiers/app/plan/variableReferences.ts";
import { basePriority } from "../../tiers/balancer/plan/vrrp.ts";
import { getStoreDefinition, storeEnvironmentVariableName } from "../../tiers/store/stores.ts";
import { pickAppOptions } from "../../tiers/app/options.ts";
import { findDependencyInstaller } from "../../tiers/app/dependencyInstallers.ts";
import { planMailSettings } from "../../tiers/app/smtp.ts";
import { planPageUrls } from "../../tiers/balancer/plan/pages.ts";

/** Plans the load balancers on existing hosts, which keep their own IP addresses. Sorted by datacenter number. */
export function planExistingLoadBalancers(spec: Spec, machines: ExistingMachines): LoadBalancer[] {
  const hosts = new Map(machines.hosts.map((host) => [host.datacenter, host]));
  return spec.datacenters.map(({ name, availabilityZone, slot }) => {
    const host = hosts.get(name)!;
    return {
      id: `lb-${host.datacenter}`,
      hostname: host.hostname,
      role: "load-balancer",
      datacenter: host.datacenter,
      availabilityZone,
      internal: host.internal,
      internalInterface: spec.interfaces.internal,
      externalInterface: spec.interfaces.external,
      external: host.external,
      basePriority: basePriority(slot),
      release: host.release,
      host,
      configureIpv6: machines.configureIpv6,
      ...ipv6SubnetOfHost(host),
    };
  });
}

/**
 * The default timeouts, in seconds, that haproxy.cfg will use because the stack file sets none. A host's hand-written
 * configuration may have longer ones, which ha-cluster must not shorten when it replaces that configuration.
 */
export function defaultTimeoutsInUse({ backends, timers }: HaproxyPlan): { server?: number; tunnel?: number } {
  return {
    ...(backends.some(({ mode, serverTimeout }) => mode === "http" && serverTimeout === undefined) && {
      server: timers.server,
    }),
    ...(backends.some(({ tunnelTimeout }) => tunnelTimeout === undefined) && { tunnel: timers.tunnel }),
  };
}

function ipv6SubnetOfHost({ external: { ipv6 } }: ExistingBalancer): { ipv6Subnet?: string } {
  return ipv6 === undefined ? {} : { ipv6Subnet: formatNetwork(parseNetwork(`${ipv6}/64`)!) };
}

/** Plans the haproxy backend servers that ha-cluster does not manage. Each is named after its `appServers` group. */
export function planUnmanagedBackends(spec: Spec): BackendServer[] {
  return spec.appServers.flatMap(({ name, serversNamed, port, addresses }) =>
    addresses.map((internal, index) => ({ group: name, hostname: `${serversNamed}-${index + 1}`, internal, port })),
  );
}

/**
 * Plans the application servers on existing hosts. A server's id cannot be changed after creation, so it depends
 * only on the group's name prefix and the host name.
 */
export function planExistingAppServers(spec: Spec): AppServer[] {
  const zones = new Map(spec.datacenters.map(({ name, availabilityZone }) => [name, availabilityZone]));
  return spec.appServers.flatMap((group) =>
    group.hosts.map((host) => ({
      id: `${group.serversNamed}-${host.hostname}`,
      hostname: host.hostname,
      role: "app-server" as const,
      datacenter: host.datacenter,
      availabilityZone: zones.get(host.datacenter)!,
      internal: host.internal,
      internalInterface: spec.interfaces.server,
      ...planAppGroupSettings(spec, group),
      host,
    })),
  );
}

/** The application settings that all servers of a group share. */
export function planAppGroupSettings(spec: Spec, group: AppServers): Omit<AppServer, "role" | "host" | keyof Server> {
  const { internal, services } = spec;
  const { maxHeaderSize } = spec.haproxy;
  const variables = planOwnVariables(spec, group);
  return {
    group: group.name,
    serversNamed: group.serversNamed,
    runtime: group.runtime,
    capacity: group.capacity,
    ...planAppProxy(services, group),
    port: group.port,
    ...(maxHeaderSize !== undefined && { maxHeaderSize }),
    ...(group.keepReleases !== undefined && { keepReleases: group.keepReleases }),
    ...(group.migrate !== undefined && { migrate: group.migrate }),
    ...(group.readsPasswordFile && { readsPasswordFile: true }),
    ...pickAppOptions(group),
    ...planMailSettings(group),
    pages: planPageUrls(spec, group.name),
    workers: group.workers,
    ...(group.singletonWorkers && { singletonWorkers: group.singletonWorkers }),
    uses: group.uses,
    ...(group.shared && { shared: group.shared }),
    ...variables,
    environment: [
      ...variables.environment,
      ...(findDependencyInstaller(group)?.environment ?? []),
      ...group.uses.flatMap((name): [string, string][] => [
        [storeEnvironmentVariableName(name, "HOST"), internal.vip],
        [storeEnvironmentVariableName(name, "PORT"), String(getStoreDefinition(name).port)],
      ]),
    ],
    hasSecrets: group.secrets.length > 0 || group.uses.some((name) => getStoreDefinition(name).usesPasswords),
  };
}
