import type { DeployedAddressUsage } from "../plan/lint/tenants";
import type { Deployed } from "./deployed";
import { fileInBundle } from "./files";

/** The VIPs and external addresses in the last configuration pushed to the load balancers, including existing hosts. */
export function addressesInUse({ bundles }: Pick<Deployed, "bundles">): DeployedAddressUsage {
  const pushed = Object.values(bundles);
  return {
    isDeployed: pushed.length > 0,
    addresses: new Set([
      ...pushed.flatMap(parseVipsFromConfigFiles),
      ...pushed.flatMap((text) =>
        captureAll(fileInBundle(text, "/etc/ha-cluster/networks"), /^external-ipv[46] (\S+) /gm),
      ),
    ]),
  };
}

/** Lists all VIPs in a load balancer's configuration files, including the internal VIP. */
export function parseVipsFromConfigFiles(text: string): string[] {
  return captureAll(fileInBundle(text, "/etc/ha-cluster/vips"), /^\S+ (\S+)\/\d+$/gm);
}

function captureAll(file: string, line: RegExp): string[] {
  return [...file.matchAll(line)].map(([, address]) => address!);
}
