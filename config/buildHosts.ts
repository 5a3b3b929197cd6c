import type { StackFile } from "./shape/schema";
import { canonicalIp } from "./ip";
import { sortedEntries } from "./shape/draft";
import type { Machines } from "./spec";
import type { ExistingHost, Login, Release } from "./hosts";

type FileBalancer = NonNullable<StackFile["machines"]["loadBalancers"]>[string];

type FileHosts = StackFile["appServers"][string]["hosts"];

export function buildMachines(machines: StackFile["machines"]): Machines {
  const { source, configureIpv6, acceptLostRules, loadBalancers } = machines;
  if (source !== "existing") return { source: "openstack" };
  const hosts = sortedEntries(loadBalancers).map(([datacenter, balancer]) => {
    const { ipv4, ipv6 } = balancer.external;
    const external = { ipv4: canonicalIp(ipv4), ...(ipv6 !== undefined && { ipv6: canonicalIp(ipv6) }) };
    return { ...buildHost({ ...balancer, datacenter }, external.ipv4), external };
  });
  return { source, configureIpv6, acceptLostRules, hosts };
}

export function buildApplicationHosts(hosts: FileHosts): ExistingHost[] {
  return sortedEntries(hosts).map(([hostname, host]) => buildHost({ ...host, hostname }, canonicalIp(host.internal)));
}

/** @param reached the address that SSH reaches it at unless it has one for that */
function buildHost(host: Omit<FileBalancer, "external"> & { datacenter: string }, reached: string): ExistingHost {
  const login = ({ user, port, hostKey }: Omit<Login, "host">) => ({ user, port, hostKey: hostKey.trim() });
  return {
    datacenter: host.datacenter,
    hostname: host.hostname,
    release: host.release as Release,
    internal: canonicalIp(host.internal),
    login: { host: host.address ?? reached, ...login(host) },
    ...(host.jump && { jump: { host: host.jump.host, ...login(host.jump) } }),
  };
}
