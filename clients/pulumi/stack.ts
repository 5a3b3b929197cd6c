import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { PULUMI_CONFIG_PREFIX, parseConfigValue } from "../../core/config/engineValues.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import type { ExportedDeployment } from "../../core/state/resources.ts";
import { exec, type ExecOptions, execOrThrow, type ExecResult } from "../process/exec.ts";
import { findProjectFolder, PACKAGE_ROOT } from "../project.ts";
import { addPassphraseFile, explainPassphraseError } from "./passphrase.ts";

export interface StackOptions {
  name: string;
  /** The folder of the Pulumi project to run. Default: the current project. */
  checkout?: string;
  /** The stack file. Default: `Pulumi.<name>.yaml` in the checkout. */
  configFile?: string;
  /** A folder to store the Pulumi state in. Default: the user's Pulumi backend. */
  state?: string;
  /** The secrets passphrase. Default: taken from the user's environment, or else from the stack's passphrase file. */
  passphrase?: string;
  /** Additional environment variables, such as OS_CLIENT_CONFIG_FILE. An undefined value unsets one. */
  environment?: NodeJS.ProcessEnv;
}

/**
 * The timeout of `pulumi up`. It is long because killing Pulumi leaves a stack lock and untracked cloud resources, and
 * the user can press Ctrl-C anyway.
 */
export const PULUMI_UP_TIMEOUT_MS = 24 * 3_600_000;

/** A Pulumi stack, operated through the Pulumi CLI. */
export class Stack {
  readonly options: StackOptions;
  readonly env: NodeJS.ProcessEnv;

  private constructor(options: StackOptions, env: NodeJS.ProcessEnv) {
    this.options = options;
    this.env = env;
  }

  static async open(options: StackOptions): Promise<Stack> {
    const stack = new Stack(options, await buildPulumiEnvironment(options));
    const file = join(options.checkout ?? findProjectFolder(), `Pulumi.${options.name}.yaml`);
    const fileExisted = existsSync(file);
    await stack.runOrThrow(["stack", "select", "--create", options.name]);
    // `stack select --create` writes a stack file into the checkout even if the configuration is stored elsewhere.
    if (!fileExisted) rmSync(file, { force: true });
    return stack;
  }

  /** Opens an existing stack, by default the selected one. It does not create or select a stack. */
  static async openExisting(options: Omit<StackOptions, "name"> & { name?: string }): Promise<Stack> {
    const env = await buildPulumiEnvironment(options);
    const name = options.name ?? (await readSelectedStack(options.checkout ?? findProjectFolder(), env));
    return new Stack({ ...options, name }, addPassphraseFile(name, env));
  }

  /** Runs a Pulumi command in the stack's environment. A non-zero exit code is returned, not thrown. */
  pulumi(args: readonly string[], options: ExecOptions = {}): Promise<ExecResult> {
    return exec("pulumi", [...args, "--non-interactive"], { ...this.execOptions, ...options });
  }

  /** Runs `pulumi up` without printing stack outputs, because an error quotes only the last lines of output. */
  up(args: readonly string[] = [], options: ExecOptions = {}): Promise<string> {
    return this.runOrThrow(["up", "--yes", "--skip-preview", "--suppress-outputs", ...this.stackArguments(), ...args], {
      timeout: PULUMI_UP_TIMEOUT_MS,
      ...options,
    });
  }

  preview(args: readonly string[] = [], options: ExecOptions = {}): Promise<ExecResult> {
    return this.pulumi(["preview", ...this.stackArguments(), ...args], options);
  }

  destroy(options: ExecOptions = {}): Promise<string> {
    return this.runOrThrow(["destroy", "--yes", "--skip-preview", ...this.stackArguments()], options);
  }

  async outputs<T>({ secrets = false } = {}): Promise<T> {
    const args = ["stack", "output", "--json", "--stack", this.options.name, ...(secrets ? ["--show-secrets"] : [])];
    return JSON.parse(await this.runOrThrow(args)) as T;
  }

  /**
   * Returns the `ha-cluster:*` configuration as the program reads it: without the namespace, and with secrets
   * decrypted.
   */
  async config(): Promise<Record<string, unknown>> {
    const args = ["config", "--json", "--show-secrets", ...this.stackArguments()];
    const all = JSON.parse(await this.runOrThrow(args)) as Record<string, { value: string; objectValue?: unknown }>;
    return Object.fromEntries(
      Object.entries(all).flatMap(([key, { value, objectValue }]) =>
        key.startsWith(PULUMI_CONFIG_PREFIX)
          ? [[key.slice(PULUMI_CONFIG_PREFIX.length), objectValue ?? parseConfigValue(value)]]
          : [],
      ),
    );
  }

