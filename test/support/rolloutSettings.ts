import { renderConfigTextByServer } from "../../core/diff/files.ts";
import { createPlan, type Plan } from "../../core/plan/plan.ts";
import { SAMPLES } from "./samples.ts";
import { dualStack, specOf } from "./specs.ts";

/** The settings that need a coordinated change on several servers, and the version of the scripts. */
export interface RolloutSettings {
  port: number;
  /** The number of processes per application server. */
  processes: number;
  threads: number;
  databasePort: number;
  readPort?: number;
  internalVip: string;
  routerIds: { ipv4: number; ipv6: number; internal: number };
  primary: "www" | "api";
  /** The provider's external network, which also contains the VIPs. */
  network4: "203.0.113.0" | "203.0.113.128";
  network6: "2001:db8:45" | "2001:db8:46" | "2001:db8:47";
  /** The offset of the load balancers' provider-assigned addresses in those networks. Unset selects the defaults. */
  given?: number;
  /** The ha-cluster release, which determines the server scripts. */
  release: number;
}

export const INITIAL_SETTINGS: RolloutSettings = {
  port: 8080,
  processes: 2,
  threads: 12,
  databasePort: 3306,
  internalVip: "198.51.100.1",
  routerIds: { ipv4: 51, ipv6: 52, internal: 53 },
  primary: "www",
  network4: "203.0.113.128",
  network6: "2001:db8:45",
  release: 1,
};

/** A stand-in for the script installer that every server receives from this release. */
export function scriptInstallerFor({ release }: RolloutSettings): string {
  return `install_script farewell.sh # of release ${release}`;
}

export function planForSettings(setting: RolloutSettings): Plan {
  const { port, processes, threads, databasePort, internalVip, routerIds, primary, network4, network6, given } =
    setting;
  const first = network4.replace(/\d+$/, "");
  const last = Number(network4.slice(first.length));
  const vip = (name: "www" | "api", number: number): object => ({
    ipv4: `${first}${last + 40 + number}`,
    ipv6: `${network6}:67bb::${number}`,
    ...(primary === name && { primary: true }),
  });
  return createPlan(
    specOf(
      dualStack({
        appServers: { app: { port, processes, threads } },
        database: { port: databasePort, ...(setting.readPort !== undefined && { readPort: setting.readPort }) },
        internal: { cidr: "198.51.100.0/24", vip: internalVip },
        vrrp: { routerIds },
        vips: { www: vip("www", 1), api: vip("api", 2) },
        external: {
          ipv4: {
            cidr: `${network4}/26`,
            gateway: `${first}${last + 1}`,
            ...(given !== undefined && {
              loadBalancers: [`${first}${last + given}-${first}${last + given + 1}`, `${first}${last + given + 2}`],
            }),
          },
          ipv6: {
            prefix: `${network6}::/48`,
            gateway: `${network6}::1`,
            ...(given !== undefined && { firstSubnet: `${network6}:${given.toString(16)}::/64` }),
          },
          vipRanges: [`${network4}/26`, `${network6}:67bb::/64`],
        },
      }),
    ),
  );
}

const renderCache = new Map<string, { plan: Plan; texts: Record<string, string> }>();

/** Returns the plan and each server's bundle. The result is cached, so callers must not modify it. */
export function renderForSettings(setting: RolloutSettings): { plan: Plan; texts: Record<string, string> } {
  const key = JSON.stringify(setting);
  if (!renderCache.has(key)) {
    const made = planForSettings(setting);
    renderCache.set(key, { plan: made, texts: renderConfigTextByServer(made, SAMPLES) });
  }
  return renderCache.get(key)!;
}
