import { holdsVip, SHOW_ADDRESSES_COMMAND } from "../../clients/ssh/balancers/vipHolders.ts";
import { SHOW_BACKENDS_COMMAND } from "../../clients/ssh/balancers/haproxyStats.ts";
import { ELECTED_WRITER_BACKEND } from "../../core/tiers/database/engines.ts";
import type { Fleet } from "../../clients/ssh/fleet.ts";
import type { DrillVip } from "./record.ts";
import type { Role } from "../../core/plan/servers.ts";

/** The health of a cluster, as reported by its load balancers. */
export interface ClusterHealth {
  /** The load balancer that holds all VIPs. Undefined unless there is exactly one. */
  active?: string;
  /** One message per problem. Empty if the cluster is healthy. */
  problems: string[];
}

/**
 * Shell code that prints a load balancer's VRRP state, VIPs and failed HAProxy backend servers. A backend that routes
 * to an elected primary needs only one server up. In all other backends, every server must be up.
 */
const BALANCER_HEALTH_SCRIPT = `for file in /run/ha-cluster/group-*; do [ -e "$file" ] && echo "state $(cat "$file")"; done
${SHOW_ADDRESSES_COMMAND} | grep -xF -f /etc/ha-cluster/vips
/opt/ha-cluster/check-haproxy.sh && echo haproxy
[ ! -e /run/ha-cluster/maintenance ] || echo maintenance
[ ! -e /run/systemd/system/ha-cluster-fault.service ] || echo fault
${SHOW_BACKENDS_COMMAND} |
    awk '($2 == "BACKEND") == ($1 ~ /[.]writer$/) && $3 == "DOWN" { print "down " $1 "/" $2 }
        $1 == "${ELECTED_WRITER_BACKEND}" { print "elected" }'
true`;

export async function checkClusterHealth(fleet: Fleet, vips: readonly DrillVip[]): Promise<ClusterHealth> {
  const names = fleet.listServers("load-balancer");
  const results = await Promise.all(names.map((name) => fleet.run(name, BALANCER_HEALTH_SCRIPT, { seconds: 15 })));
  const outputs = results.map(({ code, stdout }) => (code === 0 ? stdout.trim().split("\n") : undefined));
  const problems = names.flatMap((name, index) =>
    outputs[index]
      ? listBalancerProblems(name, outputs[index])
      : [`${name} can't be reached: ${results[index]!.stderr.trim()}`],
  );
  const holders = vips.map(({ address }) => names.filter((_, index) => holdsVip(outputs[index] ?? [], address)));
  for (const [index, { address }] of vips.entries()) {
    const owners = holders[index]!;
    if (owners.length !== 1)
      problems.push(`${address} is on ${owners.length === 0 ? "no load balancer" : owners.join(" and ")}`);
  }
  const firstOwner = holders[0]?.[0];
  const hasSingleOwner = holders.every((owners) => owners.length === 1 && owners[0] === firstOwner);
  if (!hasSingleOwner && holders.every((owners) => owners.length === 1))
    problems.push("the VIPs are on different load balancers");
  const masters = names.filter((_, index) => outputs[index]?.includes("state MASTER"));
  if (hasSingleOwner && masters.join() !== firstOwner)
    problems.push(
      `${firstOwner ?? "no load balancer"} holds the VIPs, but the VRRP MASTER is ${masters.join(" and ") || "missing"}`,
    );
  for (const role of ["store", "witness", "storage"] as const)
    problems.push(...(await checkClusterMembers(fleet, role)));
  if (outputs.some((lines) => lines?.includes("elected")))
    problems.push(...(await checkClusterMembers(fleet, "database")));
  return { ...(hasSingleOwner && firstOwner !== undefined ? { active: firstOwner } : {}), problems };
}

/**
 * Runs the health check of every server with this role over SSH, and returns the problems.
 * HAProxy's statistics do not show a broken replica, so a drill that relied on them could stop the only healthy server.
 */
async function checkClusterMembers(fleet: Fleet, role: Role): Promise<string[]> {
  const problems = fleet.listServers(role).map(async (name) => {
    const { code, stderr } = await fleet.run(name, `/opt/ha-cluster/patch.sh ${role} serves`, { seconds: 120 });
    return code === 0 ? [] : [`${name} is not a healthy cluster member: ${stderr.trim()}`];
  });
  return (await Promise.all(problems)).flat();
}

function listBalancerProblems(name: string, lines: readonly string[]): string[] {
  const state = lines.find((line) => line.startsWith("state "))?.slice(6);
  return [
    ...(state === "MASTER" || state === "BACKUP" ? [] : [`keepalived on ${name} is in state ${state ?? "unknown"}`]),
    ...(lines.includes("haproxy") ? [] : [`HAProxy on ${name} is not responding`]),
    ...(lines.includes("maintenance") ? [`${name} is marked for maintenance (/run/ha-cluster/maintenance)`] : []),
    ...(lines.includes("fault")
      ? [`an earlier fault is still active on ${name}. To revert it, run there: systemctl stop ha-cluster-fault`]
      : []),
    ...lines.filter((line) => line.startsWith("down ")).map((line) => `${name} reports ${line.slice(5)} as down`),
  ];
}
