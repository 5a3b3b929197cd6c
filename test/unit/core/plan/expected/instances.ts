import type { Problem } from "../../../../../core/config/problems.ts";
import type { Spec } from "../../../../../core/config/spec.ts";
import { internalPlanError } from "../../../../../core/plan/lint/report.ts";
import type { PlannedLoadBalancer } from "../../../../../core/plan/plan.ts";
import type { LoadBalancer } from "../../../../../core/plan/servers.ts";
import type { VrrpInstance } from "../../../../../core/tiers/balancer/plan/vrrp.ts";

const FILE = "core/tiers/balancer/plan/vrrp.ts";
const PATH = "(keepalived)";

/** The source address of the load balancer's VRRP adverts for this instance. */
function ownAddress(node: LoadBalancer, name: VrrpInstance["name"]): string | undefined {
  switch (name) {
    case "EXTERN":
      return node.external.ipv4;
    case "EXTERN6":
      return node.external.ipv6;
    case "INTERN":
      return node.internal;
    default:
      return name satisfies never;
  }
}

export function* checkInstances(spec: Spec, node: PlannedLoadBalancer, balancers: LoadBalancer[]): Iterable<Problem> {
  for (const instance of node.syncGroup.instances) {
    const { name, sourceIp, transport, peers, interface: device } = instance;
    const own = ownAddress(node, name);
    if (sourceIp !== own) {
      yield internalPlanError(
        PATH,
        `${name} sends from ${sourceIp}, but the server's own address is ${own ?? "none"}`,
        FILE,
      );
    }
    // keepalived drops adverts from an address that is not in unicast_peer, and both sides then become master.
    const others = balancers.filter((each) => each.id !== node.id).map((each) => ownAddress(each, name));
    const expectedTransport = name === "EXTERN6" ? "unicast" : spec.vrrp.transport;
    if (transport !== expectedTransport)
      yield internalPlanError(PATH, `${name} sends by ${transport}, and not by ${expectedTransport}`, FILE);
    const missing = new Set(others);
    const unexpectedPeers = peers.filter((peer) => !missing.delete(peer));
    if (missing.size > 0) {
      yield internalPlanError(PATH, `${name} lacks the unicast peers ${[...missing].join(", ")}`, FILE);
    }
    if (unexpectedPeers.length > 0) {
      yield internalPlanError(
        PATH,
        `${name} has unicast peers that are not other load balancers: ${unexpectedPeers.join(", ")}`,
        FILE,
      );
    }
    const expectedInterface = name === "INTERN" ? node.internalInterface : node.externalInterface;
    if (device !== expectedInterface) {
      yield internalPlanError(
        PATH,
        `${name} runs on the interface ${device}, but its network is on ${expectedInterface}`,
        FILE,
      );
    }
  }
}
