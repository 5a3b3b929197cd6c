import type { ExecResult } from "../../../../clients/process/exec.ts";
import type { Stack } from "../../../../clients/pulumi/stack.ts";
import { recoverStackState, type RecoveryResult } from "../../../../commands/recover/run.ts";
import type { FakeCloud } from "./fakeCloud.ts";
import type { ExportedDeployment, StateResource } from "../../../../core/state/resources.ts";

export const INSTANCE = "openstack:compute/instance:Instance";

/** Simulates how the Pulumi commands that a recovery runs affect the state. */
export class FakePulumiStack {
  readonly executedCommands: string[] = [];
  /** The stack file that each command was last given. */
  readonly configFiles = new Map<string, string>();
  configFile: string | undefined;
  lockError: string | undefined;
  /** The number of exports after which a concurrent run changes the state. */
  exportsBeforeChange = Infinity;
  plannedResources: StateResource[] | undefined = [];
  canRefresh = true;
  lost = false;
  /** IDs of servers that exist, but that the cloud omits from its server list. */
  readonly unlistedServerIds = new Set<string | undefined>();
  deployment: ExportedDeployment;
  private readonly cloud: FakeCloud;

  constructor(deployment: ExportedDeployment, cloud: FakeCloud) {
    this.deployment = deployment;
    this.cloud = cloud;
  }

  async run(unlock = false, environment = this.cloud.environment): Promise<RecoveryResult & { messages: string[] }> {
    const messages: string[] = [];
    const runOrThrow = async (args: readonly string[], options?: { input?: string }): Promise<string> => {
      const { code, stdout, stderr } = await this.pulumi(args, options);
      if (code !== 0) throw new Error(stderr);
      return stdout;
    };
    const stack = {
      // Use a unique name, because other checkouts may run this test at the same time.
      options: { name: `dev-${process.pid}`, environment, configFile: this.configFile },
      env: {},
      runOrThrow,
      up: (args: readonly string[]) => runOrThrow(["up", ...args]),
      pulumi: (args: readonly string[], options?: { input?: string }) => this.pulumi(args, options),
    };
    const recovered = await recoverStackState(stack as unknown as Stack, {
      unlock,
      lost: this.lost,
      log: (line) => messages.push(line),
    });
    return { ...recovered, messages };
  }

  private pulumi(args: readonly string[], { input = "" } = {}): Promise<ExecResult> {
    const [command, subcommand] = args;
    const succeed = (stdout = ""): Promise<ExecResult> => Promise.resolve({ code: 0, stdout, stderr: "" });
    const fail = (stderr: string): Promise<ExecResult> => Promise.resolve({ code: 255, stdout: "", stderr });
    if (subcommand === "export" && --this.exportsBeforeChange < 0) this.deployment["metadata"] = { by: "another run" };
    if (subcommand === "export") return succeed(JSON.stringify({ version: 3, deployment: this.deployment }));
    this.executedCommands.push(command === "stack" ? subcommand! : command!);
    if (args.includes("--config-file")) this.configFiles.set(command!, args[args.indexOf("--config-file") + 1]!);
    if (command === "preview")
      return this.plannedResources
        ? succeed(
            JSON.stringify({
              steps: this.plannedResources.map((each) => ({ op: "create", urn: each.urn, newState: each })),
            }),
          )
        : fail("the stack file is invalid");
    if (command === "cancel") this.lockError = undefined;
    else if (this.lockError !== undefined) return fail(this.lockError);
    else if (subcommand === "import")
      this.deployment = {
        ...(JSON.parse(input) as { deployment: ExportedDeployment }).deployment,
        pending_operations: [],
      };
    else if (command === "up")
      this.deployment.resources = [{ urn: args[2]!, type: args[2]!.split("::")[2]!, id: "real" }];
    else if (command === "refresh") {
      if (!this.canRefresh) return fail("the cloud does not answer");
      this.deployment.resources = this.deployment.resources!.filter((each) => this.refreshResource(args, each));
    }
    return succeed();
  }

  /** Refreshes the resource if `args` targets it. @returns whether it stays in the state */
  private refreshResource(args: readonly string[], each: StateResource): boolean {
    if (!args.includes(each.urn)) return true;
    delete each.initErrors;
    return (
      each.type !== INSTANCE ||
      this.unlistedServerIds.has(each.id) ||
      this.cloud.inventory.servers.some(({ id }) => id === each.id)
    );
  }
}
