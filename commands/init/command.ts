import { existsSync, readFileSync } from "node:fs";
import { basename, delimiter, join, relative } from "node:path";
import { Option } from "commander";
import { parseStackName } from "../../core/config/stackFiles.ts";
import { PACKAGE_ROOT } from "../../clients/project.ts";
import { findPassphraseVariable } from "../../clients/pulumi/passphrase.ts";
import { ALERT_FORMS, BACKUP_FORMS, chooseProtection, type ProtectionChoices } from "./chooseProtection.ts";
import { ask } from "../shared/confirm.ts";
import { createProject, type NewProject } from "./createProject.ts";
import { type CloudChoices, DEFAULT_PRIVATE_RANGE, generateStackFile } from "./generateStackFile.ts";
import { stackOption } from "../shared/options.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { generateOwnConfigStack, type OwnConfigStack } from "./adopt/generateOwnConfigStack.ts";
import { readLoadBalancerFromFolder, readLoadBalancerOverSsh } from "./adopt/readLoadBalancer.ts";
import { quoteIfNeeded } from "../../core/base/shell.ts";

interface InitOptions extends CloudChoices, ProtectionChoices {
  stack?: string;
  from?: string;
  backend?: string;
  newPassphrase?: boolean;
  dedicated?: boolean;
  fromHosts?: string[];
  sshKey?: string;
  sshConfig?: string;
  files?: string[];
}

export const subcommand: Subcommand<InitOptions> = {
  define: (command) =>
    command
      .description(
        `Create a stack with a commented stack file and a generated root secret. It joins the Pulumi project in the current folder, or a new one. Overwrites nothing, but adds files with secrets to .gitignore.

Secrets are encrypted with the passphrase in PULUMI_CONFIG_PASSPHRASE or PULUMI_CONFIG_PASSPHRASE_FILE. If neither is set, the passphrase is read from ~/.ha-cluster-<stack>, which is generated if it does not exist. The other commands find that file by themselves.`,
      )
      .addOption(stackOption("the name of the new stack (default: the name in the --from file name, or dev)"))
      .option("--new-passphrase", "ignore an exported passphrase, and give the stack its own")
      .addOption(new Option("--backup <destination>", `where backups go: ${BACKUP_FORMS}`).conflicts("fromHosts"))
      .addOption(new Option("--alerts <receiver>", `how alerts reach you: ${ALERT_FORMS}`).conflicts("fromHosts"))
      .addOption(
        new Option("--dedicated", "write a stack file for your own machines instead of a cloud").conflicts([
          "from",
          "fromHosts",
          "cloud",
        ]),
      )
      .option("--compact", "with --cloud or --dedicated: run all servers as containers on three hosts")
      .option(
        "--from <file>",
        "start from a copy of this stack file. Its other secrets are kept if its passphrase is set; the root secret is always new",
      )
      .option(
        "--from-hosts <hosts...>",
        "read these load balancers (USER@HOST) over SSH, and write a stack that keeps their haproxy.cfg and keepalived.conf",
      )
      .option(
        "--ssh-key <file>",
        "required with --from-hosts: the private key for the hosts, which becomes a secret of the stack",
      )
      .option("--ssh-config <file>", "with --from-hosts: the SSH client configuration (default: ~/.ssh/config)")
      .option(
        "--files <folders...>",
        "with --from-hosts: do not log in, but read each host's haproxy.cfg and keepalived.conf from a folder",
      )
      .option(
        "--backend <url>",
        "where Pulumi stores the state, such as s3://bucket (default: PULUMI_BACKEND_URL, or the subfolder `state`)",
      )
      .option(
        "--cloud [name]",
        "query this entry of clouds.yaml, and write a complete stack file. Without a name, use the OS_* variables",
      )
      .option(
        "--ssh-from <networks...>",
        "required with --cloud: the networks that may connect over SSH, including this machine's public address",
      )
      .option(
        "--nameservers <addresses...>",
        "with --cloud: the DNS resolvers (default: those of the external network)",
      )
      .option(
        "--network <name>",
        "with --cloud: the network for floating IPs (default: the only or default external network)",
      )
      .option("--image <name>", "with --cloud: the image (default: the only Debian 13 image, or else Debian 12)")
      .option(
        "--private-range <cidr>",
        `with --cloud: the range for the cluster's two private networks (default: ${DEFAULT_PRIVATE_RANGE})`,
      )
      .option("--accept-shared-zone", "with --cloud: accept a cloud with fewer than three availability zones"),
  exitCodes: { 0: "the stack was created", 1: "the stack could not be created", 2: "invalid usage" },
  errorExitCode: 1,
  run: runInitSubcommand,
};

