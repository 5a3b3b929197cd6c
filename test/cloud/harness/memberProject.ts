import assert from "node:assert/strict";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { exec, execOrThrow, type ExecResult } from "../../../clients/process/exec.ts";
import { Lab, LAB_SCRIPT } from "../../../dev/harness/lab/lab.ts";
import { LAB_PASSPHRASE, LAB_STATE_FOLDER, ROOT } from "../../../dev/harness/lab/paths.ts";
import { CloudSession, resolveCloudAccess } from "../../../clients/openstack/session.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";

/** The lab host's address on the network `public`. */
export const HOST_ADDRESS = "203.0.113.1";
export const COMMAND_OPTIONS = { timeout: 1_800_000 };

/** A stack in the lab's OpenStack project `member`, which has only the permissions of an ordinary account. */
export class MemberProject {
  readonly lab = new Lab("member");
  readonly configFile: string;
  /** Exists if {@link open} turned provider mode on. */
  private readonly modeMarker: string;
  /** Set by {@link open}. */
  stack!: Stack;
  readonly name: string;
  readonly folder: string;

  /** @param folder holds the stack file and the state, with which a later test file can continue */
  constructor(name: string, folder = temporaryFolder().path) {
    this.name = name;
    this.folder = folder;
    this.configFile = join(folder, `Pulumi.${name}.yaml`);
    this.modeMarker = join(folder, "started-provider-mode");
  }

  /** Starts the lab in provider mode. With `qemuImage`, also builds that image and enables QEMU servers. */
  async open(qemuImage?: string): Promise<{ stack: Stack; session: CloudSession }> {
    const state = join(this.folder, "state");
    mkdirSync(state, { recursive: true, mode: 0o700 });
    const wasInProviderMode = (await exec(LAB_SCRIPT, ["env", "member"])).code === 0;
    if (!wasInProviderMode) writeFileSync(this.modeMarker, "");
    if (qemuImage) {
      // A running lab can make the Debian mirror unreachable.
      if (!wasInProviderMode) await runLabCommand("down");
      await runLabCommand("image", qemuImage);
    }
    await runLabCommand("up", "--provider", ...(qemuImage ? ["--qemu"] : []));
    const environment = { ...(await this.lab.environment()), ...(qemuImage && { HA_CLUSTER_SSH_TIMEOUT: "180" }) };
    const { name, configFile } = this;
    const checkout = this.isPackageInstalled ? this.folder : ROOT;
    this.stack = await Stack.openExisting({
      name,
      checkout,
      configFile,
      state,
      passphrase: LAB_PASSPHRASE,
      environment,
    });
    const session = await CloudSession.open(resolveCloudAccess({ cloud: "lab-member" }, environment));
    return { stack: this.stack, session };
  }

  /** Destroys the stack, and returns the lab to its previous mode. */
  async close(): Promise<void> {
    const leavesProviderMode = existsSync(this.modeMarker);
    try {
      // A killed test run leaves the state locked.
      await this.stack.pulumi(["cancel", "--yes", "--stack", this.name]);
      await this.stack.pulumi(["state", "unprotect", "--all", "--yes", "--stack", this.name]);
      await this.stack.destroy();
    } finally {
      rmSync(this.folder, { recursive: true, force: true });
      if (leavesProviderMode) {
        await runLabCommand("down");
        await this.lab.up();
      }
    }
  }

  /** Runs an `ha-cluster` command that must succeed, and returns its output. */
  async runCli(command: string, ...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.tryCli(command, ...args);
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  }

  /** Runs an `ha-cluster` command that may fail. */
  tryCli(command: string, ...args: string[]): Promise<ExecResult> {
    const file = ["init", "plan"].includes(command) ? [] : ["--config-file", this.configFile];
    const options = { ...COMMAND_OPTIONS, cwd: this.folder, env: this.stack.env };
    const program = this.isPackageInstalled
      ? join(this.folder, "node_modules/.bin/ha-cluster")
      : join(ROOT, "commands/bin.js");
    return exec(program, [command, "--stack", this.name, ...file, ...args], options);
  }

  /** If so, the folder is a Pulumi project with a program of its own. */
  private get isPackageInstalled(): boolean {
    return existsSync(join(this.folder, "node_modules/ha-cluster"));
  }

  async generateStackFile(...options: string[]): Promise<void> {
    const addresses = [`--ssh-from=${HOST_ADDRESS}`, `--nameservers=${HOST_ADDRESS}`];
    await this.runCli("init", "--cloud=lab-member", "--private-range=198.51.100.0/24", ...addresses, ...options);
  }

  /** Removes every resource from the Pulumi state, but not from the cloud. */
  async erasePulumiState(): Promise<void> {
    const exported = await this.stack.runOrThrow(["stack", "export", "--stack", this.name]);
    const state = JSON.parse(exported) as { deployment: object };
    const input = JSON.stringify({ ...state, deployment: { ...state.deployment, resources: [] } });
    await this.stack.runOrThrow(["stack", "import", "--stack", this.name], { input });
  }
}

/** The routed cluster that CI builds in one test file and destroys in another. */
export const routedProject = new MemberProject("acme", join(LAB_STATE_FOLDER, "routed-stack"));

/** The routed cluster of the `postgresql` journey. */
export const componentProject = new MemberProject("shop", join(LAB_STATE_FOLDER, "component-stack"));

function runLabCommand(...args: string[]): Promise<string> {
  return execOrThrow(LAB_SCRIPT, args, COMMAND_OPTIONS);
}
