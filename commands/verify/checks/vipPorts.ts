import { formatEndpoint } from "../../../core/config/ip.ts";
import type { Finding } from "../finding.ts";
import type { VipPortProbe } from "../gather/vipPorts.ts";

/**
 * The operator's firewall may close a port on purpose. An unreachable port is therefore drift only if it works over
 * IPv4 but not over IPv6, or if no port works at all.
 */
export function checkVipPorts(probes: readonly VipPortProbe[]): Finding[] {
  const isAnyServing = probes.some(({ result }) => result === "open" || result === "internal");
  const openOnIpv4 = probes.filter(({ address, result }) => !address.includes(":") && result === "open");
  return probes.flatMap(({ address, port, result }) => {
    const report = (severity: Finding["severity"], found: string, hint: string): Finding[] => [
      {
        check: "outside",
        where: formatEndpoint({ address, port }),
        what: "connection",
        severity,
        expected: "accepted",
        found,
        hint,
      },
    ];
    if (result === "open") return [];
    if (result === "no-ipv6")
      return report(
        "warning",
        "not checked, because this machine has no IPv6",
        "run ha-cluster verify on a machine with IPv6",
      );
    if (address.includes(":") && openOnIpv4.some((each) => each.port === port))
      return report(
        "drift",
        "fails over IPv6, but the port works over IPv4",
        "check the IPv6 firewall, external.ipv6.gateway, and that your provider allows the VIP",
      );
    if (result === "internal") return [];
    return report(
      isAnyServing ? "warning" : "drift",
      "fails from this machine and from a load balancer",
      "check HAProxy and the firewall, unless the port is closed on purpose",
    );
  });
}
