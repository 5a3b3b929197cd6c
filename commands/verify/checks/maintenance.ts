import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import { formatIsoSecond, formatUtcMinute } from "../../../core/base/format.ts";
import { filesOf } from "../../../core/state/ServerFiles.ts";
import { listSwitchableServices } from "../../../core/tiers/balancer/maintenance.ts";
import type { Finding } from "../finding.ts";
import type { InspectedServer } from "./vrrp.ts";

/** A service that shows its maintenance page. `since` and `who` are absent if the stack file causes that. */
export interface ServiceMaintenance {
  service: string;
  since?: string;
  who?: string;
}

/** If the load balancers disagree, the newest record counts, as it will on all of them a moment later. */
export function listServicesInMaintenance(
  machines: readonly DeployedMachine[],
  inspections: readonly InspectedServer[],
): ServiceMaintenance[] {
  const records = inspections.flatMap(({ facts }) => facts.maintenance ?? []).sort((a, b) => b.at - a.at);
  const services = machines
    .filter(({ role }) => role === "load-balancer")
    .flatMap((machine) => listSwitchableServices(filesOf(machine).haproxy));
  return [...Map.groupBy(services, ({ name }) => name)].flatMap(([service, found]) => {
    if (found.some(({ isFixed }) => isFixed)) return { service };
    const record = records.find((each) => each.service === service);
    return record?.isOn ? { service, since: formatIsoSecond(record.at * 1000), who: record.who } : [];
  });
}

export function describeMaintenance({ since, who }: ServiceMaintenance): string {
  return since === undefined ? "set in the stack file" : `switched on by ${who!} at ${formatUtcMinute(since)}`;
}

export function checkMaintenance(services: readonly ServiceMaintenance[]): Finding[] {
  return services.map((each) => ({
    check: "outside",
    where: each.service,
    what: "maintenance",
    severity: "warning",
    expected: "off",
    found: describeMaintenance(each),
    hint:
      each.since === undefined
        ? `remove services.${each.service}.maintenance, then pulumi up`
        : `ha-cluster maintenance off ${each.service}`,
  }));
}
