import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { exec, type ExecOptions, type ExecResult } from "../../clients/process/exec.ts";
import { getPassphrasePath, isCorrectPassphrase } from "../../clients/pulumi/passphrase.ts";
import { hasCloud, type MachineSourceName } from "../../core/base/machineSources.ts";
import { RUN_ENV_VARIABLES } from "../../core/base/switches.ts";
import { formatProblems } from "../../core/config/problems.ts";
import { type ParsedStackFile, readProjectFile, readStackFile } from "../../core/config/readStackFile.ts";
import { getStackFilePath } from "../../core/config/stackFiles.ts";

export interface FleetProject {
  folder: string;
  /** The operator's environment, with Pulumi on its PATH. */
  env: NodeJS.ProcessEnv;
  /** The command line that starts `ha-cluster`. */
  cli: [string, ...string[]];
}

const QUOTED_LINES = 15;

/** One stack of a fleet. Its commands run as child processes, with their own environment and log file. */
export class FleetMember {
  readonly logFile: string;
  private readonly markerFile: string;
  private readonly stackFile: string;
  private readonly config: ParsedStackFile;
  private env?: NodeJS.ProcessEnv;
  private readonly project: FleetProject;
  readonly name: string;

  /** @param runName the name of the log folder, in which an earlier log of this stack is overwritten */
  constructor(project: FleetProject, name: string, runName: string) {
    this.project = project;
    this.name = name;
    const projectFile = readProjectFile(project.folder);
    this.stackFile = getStackFilePath(name, projectFile);
    this.config = readStackFile(join(project.folder, this.stackFile), projectFile);
    const folder = join(project.folder, ".fleet");
    this.logFile = join(folder, "logs", runName, `${name}.log`);
    this.markerFile = join(folder, `${name}.unverified`);
    mkdirSync(dirname(this.logFile), { recursive: true, mode: 0o700 });
    writeFileSync(join(folder, ".gitignore"), "*\n");
    writeFileSync(this.logFile, "");
  }

  get usesExistingHosts(): boolean {
    return this.source === "existing";
  }

  private get source(): MachineSourceName {
    return (this.config.raw.machines as { source?: MachineSourceName } | undefined)?.source ?? "openstack";
  }

  /** Whether a rollout began to change this stack, and has not verified it since. A preview cannot tell. */
  get isUnverified(): boolean {
    return existsSync(this.markerFile);
  }

  set isUnverified(value: boolean) {
    if (value) writeFileSync(this.markerFile, "");
    else rmSync(this.markerFile, { force: true });
  }

  readConfigText(): string {
    return ["Pulumi.yaml", this.stackFile]
      .map((file) => readFileSync(join(this.project.folder, file), "utf8"))
      .join("");
  }

  /** @throws if the stack could only log in with exported variables, which may be those of another customer */
  checkCloudLogin(): void {
    const { raw, cloud, problems } = this.config;
    if (problems.length > 0) throw new Error(formatProblems(problems, this.stackFile));
    // With `createCluster({ config })`, the stack file doesn't show whether there is a cloud.
    if (cloud !== undefined || !hasCloud({ source: this.source }) || raw.datacenters === undefined) return;
    throw new Error(
      `Stack ${this.name} names no cloud, and exported OS_* variables may be another customer's. Add its login to clouds.yaml, and run: pulumi config set openstack:cloud NAME --stack ${this.name}`,
    );
  }

  runCli(args: readonly string[], options: ExecOptions = {}): Promise<ExecResult> {
    return this.run("ha-cluster", this.project.cli, args, options);
  }

  runPulumi(args: readonly string[], options: ExecOptions = {}): Promise<ExecResult> {
    return this.run(
      "pulumi",
      ["pulumi"],
      [...args, "--non-interactive", "--suppress-outputs", "--color=never"],
      options,
    );
  }

  /** Returns what an `ha-cluster` command prints with `--json`, whatever its exit code. */
  async readCliJson<T>(args: readonly string[]): Promise<T> {
    const result = await this.runCli([...args, "--json"]);
    try {
      return JSON.parse(result.stdout) as T;
    } catch {
      throw new Error(quoteFailure(result));
    }
  }

  private async run(
    title: string,
    [program, ...programArgs]: FleetProject["cli"],
    args: readonly string[],
    options: ExecOptions,
  ): Promise<ExecResult> {
    this.env ??= await isolateStackEnvironment(this.name, this.config, this.project.env);
    const allArgs = [...args, "--stack", this.name];
    const echo = (text: string): void => {
      try {
        appendFileSync(this.logFile, text);
      } catch {
        // A full disk or a deleted log must not end this process while servers are being changed.
      }
    };
    echo(`# ${new Date().toISOString()} ${title} ${allArgs.join(" ")}\n`);
    return exec(program, [...programArgs, ...allArgs], {
      ...options,
      cwd: this.project.folder,
      env: { ...this.env, ...options.env },
      echo,
      gracefulShutdownMessage: `${title} ${args[0]!} to stop in stack ${this.name}`,
    });
  }
}

/** Returns the end of a failed command's output. */
export function quoteFailure({ code, stdout, stderr }: ExecResult): string {
  const lines = `${stdout}\n${stderr}`.split("\n").filter((line) => line.trim() !== "");
  return lines.slice(-QUOTED_LINES).join("\n") || `The command exited with code ${code}, and printed nothing.`;
}

const SINGLE_STACK_VARIABLES = [
  "PULUMI_CONFIG_PASSPHRASE",
  "PULUMI_CONFIG_PASSPHRASE_FILE",
  "HA_CLUSTER_DEPLOY_KEY",
  ...Object.values(RUN_ENV_VARIABLES),
];

/** The OpenStack variables that are not part of one login. */
const SHARED_CLOUD_VARIABLES = ["OS_CLIENT_CONFIG_FILE", "OS_CLIENT_SECURE_FILE", "OS_CACERT"];

/** Builds the environment of one stack's processes, without what the operator has exported for another stack. */
async function isolateStackEnvironment(
  stack: string,
  { cloud, encryptionSalt }: ParsedStackFile,
  env: NodeJS.ProcessEnv,
): Promise<NodeJS.ProcessEnv> {
  const isOwnLogin = cloud !== undefined && cloud === env.OS_CLOUD;
  const kept = Object.entries(env).filter(([name]) =>
    name.startsWith("OS_")
      ? isOwnLogin || SHARED_CLOUD_VARIABLES.includes(name)
      : !SINGLE_STACK_VARIABLES.includes(name),
  );
  return { ...Object.fromEntries(kept), ...(await selectPassphrase(stack, encryptionSalt, env)) };
}

async function selectPassphrase(
  stack: string,
  salt: string | undefined,
  env: NodeJS.ProcessEnv,
): Promise<NodeJS.ProcessEnv> {
  const path = getPassphrasePath(stack, env);
  if (existsSync(path)) return { PULUMI_CONFIG_PASSPHRASE_FILE: path };
  if (salt === undefined) return {};
  const { PULUMI_CONFIG_PASSPHRASE: text, PULUMI_CONFIG_PASSPHRASE_FILE: file } = env;
  if (text !== undefined && (await isCorrectPassphrase(text, salt))) return { PULUMI_CONFIG_PASSPHRASE: text };
  if (file && existsSync(file) && (await isCorrectPassphrase(readFileSync(file, "utf8").trim(), salt)))
    return { PULUMI_CONFIG_PASSPHRASE_FILE: resolve(file) };
  throw new Error(
    `Stack ${stack} has no passphrase file, and no exported passphrase fits. Save its passphrase in ${path}`,
  );
}
