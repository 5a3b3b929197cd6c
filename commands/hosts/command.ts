import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Argument } from "commander";
import { exportStackState, type Stack } from "../../clients/pulumi/stack.ts";
import { formatColumns } from "../../core/base/format.ts";
import { ALL_UNICAST_RANGES } from "../../core/plan/plan.ts";
import { listHostInstallations, renderCloudInitFiles } from "../../core/hosts/render/hostInstallation.ts";
import type { ExportedDeployment } from "../../core/state/resources.ts";
import { skipHostRelease } from "../../core/hosts/state/skipHostRelease.ts";
import { collectFingerprints, recordHostKeys, scanHostKeys } from "./hostKeys.ts";
import { type DedicatedStack, readDedicatedStack } from "./readDedicatedStack.ts";
import { findRunningHosts } from "../../program/hosts/dedicated/inspectHosts.ts";
import { listDeployedHostLogins } from "../../program/hosts/dedicated/listHostLogins.ts";
import { CANCELLED_MESSAGE, confirm } from "../shared/confirm.ts";
import { addStackOptions, jsonOption, openSelectedStack, type StackSelection, yesOption } from "../shared/options.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";

interface HostsOptions extends StackSelection {
  cloudInit?: string;
  json?: boolean;
  yes?: boolean;
}

export const subcommand: Subcommand<HostsOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        `Prepare the hosts of a stack with \`machines.source: dedicated\`.

\`list\` shows the name, addresses and SSH key that each host must be installed with.

\`trust\` collects the SSH host keys of new hosts, shows their fingerprints, and records them in the stack file. For a host that was in service and has been reinstalled, use \`ha-cluster replace\`.

\`forget\` confirms that dead hosts are wiped or disconnected, so that \`pulumi up\` or \`pulumi destroy\` can remove them without logging in.`,
      )
      .addArgument(new Argument("<action>").choices(["list", "trust", "forget"]))
      .argument("[servers...]", "for `forget`: host names or IDs, such as lb-dc3")
      .option("--cloud-init <folder>", "for `list`: also write each host's cloud-init files into this folder")
      .addOption(jsonOption("the list"))
      .addOption(yesOption()),
  exitCodes: { 0: "success", 1: "the action failed, was cancelled, or did not reach every host", 2: "invalid usage" },
  errorExitCode: 1,
  run: async (options, [action, ...names]) => {
    if ((action === "forget") !== names.length > 0)
      throw new UsageError(action === "forget" ? "name the hosts to forget" : `\`${action!}\` takes no host names`);
    if (action !== "list" && (options.json || options.cloudInit !== undefined))
      throw new UsageError("--json and --cloud-init apply only to `hosts list`");
    const stack = await openSelectedStack(options);
    const cluster = await readDedicatedStack(stack);
    if (action === "list") return listHosts(cluster, options);
    return action === "trust" ? trustHosts(stack, cluster, options) : forgetHosts(stack, cluster, names, options);
  },
};

function listHosts({ plan, keys }: DedicatedStack, { cloudInit: folder, json }: HostsOptions): number {
  const hosts = listHostInstallations(plan);
  const { publicKey } = keys.clientKey();
  if (folder !== undefined) {
    if (plan.nameservers.length === 0)
      throw new Error(
        "Cannot write the cloud-init files: the hosts would have no DNS. Set `nameservers` in the stack file.",
      );
    const elsewhere = plan.hosts && hosts.find(({ interfaces }) => interfaces[0]!.gateway === undefined);
    if (elsewhere)
      throw new Error(
        `Cannot write the cloud-init files: ${elsewhere.hostname} is outside \`external.ipv4.cidr\`, so its gateway is unknown. Configure its network yourself.`,
      );
    mkdirSync(folder, { recursive: true });
    for (const host of hosts)
      for (const [kind, text] of Object.entries(renderCloudInitFiles(host, plan, publicKey)))
        writeFileSync(join(folder, `${host.hostname}-${kind}.yaml`), text);
    console.error(`Wrote ${3 * hosts.length} cloud-init files to ${folder}. They need the MAC addresses below.`);
  }
  if (json)
    return printAndReturnExitCode(
      JSON.stringify({ version: 1, user: plan.sshUser, publicKey, hosts }, undefined, 2),
      0,
    );
  const rows = hosts.flatMap(({ hostname, interfaces }) =>
    interfaces.map(({ name, network, macAddress, address, gateway = "-", allowedAddresses: [, ...others] }, index) => [
      ...[index === 0 ? hostname : "", name, network, macAddress, address, gateway],
      others.includes(ALL_UNICAST_RANGES[0]!) ? "any" : others.join(" ") || "-",
    ]),
  );
  const header = ["HOST", "INTERFACE", "NETWORK", "MAC", "ADDRESS", "GATEWAY", "ALSO SENDS FROM"];
  const login = `The user ${plan.sshUser} must be able to log in with this key, and to run sudo without a password:`;
  return printAndReturnExitCode([...formatColumns([header, ...rows]), "", login, publicKey].join("\n"), 0);
}

