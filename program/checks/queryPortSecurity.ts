import type { CloudSession } from "../../clients/openstack/session.ts";
import type { Problem } from "../../core/config/problems.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import type { Plan } from "../../core/plan/plan.ts";

/**
 * Decides whether to enable port security on the cluster's networks, and checks it on the provider's. A new port
 * inherits the setting from its network, and without it Neutron refuses security groups and allowed address pairs.
 */
export async function queryPortSecurity(
  plan: Plan,
  { servers, serversWithoutInstance }: Deployed,
  openSession: () => Promise<CloudSession>,
): Promise<{ enablesPortSecurity: boolean; problems: Problem[] }> {
  const { network, routed } = plan.external;
  // A retry counts too, because the failed run may have left a network without port security.
  const isFirstDeployment = servers.length === 0;
  const withPorts = [...serversWithoutInstance, ...servers.map(({ id }) => id)];
  const addsProviderPort = !routed && plan.loadBalancers.some(({ id }) => !withPorts.includes(id));
  const isRelevant = plan.source === "openstack" && (isFirstDeployment || addsProviderPort);
  // Other checks report a failed login and a missing network.
  const isEnabled = isRelevant ? await readPortSecurity(network, openSession).catch(() => undefined) : undefined;
  const problem = {
    path: "external.network",
    cause: `network ${network} has port security disabled, so Neutron would refuse the load balancers' security groups and allowed address pairs`,
    hint: `ask its owner to enable it (\`openstack network set --enable-port-security\`)${isFirstDeployment ? ", or use `external.routed` (docs/routed-network.md)" : ""}`,
  };
  return {
    enablesPortSecurity: isFirstDeployment && isEnabled !== undefined,
    problems: addsProviderPort && isEnabled === false ? [problem] : [],
  };
}

/** Returns undefined if Neutron lacks the port-security extension. It then rejects requests that have the attribute. */
async function readPortSecurity(name: string, openSession: () => Promise<CloudSession>): Promise<boolean | undefined> {
  const session = await openSession();
  const path = `v2.0/networks?name=${encodeURIComponent(name)}`;
  const { networks } = await session.read<{ networks: { port_security_enabled?: boolean }[] }>("network", path);
  return networks[0]?.port_security_enabled;
}
