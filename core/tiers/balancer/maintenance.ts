import type { HaproxySection } from "./parseHaproxy.ts";

/* The switch of `ha-cluster maintenance`; see server/maintenance.pl. */

/** The ACL that holds the names of the services that are switched on. Its file stays empty. */
export const MAINTENANCE_ACL_PATH = "/etc/haproxy/maintenance.acl";

export const MAINTENANCE_RECORDS_PATH = "/var/lib/ha-cluster/service-maintenance";

/** Starts the rule of the stack file's `maintenance` key, and the switch's rule, which directly follows it. */
export const MAINTENANCE_ACTION = "http-request deny deny_status 503";

/** The last time that an operator switched a service. */
export interface MaintenanceRecord {
  service: string;
  isOn: boolean;
  /** In Unix seconds. */
  at: number;
  who: string;
}

export function parseMaintenanceRecord(line: string): MaintenanceRecord {
  const [service = "", state, at, who = ""] = line.split(" ");
  return { service, isOn: state === "on", at: Number(at), who };
}

/** Lists the services that have a switch. `isFixed` means that the stack file keeps one in maintenance. */
export function listSwitchableServices(sections: readonly HaproxySection[]): { name: string; isFixed: boolean }[] {
  return sections.flatMap(({ kind, name, directives }) => {
    const index = directives.findIndex(({ words }) => words.includes(MAINTENANCE_ACL_PATH));
    if (kind !== "backend" || index === -1) return [];
    return { name, isFixed: directives[index - 1]!.text.startsWith(MAINTENANCE_ACTION) };
  });
}
