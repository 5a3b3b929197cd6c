import { join } from "node:path";
import { type ExecOptions, exec, type ExecResult, execOrThrow } from "../exec";
import { until } from "../poll";
import { ROOT } from "./paths";

export const LAB_SCRIPT = join(ROOT, "lab", "lab.sh");

/** The OpenStack resource types to clean up, in deletion order, and the names of the built-in resources to keep. */
const RESOURCE_TYPES = ["server", "server group", "keypair", "port", "network", "security group"];
const BUILT_IN_RESOURCE_NAMES = ["external", "default"];

interface LabResource {
  kind: string;
  id: string;
  name: string;
}

/** A client for one OpenStack project in the lab, the local cloud that tests and the demo run on. */
export class Lab {
  /**
   * @param project the OpenStack project: `dev`, `test`, or one created by a test. {@link environment} supports only
   * `dev` and `test`.
   */
  constructor(readonly project: string) {}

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

  async queryOpenStack<T>(...args: string[]): Promise<T> {
    const text = await execOrThrow(LAB_SCRIPT, ["openstack", ...args, "-f", "json"], {
      env: { ...process.env, OS_CLOUD: `lab-${this.project}` },
    });
    return JSON.parse(text) as T;
  }

  /**
   * Runs several OpenStack commands in one client session and returns their output. Starting the client takes longer
   * than most commands.
   *
   * @param complete whether to throw if any command fails
   */
  async runOpenStackBatch(commands: readonly string[], { complete = true } = {}): Promise<string> {
    const { stdout, stderr } = await exec(LAB_SCRIPT, ["openstack"], {
      input: `${commands.join("\n")}\n`,
      env: { ...process.env, OS_CLOUD: `lab-${this.project}` },
    });
    // The interactive OpenStack client always exits with 1, so check stderr. Keep stdout out of the error, because it
    // contains the passwords of new servers.
    if (complete && stderr.trim() !== "") throw new Error(`openstack: ${stderr.trim()}`);
    return stdout;
  }

  /**
   * Deletes all resources of the OpenStack project except those named `external` or `default`. Throws if any remain.
   *
   * @param namePrefix delete the resources of all projects whose names start with this instead. Requires the admin
   * project.
   */
  async deleteResources(namePrefix?: string): Promise<void> {
    let deleting: string[] = [];
    await until(
      `${namePrefix === undefined ? `the resources of project ${this.project}` : `the resources named ${namePrefix}*`} to be deleted`,
      async () => {
        const remaining = await this.listRemainingResources(deleting, namePrefix);
        // Retry the deletions: a port that Nova is still detaching, and its network, cannot be deleted yet.
        deleting = remaining.map(({ kind, id }) => `${kind} delete ${id}`);
        return remaining;
      },
      (remaining) => remaining.length === 0,
      { seconds: 120 },
    );
  }

  /** Runs the OpenStack commands in `before`, ignoring failures, then lists the resources still to be deleted. */
  private async listRemainingResources(before: readonly string[], namePrefix?: string): Promise<LabResource[]> {
    const allProjectsFlag = (kind: string): string =>
      namePrefix !== undefined && kind.startsWith("server") ? " --all-projects" : "";
    const lists = RESOURCE_TYPES.map((kind) => `${kind} list${allProjectsFlag(kind)} --format json`);
    const listed = await this.runOpenStackBatch([...before, ...lists], { complete: false });
    const arrays = listed.split(/^(?=\[)/m).map((text) => JSON.parse(text) as { ID?: string; Name: string }[]);
    if (arrays.length !== RESOURCE_TYPES.length)
      throw new Error(`openstack listed only ${arrays.length} of ${RESOURCE_TYPES.length} resource types`);
    return RESOURCE_TYPES.flatMap((kind, index) =>
      arrays[index]!.map(({ ID, Name }) => ({ kind, id: ID ?? Name, name: Name })),
    ).filter(({ name }) =>
      namePrefix === undefined ? !BUILT_IN_RESOURCE_NAMES.includes(name) : name.startsWith(namePrefix),
    );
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
