import type { DeployedAddressUsage } from "../plan/checks/tenants.ts";
import type { Deployed } from "../state/deployed.ts";

/** The VIPs and external addresses in the last configuration pushed to the load balancers, including existing hosts. */
export function addressesInUse({ configs }: Pick<Deployed, "configs">): DeployedAddressUsage {
  const pushed = Object.values(configs);
  return {
    isDeployed: pushed.length > 0,
    addresses: new Set(pushed.flatMap((config) => [...config.vipAddresses, ...config.externalAddresses])),
  };
}
