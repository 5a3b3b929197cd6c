import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import { type CheckerPlan, planChecker } from "../plan/checker.ts";
import type { Plan, PlannedLoadBalancer } from "../../../plan/plan.ts";

export const CHECKER_SERVICE = "ha-cluster-checker.service";

/** Renders the settings and the systemd unit of a load balancer's resident checker, if it has one. */
export function renderCheckerFiles(plan: Plan, node: PlannedLoadBalancer): ConfigFile[] {
  const checker = planChecker(plan, node);
  if (!checker) return [];
  return [
    file("/etc/ha-cluster/checker", renderCheckerSettings(checker)),
    file(`/etc/systemd/system/${CHECKER_SERVICE}`, CHECKER_UNIT),
  ];
}

function renderCheckerSettings({ backends, ports, servers, vip, mustForward }: CheckerPlan): string {
  return [
    ...backends.map(({ name, lagSeconds }) => `backend ${name} ${lagSeconds}\n`),
    ...ports.map(({ network, port }) => `port ${network} ${port}\n`),
    ...servers.map((address) => `server ${address}\n`),
    ...(vip === undefined ? [] : [`vip ${vip}\n`]),
    mustForward ? "forwarding\n" : "",
  ].join("");
}

/** A checker that has died or hangs must leave no verdict behind, so systemd removes its files and starts it again. */
const CHECKER_UNIT = `[Unit]
Description=Tells keepalived when another load balancer can serve better
After=network.target haproxy.service
StartLimitIntervalSec=0

[Service]
ExecStart=${SERVER_SCRIPTS_DIR}/checker.pl
ExecStopPost=/bin/rm -f /run/ha-cluster/degraded /run/ha-cluster/withdrawn /run/ha-cluster/checks
Restart=always
RestartSec=1
WatchdogSec=15
WatchdogSignal=SIGKILL
CapabilityBoundingSet=CAP_NET_RAW
${renderSystemdSandbox({ RestrictAddressFamilies: "AF_INET AF_INET6 AF_PACKET AF_UNIX" })}
[Install]
WantedBy=multi-user.target
`;
