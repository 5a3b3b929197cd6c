import { readStackConfig } from "../../clients/pulumi/stackConfig.ts";
import { readClusterOutputs } from "../../clients/ssh/fleet.ts";
import type { ClusterSummary } from "../../core/plan/describe.ts";
import { renderPrometheusYaml } from "../../core/tiers/monitoring/render/monitoringFiles.ts";
import { MONITORING_PORTS } from "../../core/tiers/monitoring/monitoring.ts";
import { buildRuleGroups } from "../../core/tiers/monitoring/rules.ts";
import { buildExternalScrapeConfigs } from "../../core/tiers/monitoring/scrapeConfigs.ts";
import { describeScrapeTargets } from "./describeScrapeTargets.ts";
import { addStackOptions, openSelectedStack, type StackSelection } from "../shared/options.ts";
import { notDeployedMessage } from "../runCommand.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { deployedLayout } from "../../core/diff/deployedLayout.ts";
import { isOwnedMachine } from "../../core/state/inventory.ts";

interface PrometheusOptions extends StackSelection {
  rules?: boolean;
  blackbox: string;
}

export const subcommand: Subcommand<PrometheusOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        "Print the `scrape_configs` with which your own Prometheus monitors this cluster. Its address must be in `monitoring.from`.",
      )
      .option("--rules", "print the alert rules instead, which are the same for all clusters")
      .option(
        "--blackbox <host:port>",
        "your blackbox exporter, which probes the VIPs",
        `127.0.0.1:${MONITORING_PORTS.blackbox}`,
      ),
  exitCodes: {
    0: "the configuration was printed",
    1: "the stack could not be read, or exposes no metrics",
    2: "invalid usage",
  },
  errorExitCode: 1,
  run: async (options) => {
    const config = options.rules ? { groups: buildRuleGroups() } : { scrape_configs: await readScrapeConfigs(options) };
    process.stdout.write(renderPrometheusYaml(config));
    return 0;
  },
};

async function readScrapeConfigs(options: PrometheusOptions): Promise<object[]> {
  if (!/^[^\s/]+:\d+$/.test(options.blackbox))
    throw new UsageError("--blackbox needs a host and a port, such as blackbox:9115");
  const stack = await openSelectedStack(options);
  const [outputs, deployed] = await Promise.all([readClusterOutputs(stack), stack.deployed()]);
  if (!deployed.urls) throw new Error(notDeployedMessage(stack.options.name));
  const customer =
    ((await readStackConfig(stack, deployed)).customer as string | undefined) ??
    deployedLayout(deployed).customer ??
    stack.options.name;
  const cluster = describeScrapeTargets(customer, outputs as ClusterSummary, deployed);
  if (cluster.servers.length === 0 && deployed.machines.some(isOwnedMachine))
    console.error(
      "This covers only HAProxy and the VIPs. To scrape the servers too, set `monitoring.exposeServers: true`.",
    );
  return buildExternalScrapeConfigs(cluster, options.blackbox);
}
