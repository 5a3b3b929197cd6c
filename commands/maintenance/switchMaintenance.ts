import { type SshClient, summarizeSshErrors } from "../../clients/ssh/sshClient.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import { filesOf } from "../../core/state/ServerFiles.ts";
import { listSwitchableServices } from "../../core/tiers/balancer/maintenance.ts";
import { UsageError } from "../subcommand.ts";

export type MaintenanceState = "on" | "off";

/** Returns the services to switch. Throws unless every load balancer can switch them. */
export function selectServices(
  balancers: readonly { files: readonly { path: string; text: string }[] }[],
  state: MaintenanceState,
  names: readonly string[],
): string[] {
  if (balancers.some((each) => filesOf(each).usesOwnConfig))
    throw new Error(
      "This cluster runs your own haproxy.cfg, which has no maintenance switch. Add a rule to that file.",
    );
  const all = balancers.flatMap((each) => listSwitchableServices(filesOf(each).haproxy));
  const known = [...Map.groupBy(all, ({ name }) => name)]
    .filter(([, found]) => found.length === balancers.length)
    .map(([name]) => name);
  if (known.length === 0)
    throw new Error(
      "No deployed service has a maintenance switch, which needs an HTTP service, and HAProxy 2.2 or newer on every load balancer. If you have just upgraded ha-cluster, run `pulumi up` first.",
    );
  if (names.length === 0 && known.length > 1) throw new UsageError(`name one or more services: ${known.join(", ")}`);
  const services = names.length === 0 ? known : [...new Set(names)];
  for (const name of services) {
    if (!known.includes(name))
      throw new UsageError(`${name} is not a deployed HTTP service. Use one of: ${known.join(", ")}`);
    if (state === "off" && all.some((each) => each.name === name && each.isFixed))
      throw new Error(
        `The stack file keeps ${name} in maintenance, so nothing was switched. Remove services.${name}.maintenance and run: pulumi up`,
      );
  }
  return services;
}

/** Switches all load balancers at once. One that misses the switch gets it from its peers; see checker-switches.pl. */
export async function switchMaintenance(
  fleet: Pick<SshClient, "run">,
  balancers: readonly string[],
  { state, services, who }: { state: MaintenanceState; services: readonly string[]; who: string },
): Promise<{ isDone: boolean; message: string }> {
  const script = [`${SERVER_SCRIPTS_DIR}/maintenance.pl`, state, who, ...services].map(quoteForShell).join(" ");
  const results = await Promise.all(balancers.map(async (name) => ({ name, ...(await fleet.run(name, script)) })));
  const switched = results.filter(({ code }) => code === 0);
  const failed = results.filter(({ code }) => code !== 0);
  const isDone = failed.length === 0 || switched.some(({ stdout }) => stdout.includes("active"));
  const lines = failed.map(({ name, stderr }) => `${name}: ${summarizeSshErrors(stderr)}`);
  if (switched.length === 0) {
    lines.push("No load balancer has confirmed the switch. Fix the errors above, then run this command again.");
  } else {
    lines.push(`${services.join(", ")}: maintenance is ${state} (${switched.map(({ name }) => name).join(", ")}).`);
    if (failed.length > 0) lines.push("The others follow as soon as they can reach one of these.");
    if (!isDone) lines.push("None of these holds the VIPs, so check what visitors see.");
    if (state === "on") lines.push(`To end it, run: ha-cluster maintenance off ${services.join(" ")}`);
  }
  return { isDone, message: lines.join("\n") };
}