async function trustHosts(stack: Stack, cluster: DedicatedStack, { yes }: HostsOptions): Promise<number> {
  const all = await scanHostKeys(cluster);
  const added = all.filter(({ isInService, fingerprint }) => !isInService && fingerprint !== undefined);
  const skipped = all.flatMap(({ id, name, address, isInService, fingerprint, error }) => {
    if (!isInService) return error === undefined ? [] : `Cannot log in to ${name} (${address}): ${error}`;
    return fingerprint === undefined
      ? []
      : `${name} has a new host key. If you reinstalled it, run: ha-cluster replace ${id}`;
  });
  for (const line of skipped) console.error(line);
  const exitCode = skipped.length > 0 ? 1 : 0;
  if (added.length === 0) return printAndReturnExitCode("Found no new host keys to record.", exitCode);
  const rows = added.map(({ id, name, address, fingerprint }) => [
    ...[name, address, fingerprint!],
    id in cluster.plan.hostKeys ? "REPLACES the fingerprint in the stack file" : "",
  ]);
  console.log(formatColumns(rows).join("\n"));
  console.log(
    "Compare these fingerprints with those on the hosts' consoles. The hosts will get the cluster's secrets.",
  );
  if (!yes && !(await confirm())) return printAndReturnExitCode(CANCELLED_MESSAGE, 1);
  await recordHostKeys(stack, cluster, collectFingerprints(added));
  const next = exitCode === 0 ? "Next, run: pulumi up" : "Run this command again when the other hosts are up.";
  return printAndReturnExitCode(`Recorded the fingerprints in the stack file. ${next}`, exitCode);
}

async function forgetHosts(
  stack: Stack,
  { deployed: { servers }, keys }: DedicatedStack,
  names: string[],
  { yes }: HostsOptions,
): Promise<number> {
  const ids = names.map((name) => {
    const found = servers.find(({ id, hostname }) => name === id || name === hostname);
    if (!found)
      throw new UsageError(`unknown host "${name}". The stack has: ${servers.map(({ id }) => id).join(", ")}`);
    if (found.guest) throw new UsageError(`${name} is not a host. It runs on ${found.guest.host}.`);
    return found.id;
  });
  const [running] = await findRunningHosts(listDeployedHostLogins(servers, keys), ids);
  if (running)
    return printAndReturnExitCode(
      `Nothing was changed: ${running.name} is running. Remove it from the stack file, and \`pulumi up\` will release it.`,
      1,
    );
  console.log(`The daemons and secrets of ${ids.join(", ")} will not be removed. If such a host starts again, it can take the VIPs or serve old data.
Continue only if each is wiped, or disconnected for good.`);
  if (!yes && !(await confirm())) return printAndReturnExitCode(CANCELLED_MESSAGE, 1);
  const state = JSON.parse(await exportStackState(stack)) as { deployment: ExportedDeployment };
  const input = JSON.stringify({ ...state, deployment: skipHostRelease(state.deployment, ids) });
  await stack.runOrThrow(["stack", "import", "--stack", stack.options.name], { input });
  return printAndReturnExitCode(
    "Next, remove the servers from the stack file and run pulumi up, or run pulumi destroy.",
    0,
  );
}
