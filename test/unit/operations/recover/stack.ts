import type { ExecResult } from "../../../../clients/exec";
import type { Stack } from "../../../../clients/pulumi/stack";
import { recoverStackState, type RecoveryResult } from "../../../../operations/recover/run";
import type { ExportedDeployment, ExportedResource } from "../../../../operations/recover/state";
import type { FakeCloud } from "./cloud";

export const INSTANCE = "openstack:compute/instance:Instance";

/** Simulates how the Pulumi commands that a recovery runs affect the state. */
export class State {
  readonly ran: string[] = [];
  locked: string | undefined;
  /** The number of exports after which a concurrent run changes the state. */
  quiet = Infinity;
  wanted: ExportedResource[] | undefined = [];
  refreshes = true;
  lost = false;
  /** IDs of servers that exist, but that the cloud omits from its server list. */
  readonly unlisted = new Set<string | undefined>();

  constructor(
    public deployment: ExportedDeployment,
    private readonly cloud: FakeCloud,
  ) {}

  async run(unlock = false, environment = this.cloud.environment): Promise<RecoveryResult & { said: string[] }> {
    const said: string[] = [];
    const runOrThrow = async (args: readonly string[], options?: { input?: string }): Promise<string> => {
      const { code, stdout, stderr } = await this.pulumi(args, options);
      if (code !== 0) throw new Error(stderr);
      return stdout;
    };
    const stack = {
      // Use a unique name, because other checkouts may run this test at the same time.
      options: { name: `dev-${process.pid}`, environment },
      env: {},
      runOrThrow,
      up: (args: readonly string[]) => runOrThrow(["up", ...args]),
      pulumi: (args: readonly string[], options?: { input?: string }) => this.pulumi(args, options),
    };
    const recovered = await recoverStackState(stack as unknown as Stack, {
      unlock,
      lost: this.lost,
      say: (line) => said.push(line),
    });
    return { ...recovered, said };
  }

  private pulumi(args: readonly string[], { input = "" } = {}): Promise<ExecResult> {
    const [verb, what] = args;
    const done = (stdout = ""): Promise<ExecResult> => Promise.resolve({ code: 0, stdout, stderr: "" });
    const failed = (stderr: string): Promise<ExecResult> => Promise.resolve({ code: 255, stdout: "", stderr });
    if (what === "export" && --this.quiet < 0) this.deployment["metadata"] = { by: "another run" };
    if (what === "export") return done(JSON.stringify({ version: 3, deployment: this.deployment }));
    this.ran.push(verb === "stack" ? what! : verb!);
    if (verb === "preview")
      return this.wanted
        ? done(JSON.stringify({ steps: this.wanted.map((each) => ({ op: "create", urn: each.urn, newState: each })) }))
        : failed("the stack file is invalid");
    if (verb === "cancel") this.locked = undefined;
    else if (this.locked !== undefined) return failed(this.locked);
    else if (what === "import")
      this.deployment = {
        ...(JSON.parse(input) as { deployment: ExportedDeployment }).deployment,
        pending_operations: [],
      };
    else if (verb === "up") this.deployment.resources = [{ urn: args[2]!, type: args[2]!.split("::")[2]!, id: "real" }];
    else if (verb === "refresh") {
      if (!this.refreshes) return failed("the cloud does not answer");
      this.deployment.resources = this.deployment.resources!.filter((each) => this.read(args, each));
    }
    return done();
  }

  /** Refreshes the resource if `args` targets it. @returns whether it stays in the state */
  private read(args: readonly string[], each: ExportedResource): boolean {
    if (!args.includes(each.urn)) return true;
    delete each.initErrors;
    return (
      each.type !== INSTANCE ||
      this.unlisted.has(each.id) ||
      this.cloud.inventory.servers.some(({ id }) => id === each.id)
    );
  }
}