async function runInitSubcommand({ backup, alerts, compact, ...options }: InitOptions): Promise<number> {
  const { stack, from, backend, newPassphrase, dedicated, fromHosts, sshKey, sshConfig, files, ...choices } = options;
  const stackName = stack ?? parseStackName(basename(from ?? "")) ?? "dev";
  if (!/^\w[\w.-]*$/.test(stackName))
    throw new UsageError(`invalid stack name "${stackName}". Use letters, digits, hyphens, underscores and periods.`);
  if (backend !== undefined && existsSync("Pulumi.yaml"))
    throw new UsageError("this folder already has a project, whose stacks share one backend. Leave out --backend.");
  if (backend !== undefined && process.env.PULUMI_BACKEND_URL)
    throw new UsageError("PULUMI_BACKEND_URL would override --backend. Unset the variable, or leave out the option.");
  if (Object.keys(choices).length > 0 && (choices.cloud === undefined || !choices.sshFrom || from !== undefined))
    throw new UsageError(
      "to generate the stack file from a cloud, give both --cloud and --ssh-from, and leave out --from",
    );
  if (compact && !dedicated && choices.cloud === undefined)
    throw new UsageError("--compact needs --cloud or --dedicated");
  const adopted = (fromHosts ?? sshKey ?? sshConfig ?? files) ? await readHosts(stackName, options) : undefined;
  const generated =
    choices.cloud === undefined ? undefined : await generateStackFile(stackName, { ...choices, compact });
  // A copied stack file may have made both choices already.
  const mayAsk = process.stdin.isTTY && !adopted && from === undefined;
  const protection = await chooseProtection({ backup, alerts }, mayAsk ? ask : () => Promise.resolve(""));
  const project = await createProject({
    folder: process.cwd(),
    stackName,
    sourceFile: from,
    ...(dedicated && { template: compact ? "compact" : "dedicated" }),
    generatedText: generated?.text,
    adopted,
    protection,
    backendUrl: backend,
    newPassphrase,
  });
  for (const warning of (generated ?? adopted)?.warnings ?? []) console.error(`Warning: ${warning.trim()}`);
  const hasExampleValues = from === undefined && !generated && !adopted;
  return printAndReturnExitCode(describeProject(stackName, project, protection.steps, hasExampleValues, dedicated), 0);
}

async function readHosts(stackName: string, options: InitOptions): Promise<OwnConfigStack> {
  const { fromHosts, sshKey, sshConfig, files, from, cloud } = options;
  if (!fromHosts || sshKey === undefined || from !== undefined || cloud !== undefined)
    throw new UsageError(
      "to adopt load balancers, give both --from-hosts and --ssh-key, and leave out --from and --cloud",
    );
  if (files && files.length !== fromHosts.length)
    throw new UsageError("--files needs one folder for each host, in the same order");
  if (!existsSync(sshKey)) throw new UsageError(`--ssh-key: ${sshKey} does not exist`);
  const hosts = files
    ? fromHosts.map((host, index) => readLoadBalancerFromFolder(host, files[index]!, `lb${index + 1}`))
    : await Promise.all(fromHosts.map((host) => readLoadBalancerOverSsh(host, sshKey, sshConfig)));
  const folder = existsSync("Pulumi.yaml") ? `load-balancers-${stackName}` : undefined;
  return generateOwnConfigStack(stackName, hosts, readFileSync(sshKey, "utf8"), folder);
}

function describePassphrase({ passphraseFile, isPassphraseNew }: NewProject): string {
  return passphraseFile === undefined
    ? `The stack reuses the passphrase from ${findPassphraseVariable(process.env)!}. To give a stack its own, create it with --new-passphrase.`
    : `The passphrase is in ${passphraseFile}${isPassphraseNew ? "" : ", which already existed"}. Keep a copy: the secrets cannot be decrypted without it.`;
}

function describeProject(
  stackName: string,
  project: NewProject,
  protectionSteps: string[],
  hasExampleValues: boolean,
  isDedicated = false,
): string {
  const { createdFiles, stackFile, stateFolder, passphraseFile, removedSecrets } = project;
  const isPulumiOnPath = (process.env.PATH ?? "").split(delimiter).some((folder) => existsSync(join(folder, "pulumi")));
  const toolchainScript = relative(process.cwd(), join(PACKAGE_ROOT, "toolchain", "env.sh"));
  const steps = [
    !existsSync(join("node_modules", "ha-cluster")) && "npm install TARBALL_OR_GIT_URL  # the ha-cluster package",
    !isPulumiOnPath && `eval "$(${quoteIfNeeded(toolchainScript)})"  # in every new shell`,
    passphraseFile && process.env.PULUMI_CONFIG_PASSPHRASE !== undefined && "unset PULUMI_CONFIG_PASSPHRASE",
    passphraseFile &&
      `export PULUMI_CONFIG_PASSPHRASE_FILE=${quoteIfNeeded(passphraseFile)}  # for pulumi, in every new shell`,
    hasExampleValues && `\${EDITOR:-vi} ${stackFile}  # enter your ${isDedicated ? "" : "cloud, zones and "}addresses`,
    ...removedSecrets.map((path) => `pulumi config set --secret --path ${quoteIfNeeded(path)} < FILE`),
    ...protectionSteps,
    isDedicated ? "npx ha-cluster hosts list --cloud-init hosts  # then install these hosts" : "npx ha-cluster plan",
    isDedicated && "npx ha-cluster hosts trust",
    "pulumi up",
    "npx ha-cluster status",
  ];
  return [
    `Created and selected stack ${stackName} with a new root secret, and these files: ${createdFiles.join(", ")}`,
    describePassphrase(project),
    stateFolder && `The Pulumi state is stored in ${stateFolder}. Include that folder in your backups.`,
    removedSecrets.length > 0 && "Some secrets could not be copied without their passphrase. Set them as shown below.",
    "\nNext steps:",
    ...steps.map((step) => step && `  ${step}`),
  ]
    .filter(Boolean)
    .join("\n");
}
