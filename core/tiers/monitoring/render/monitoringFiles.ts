import { Document, isCollection, isScalar, visit } from "yaml";
import { type ConfigFile, file } from "../../../base/file.ts";
import { formatEndpoint } from "../../../config/ip.ts";
import type { FloatingIps } from "../../../config/spec.ts";
import { planServiceProbes } from "../../balancer/plan/serviceProbes.ts";
import { listServers, type Plan, type PlannedLoadBalancer, type PlannedServer } from "../../../plan/plan.ts";
import { PROXY_RUNTIME_FOLDER } from "../../app/proxy/proxySettings.ts";
import { MESSAGE_TEMPLATE_FILE } from "../alertmanager.ts";
import { MONITORING_DIR, MONITORING_PORTS, PROMETHEUS_CONFIG_FILE } from "../monitoring.ts";
import { buildRuleGroups } from "../rules.ts";
import {
  buildInternalScrapeConfigs,
  buildProbeTargetGroups,
  type MonitoredCluster,
  PROBE_MODULES,
} from "../scrapeConfigs.ts";
import { BLACKBOX_CONFIG_FILE, renderAlertingUnits, renderExporterUnits } from "../units.ts";

const RULES_FILE = `${MONITORING_DIR}/rules.yml`;

export function renderMonitoringFiles(plan: Plan, node: PlannedServer): ConfigFile[] {
  if (!plan.monitoring) return [];
  const appSettings =
    node.role === "app-server" ? `GROUP=${node.group}\nPROXY_SOCKET=${PROXY_RUNTIME_FOLDER}/admin.sock\n` : "";
  return [
    file(`${MONITORING_DIR}/settings`, `ROLE=${node.role}\n${appSettings}`),
    // Pending security updates are read from apt's lists.
    file("/etc/apt/apt.conf.d/52ha-cluster-monitoring", 'APT::Periodic::Update-Package-Lists "1";\n'),
    ...renderExporterUnits(node),
    ...(node.role === "load-balancer" && plan.monitoring.receivers ? renderAlertingFiles(plan, node) : []),
  ];
}

/** Renders the targets with which a load balancer probes the floating IPs of the VIPs. */
export function renderFloatingIpTargets(plan: Plan, node: PlannedLoadBalancer, floatingIps: FloatingIps): string {
  const vips = planServiceProbes(plan, node.haproxy).flatMap(({ address: fixedIp, port, requests }) => {
    const address = floatingIps[fixedIp];
    return address ? [{ address, endpoint: formatEndpoint({ address, port }), isFloating: true, requests }] : [];
  });
  return `${JSON.stringify(buildProbeTargetGroups({ ...describeMonitoredCluster(plan, node), vips }, node))}\n`;
}

function describeMonitoredCluster(plan: Plan, node: PlannedLoadBalancer): MonitoredCluster {
  return {
    customer: plan.customer,
    servers: listServers(plan),
    balancers: plan.loadBalancers.map((each) => ({ ...each, endpoint: formatEndpoint(each.haproxy.metrics) })),
    vips: planServiceProbes(plan, node.haproxy).map((probe) => ({ ...probe, endpoint: formatEndpoint(probe) })),
  };
}

function renderAlertingFiles(plan: Plan, node: PlannedLoadBalancer): ConfigFile[] {
  const cluster = describeMonitoredCluster(plan, node);
  const addresses = cluster.balancers.map(({ internal }) => internal).sort();
  const config = {
    rule_files: [RULES_FILE],
    alerting: {
      alertmanagers: [
        {
          timeout: "3s",
          static_configs: [{ targets: addresses.map((each) => `${each}:${MONITORING_PORTS.alertmanager}`) }],
        },
      ],
    },
    scrape_configs: buildInternalScrapeConfigs(cluster, node, plan.external.routed !== undefined),
  };
  return [
    file(PROMETHEUS_CONFIG_FILE, renderPrometheusYaml(config)),
    file(RULES_FILE, renderPrometheusYaml({ groups: buildRuleGroups(plan.monitoring?.receivers) })),
    file(BLACKBOX_CONFIG_FILE, renderPrometheusYaml({ modules: PROBE_MODULES })),
    MESSAGE_TEMPLATE_FILE,
    ...renderAlertingUnits(
      node.internal,
      addresses.filter((each) => each !== node.internal),
      cluster.servers.length,
    ),
  ];
}

/** Renders YAML with each set of targets or labels on one line. Values are quoted, because Prometheus reads YAML 1.1. */
export function renderPrometheusYaml(value: object): string {
  const document = new Document(value, { aliasDuplicateObjects: false });
  visit(document, {
    Pair(_, { key, value: child }) {
      if (isScalar(key) && isCollection(child)) child.flow = key.value === "targets" || key.value === "labels";
    },
  });
  return document.toString({ lineWidth: 0, defaultKeyType: "PLAIN", defaultStringType: "QUOTE_SINGLE" });
}
