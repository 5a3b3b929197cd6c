import { join } from "node:path";
import { findInternalSubnet, internalGatewayOf, parseNetworkOrThrow } from "../../core/plan/addresses.ts";
import type { CloudPlan } from "../../core/plan/plan.ts";
import type { Server } from "../../core/plan/servers.ts";
import { readScript } from "../../core/push/readNodeFiles.ts";

const SCRIPT_NAME = "first-boot-network.sh";

/**
 * Returns the command that completes a new server's network configuration. Nova's network data lacks the interface
 * names, the other internal subnets and the internal gateway. It also lacks the MTU if a subnet uses DHCP or SLAAC.
 *
 * @param interfaces the server's network interfaces; the internal interface is last
 */
export function firstBootNetworkCommand(
  { internal }: CloudPlan,
  server: Server,
  interfaces: readonly { macAddress: string; name: string; mtu: number }[],
): string[] {
  const withPrefixOf = (cidr: string): string => `${server.internal}/${parseNetworkOrThrow(cidr).prefixLength}`;
  return [
    "sh",
    "-c",
    readScript(join(import.meta.dirname, "../../core/push/on-demand", SCRIPT_NAME)),
    SCRIPT_NAME,
    withPrefixOf(findInternalSubnet(internal, server.internal)),
    withPrefixOf(internal.cidr),
    server.role === "load-balancer" ? "-" : internalGatewayOf({ internal }),
    ...interfaces.flatMap(({ macAddress, name, mtu }) => [macAddress, name, String(mtu)]),
  ];
}
