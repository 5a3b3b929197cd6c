import { formatNetwork, parseNetwork } from "../config/ip";
import type { ExistingBalancer } from "../config/hosts";
import type { AppServers, ExistingMachines, Spec } from "../config/spec";
import type { Haproxy } from "./haproxy";
import type { AppServer, BackendServer, LoadBalancer, Server } from "./servers";
import { basePriority } from "./vrrp";
import { storeOf, variableOf } from "../tiers/store/stores";

/** Load balancers that somebody else built, with the addresses they have; by the slots of their datacenters. */
export function existingBalancers(spec: Spec, machines: ExistingMachines): LoadBalancer[] {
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
      ...ownSubnet(host),
    };
  });
}

/** Seconds that haproxy's file will have where the stack file says none; hand-made ones may be longer, and are to be kept. */
export function unsaidTimeouts({ backends, timers }: Haproxy): { server?: number; tunnel?: number } {
  return {
    ...(backends.some(({ mode, serverTimeout }) => mode === "http" && serverTimeout === undefined) && {
      server: timers.server,
    }),
    ...(backends.some(({ tunnelTimeout }) => tunnelTimeout === undefined) && { tunnel: timers.tunnel }),
  };
}

function ownSubnet({ external: { ipv6 } }: ExistingBalancer): { ipv6Subnet?: string } {
  return ipv6 === undefined ? {} : { ipv6Subnet: formatNetwork(parseNetwork(`${ipv6}/64`)!) };
}

/** Servers behind them that somebody else runs, called after their group. */
export function existingBackends(spec: Spec): BackendServer[] {
  return spec.appServers.flatMap(({ name, serversNamed, port, addresses }) =>
    addresses.map((internal, index) => ({ group: name, hostname: `${serversNamed}-${index + 1}`, internal, port })),
  );
}

/** Hosts that somebody else built and that run an application of ours: who they are for life follows from their names alone. */
export function existingApps(spec: Spec): AppServer[] {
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
      ...applicationOf(spec, group),
      host,
    })),
  );
}

/** What every server of a group runs. */
export function applicationOf({ internal }: Spec, group: AppServers): Omit<AppServer, "role" | "host" | keyof Server> {
  return {
    group: group.name,
    serversNamed: group.serversNamed,
    runtime: group.runtime,
    capacity: group.capacity,
    port: group.port,
    ...(group.keepReleases !== undefined && { keepReleases: group.keepReleases }),
    ...(group.migrate !== undefined && { migrate: group.migrate }),
    ...(group.readsPasswordFile && { readsPasswordFile: true }),
    workers: group.workers,
    uses: group.uses,
    environment: [
      ...group.environment,
      ...group.uses.flatMap((name): [string, string][] => [
        [variableOf(name, "HOST"), internal.vip],
        [variableOf(name, "PORT"), String(storeOf(name).port)],
      ]),
    ],
    hasSecrets: group.secrets.length > 0 || group.uses.some((name) => storeOf(name).passwords),
  };
}
