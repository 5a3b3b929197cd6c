import { rollBackUpgrade, upgradeDatabase } from "../../../commands/upgrade-database/upgradeDatabase.ts";
import { queryUpgradeNodes } from "../../../commands/upgrade-database/upgradeNodes.ts";
import { SSH_FAILURE_EXIT_CODE } from "../../../clients/ssh/sshClient.ts";
import type { RawStack } from "../../support/specs.ts";
import { BackupSite } from "../backups/backupSite.ts";
import { assertDone } from "../harness/databases.ts";
import type { Site } from "../harness/site.ts";

const STEP_TIMEOUT_SECONDS = 3600;

/** A PostgreSQL cluster on which `ha-cluster upgrade-database` can be run. */
export class UpgradeSite extends BackupSite {
  /** The names of the machines that do not answer. */
  unreachable: string[] = [];
  /** Runs before each step. If it never returns, the command has been killed. */
  beforeStep: (step: string) => Promise<unknown> = () => Promise.resolve();
  private readonly machines: Site;

  constructor(machines: Site, otherKeys: RawStack = {}) {
    super(machines, "postgresql", otherKeys);
    this.machines = machines;
  }

  /** Recreates a server as `pulumi up` does. @returns the output of its first push */
  async recreate(at: number, image: string): Promise<string> {
    const server = this.cluster.servers[at]!;
    if (!this.unreachable.includes(server.name)) {
      await server.output(
        `/opt/ha-cluster/farewell.sh ${this.databaseServers.includes(server) ? "database" : "witness"}`,
      );
      server.powerOff();
    }
    this.machines.image = image;
    await this.cluster.createServer(at);
    const { stdout } = assertDone(await this.cluster.push(at));
    await this.cluster.servers[at]!.run("systemctl stop 'ha-cluster-backup*'");
    return stdout;
  }

  /** @returns what the command prints */
  async upgrade({ skipTestLoad = true } = {}): Promise<string> {
    const { actions, output } = recordActions();
    await upgradeDatabase(await this.queryUpgrade(), { ...actions, skipTestLoad });
    return output.join("\n");
  }

  async rollBack({ discard = false, isDeleted = false } = {}): Promise<string> {
    const { actions, output } = recordActions();
    await rollBackUpgrade(await this.queryUpgrade(), {
      ...actions,
      discard,
      isDeleted: () => Promise.resolve(isDeleted),
    });
    return output.join("\n");
  }

  /** Runs the command until it is about to start `step`, and abandons it there. */
  async killBefore(step: string, command: () => Promise<unknown>): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      this.beforeStep = (next) => (next === step ? new Promise(() => resolve()) : Promise.resolve());
      command().then(() => reject(new Error(`the command ended without the step ${step}`)), reject);
    }).finally(() => (this.beforeStep = () => Promise.resolve()));
  }

  private queryUpgrade() {
    const run = async (name: string, script: string) => {
      if (this.unreachable.includes(name)) return { code: SSH_FAILURE_EXIT_CODE, stdout: "", stderr: "timed out" };
      await this.beforeStep(/ upgrade (\w+)/.exec(script)?.[1] ?? "");
      return this.machine({ name }).run(script, "", undefined, STEP_TIMEOUT_SECONDS);
    };
    const names = this.databaseServers.map(({ name }) => name);
    return queryUpgradeNodes({ run }, names, "postgresql");
  }
}

function recordActions() {
  const output: string[] = [];
  const log = (text: string): void => void output.push(text);
  const confirm = (warning: string): Promise<boolean> => Promise.resolve(output.push(warning) > 0);
  return { output, actions: { guide: "docs/upgrade.md", log, confirm } };
}
