import { join } from "node:path";
import { type ExecOptions, exec, type ExecResult, execOrThrow } from "../../../clients/process/exec.ts";
import { CloudSession, resolveCloudAccess } from "../../../clients/openstack/session.ts";
import { until } from "../../../clients/process/poll.ts";
import { deleteCloudResources } from "./deleteCloudResources.ts";
import { ROOT } from "./paths.ts";

export const LAB_SCRIPT = join(ROOT, "dev/lab/lab.sh");

/** A client for one OpenStack project in the lab, the local cloud that tests and the demo run on. */
export class Lab {
  readonly project: string;

  /**
   * @param project the OpenStack project: `dev`, `test`, or one created by a test. {@link environment} supports only
   * `dev`, `test` and `admin`.
   */
  constructor(project: string) {
    this.project = project;
  }

  up(options: ExecOptions = {}): Promise<string> {
    return execOrThrow(LAB_SCRIPT, ["up"], { timeout: 1_200_000, ...options });
  }

  /** Returns the environment variables that point Pulumi or an OpenStack client at the lab. */
  async environment(): Promise<Record<string, string>> {
    const exports = await execOrThrow(LAB_SCRIPT, ["env", this.project]);
    return Object.fromEntries(
      [...exports.matchAll(/^export (\w+)=(.*)$/gm)].map(([, key, value]) => [
        key!,
        value!.replace(/^(['"])(.*)\1$/, "$2"),
      ]),
    );
  }

  /** Runs a script as root on a lab server, regardless of the server's network and firewall. */
  ssh(machine: string, script: string): Promise<ExecResult> {
    return exec(LAB_SCRIPT, ["ssh", "--project", this.project, machine, script], { timeout: 120_000 });
  }

  /** Like {@link ssh}, with text for the script's standard input. */
  sshWithInput(machine: string, script: string, input: string): Promise<ExecResult> {
    return exec(LAB_SCRIPT, ["ssh", "--project", this.project, machine, script], { timeout: 120_000, input });
  }

  /** Like {@link ssh}, but returns stdout and throws on failure. */
  sshOrThrow(machine: string, script: string): Promise<string> {
    return execOrThrow(LAB_SCRIPT, ["ssh", "--project", this.project, machine, script], { timeout: 120_000 });
  }

  /** Runs a command in the network namespace that simulates clients on the internet. */
  runInClientNamespace(...command: string[]): Promise<ExecResult> {
    // The same as `lab.sh client`, without its start-up time.
    return exec("nsenter", ["--net=/run/netns/ha-lab-client", ...command], { timeout: 120_000 });
  }

  setServerPower(machine: string, state: "on" | "off" | "reset"): Promise<string> {
    return execOrThrow(LAB_SCRIPT, ["power", "--project", this.project, machine, state]);
  }

  /** Makes the server's next resize fail halfway, leaving the server powered off and in Nova's ERROR state. */
  failNextServerAction(machine: string, action: "resize"): Promise<string> {
    return execOrThrow(LAB_SCRIPT, ["fail", "--project", this.project, machine, action]);
  }

  /** Logs in to the OpenStack APIs. Prefer this to the `openstack` client, which takes seconds to start. */
  async openSession(): Promise<CloudSession> {
    return CloudSession.open(resolveCloudAccess({}, await this.environment()));
  }

  /** Waits until cloud-init has finished on a new server. */
  async waitForFirstBoot(machine: string): Promise<void> {
    const script = "timeout 100 sh -c 'until [ -e /run/cloud-init/result.json ]; do sleep 0.2; done'";
    await until(
      `${machine} to boot`,
      () => this.sshOrThrow(machine, script),
      () => true,
      { seconds: 120 },
    );
  }

  async queryOpenStack<T>(...args: string[]): Promise<T> {
    const text = await execOrThrow(LAB_SCRIPT, ["openstack", ...args, "-f", "json"], {
      env: { ...process.env, OS_CLOUD: `lab-${this.project}` },
    });
    return JSON.parse(text) as T;
  }

  /**
   * Runs several OpenStack commands in one client session and returns their output. Starting the client takes longer
   * than most commands.
   */
  async runOpenStackBatch(commands: readonly string[]): Promise<string> {
    const { stdout, stderr } = await exec(LAB_SCRIPT, ["openstack"], {
      input: `${commands.join("\n")}\n`,
      env: { ...process.env, OS_CLOUD: `lab-${this.project}` },
    });
    // The interactive OpenStack client always exits with 1, so check stderr. Keep stdout out of the error, because it
    // contains the passwords of new servers.
    if (stderr.trim() !== "") throw new Error(`openstack: ${stderr.trim()}`);
    return stdout;
  }

  /** See {@link deleteCloudResources}. */
  async deleteResources(namePrefix?: string): Promise<void> {
    await deleteCloudResources(await this.openSession(), namePrefix);
  }

  /** Runs an OpenStack command as the cloud administrator. */
  async runAsAdmin(...args: string[]): Promise<void> {
    await execOrThrow(LAB_SCRIPT, ["openstack", ...args], { env: { ...process.env, OS_CLOUD: "lab-admin" } });
  }

  /** Runs an OpenStack command and discards its output. */
  async runOpenStackCommand(...args: string[]): Promise<void> {
    await execOrThrow(LAB_SCRIPT, ["openstack", ...args], { env: { ...process.env, OS_CLOUD: `lab-${this.project}` } });
  }
}

/** Returns the spawn() arguments that run a command in the network namespace that simulates internet clients. */
export function buildLabClientCommand(...command: string[]): [file: string, args: string[]] {
  return [LAB_SCRIPT, ["client", ...command]];
}