  /** Reads the deployed cluster from the Pulumi state, without decrypting secrets. */
  deployed(): Promise<Deployed> {
    return readState(this.options.name, this.execOptions);
  }

  /** Runs a Pulumi command and returns stdout. Throws on failure. */
  runOrThrow(args: readonly string[], options: ExecOptions = {}): Promise<string> {
    return execOrThrow("pulumi", [...args, "--non-interactive"], { ...this.execOptions, ...options }).catch(
      (error: unknown) => {
        throw explainPassphraseError(error, this.options.name, this.env);
      },
    );
  }

  private get execOptions(): ExecOptions {
    const gracefulShutdownMessage = `pulumi to finish its current operations, which can take minutes if a server is booting. A second Ctrl-C leaves untracked resources in the cloud; in that case, run: ha-cluster recover run --stack ${this.options.name}`;
    return {
      cwd: this.options.checkout ?? findProjectFolder(),
      env: this.env,
      timeout: 1_200_000,
      gracefulShutdownMessage,
    };
  }

  /** The options that select this stack and its file. */
  stackArguments(): string[] {
    const { name, configFile } = this.options;
    return ["--stack", name, ...(configFile === undefined ? [] : ["--config-file", configFile])];
  }
}

/** Returns the output of `pulumi stack export`. Secrets stay encrypted without `--show-secrets`. */
export function exportStackState(stack: Stack, ...options: "--show-secrets"[]): Promise<string> {
  return stack.runOrThrow(["stack", "export", ...options, "--stack", stack.options.name]);
}

async function readSelectedStack(cwd: string, env: NodeJS.ProcessEnv): Promise<string> {
  const { code, stdout, stderr } = await exec("pulumi", ["stack", "--show-name", "--non-interactive"], { cwd, env });
  if (code === 0) return stdout.trim();
  const cause = stderr.trim().replace(/^error: /, "");
  throw new Error(
    `Cannot find the selected Pulumi stack: ${cause}\nGive --stack NAME, or run: pulumi stack select NAME`,
  );
}

/** Builds the environment for Pulumi: the variables from toolchain/env.sh, plus the stack's own settings. */
export async function buildPulumiEnvironment(options: Omit<StackOptions, "name">): Promise<NodeJS.ProcessEnv> {
  const shell = ['eval "$("$0")" && env -0', join(PACKAGE_ROOT, "toolchain", "env.sh")];
  const { code, stdout } = await exec("bash", ["-c", ...shell]);
  if (code !== 0)
    throw new Error(
      `Pulumi is not installed. Install it from pulumi.com, or run: ${join(PACKAGE_ROOT, "toolchain", "install.sh")}`,
    );
  const variables = stdout.split("\0").filter((line) => line.includes("="));
  const toolchain = Object.fromEntries(
    variables.map((line) => [line.slice(0, line.indexOf("=")), line.slice(line.indexOf("=") + 1)]),
  );
  return {
    ...toolchain,
    // The stack has its own key, and the official command plugin fails if this socket is stale.
    SSH_AUTH_SOCK: undefined,
    // Pulumi reads this as --yes, and then refuses `refresh --preview-only`.
    PULUMI_SKIP_CONFIRMATIONS: undefined,
    ...options.environment,
    ...(options.state === undefined ? {} : { PULUMI_BACKEND_URL: `file://${options.state}` }),
    ...(options.passphrase === undefined ? {} : { PULUMI_CONFIG_PASSPHRASE: options.passphrase }),
  };
}

/**
 * Reads the deployed cluster with `pulumi stack export`. The export works inside a running `up` or `preview`, and needs
 * no passphrase because secrets stay encrypted.
 *
 * @throws if the stack does not exist or pulumi is not on PATH
 */
export async function readState(stack: string, options: ExecOptions = {}): Promise<Deployed> {
  const args = ["stack", "export", "--stack", stack, "--non-interactive"];
  const exported = exec("pulumi", args, options).catch((error: unknown) => {
    throw (error as NodeJS.ErrnoException).code === "ENOENT"
      ? new Error("pulumi is not on PATH", { cause: error })
      : error;
  });
  // The parser takes long to load, so a command starts Pulumi first.
  const [{ code, stdout, stderr }, { parseDeployedState }] = await Promise.all([
    exported,
    import("../../core/state/parseState.ts"),
  ]);
  if (code !== 0) throw new Error(stderr.trim().replace(/^error: /, ""));
  const { deployment } = JSON.parse(stdout) as { deployment: ExportedDeployment };
  return parseDeployedState(deployment.resources ?? [], deployment.pending_operations);
}
