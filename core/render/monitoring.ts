import { Document, isCollection, isScalar, visit } from "yaml";
import { type ConfigFile, file } from "../base/file";
import { formatEndpoint } from "../config/ip";
import { listServers, type Plan, type PlannedLoadBalancer, type PlannedServer } from "../plan/plan";
import { PROXY_RUNTIME_FOLDER } from "../tiers/app/proxy/proxySettings";
import { EMAIL_TEMPLATE_FILE } from "../tiers/monitoring/alertmanager";
import {
  HEARTBEAT_ALERT,
  MONITORING_DIR,
  MONITORING_PORTS,
  PROMETHEUS_CONFIG_FILE,
} from "../tiers/monitoring/monitoring";
import { buildRuleGroup } from "../tiers/monitoring/rules";
import { buildInternalScrapeConfigs, PROBE_MODULE } from "../tiers/monitoring/scrapeConfigs";
import { BLACKBOX_CONFIG_FILE, renderAlertingUnits, renderExporterUnits } from "../tiers/monitoring/units";

const RULES_FILE = `${MONITORING_DIR}/rules.yml`;

export function renderMonitoringFiles(plan: Plan, node: PlannedServer): ConfigFile[] {
  if (!plan.monitoring) return [];
  const appSettings =
    node.role === "app-server" ? `GROUP=${node.group}\nPROXY_SOCKET=${PROXY_RUNTIME_FOLDER}/admin.sock\n` : "";
  return [
    file(`${MONITORING_DIR}/settings`, `ROLE=${node.role}\n${appSettings}`),
    // Pending security updates are read from apt's lists.
    file("/etc/apt/apt.conf.d/52ha-cluster-monitoring", 'APT::Periodic::Update-Package-Lists "1";\n'),
    ...renderExporterUnits(node.internal),
    ...(node.role === "load-balancer" && plan.monitoring.hasAlerts ? renderAlertingFiles(plan, node) : []),
  ];
}

function renderAlertingFiles(plan: Plan, node: PlannedLoadBalancer): ConfigFile[] {
  const { customer } = plan;
  const servers = listServers(plan);
  const balancers = plan.loadBalancers.map((each) => ({ ...each, endpoint: formatEndpoint(each.haproxy.metrics) }));
  const addresses = balancers.map(({ internal }) => internal).sort();
  const binds = node.haproxy.frontends.flatMap((frontend) => frontend.binds);
  const vips = plan.vips
    .flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6])
    .flatMap((vip) => binds.find(({ address }) => address === vip) ?? [])
    .map((bind) => ({ address: bind.address, endpoint: formatEndpoint(bind) }));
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
    scrape_configs: buildInternalScrapeConfigs({ customer, servers, balancers, vips }),
  };
  const group = buildRuleGroup();
  // It depends on a stored sample, so it also stops when Prometheus can't scrape or write.
  const heartbeat = { alert: HEARTBEAT_ALERT, expr: "max by (customer) (up) == 1" };
  return [
    file(PROMETHEUS_CONFIG_FILE, renderPrometheusYaml(config)),
    file(RULES_FILE, renderPrometheusYaml({ groups: [{ ...group, rules: [...group.rules, heartbeat] }] })),
    file(BLACKBOX_CONFIG_FILE, renderPrometheusYaml({ modules: { [PROBE_MODULE]: { prober: "tcp", timeout: "3s" } } })),
    EMAIL_TEMPLATE_FILE,
    ...renderAlertingUnits(
      node.internal,
      addresses.filter((each) => each !== node.internal),
      servers.length,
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
