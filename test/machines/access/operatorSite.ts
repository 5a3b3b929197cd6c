import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { buildPulumiEnvironment } from "../../../clients/pulumi/stack.ts";
import type { RecordedSshConnection } from "../../../core/state/inventory.ts";
import { getUrnName } from "../../../core/state/resources.ts";
import type { DatabaseNode } from "../../../core/tiers/database/cluster.ts";
import { type StartedProcess, startProcess } from "../../support/startProcess.ts";
import { stateOf } from "../../support/state.ts";
import { createCgroup, removeCgroup } from "../harness/cgroup.ts";
import type { Machine } from "../harness/machine.ts";
import { run, runSyncOrThrow, type ShellResult } from "../harness/shell.ts";
import type { Site } from "../harness/site.ts";
import { ImportSite } from "../imports/importSite.ts";

/**
 * A database cluster with sshd and a Pulumi state, for the real `ha-cluster` command. The command runs in the network
 * namespace of the backup host, whose clients and database server stand for the operator's own.
 */
export class OperatorSite extends ImportSite {
  /** The working directory of the operator's commands. */
  readonly folder: string;
  private readonly connections = new Map<string, RecordedSshConnection>();
  private environment!: NodeJS.ProcessEnv;

  constructor(site: Site, engine: string) {
    super(site, engine);
    this.folder = join(site.directory, "operator");
  }

  override async build(): Promise<void> {
    await super.build();
    const { cluster, folder } = this;
    runSyncOrThrow("mkdir", "-p", `${folder}/state`, `${folder}/bin`, `${folder}/dumps`);
    runSyncOrThrow("ln", "-s", join(ROOT, "commands/bin.js"), `${folder}/bin/ha-cluster`);
    runSyncOrThrow("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", `${folder}/key`);
    writeFileSync(`${folder}/Pulumi.yaml`, "name: ha-cluster\nruntime: nodejs\n");
    await this.backupHost.mount(`${folder}/dumps`, "/dumps");
    const proxy = await this.startSshd(cluster.balancer, cluster.planned.internal);
    this.connections.set("lb-dc2", proxy);
    for (const [index, server] of cluster.servers.entries())
      this.connections.set(this.getNode(index).id, {
        ...(await this.startSshd(server, cluster.address(index))),
        proxy,
      });
    this.environment = await buildPulumiEnvironment({ state: `${folder}/state`, passphrase: "of the tests" });
    this.environment["PATH"] = `${folder}/bin:${this.environment["PATH"]!}`;
    await this.runPulumi(["stack", "init", "dev"]);
    // `import` reads the stack file, and requires a decision on backups and alerts.
    const keys = ["datacenters.dc1.availabilityZone=dc1", "backup=none", "monitoring.alerts=none"];
    await this.runPulumi(["config", "set-all", "--path", ...keys.map((key) => `--plaintext=${key}`)]);
    await this.saveState();
  }

  getNode(index: number): DatabaseNode {
    return this.cluster.plan.database!.nodes.find(({ address }) => address === this.cluster.address(index))!;
  }

  /** Records the current stack file as deployed. With `hasDeadBalancer`, the first load balancer refuses SSH. */
  async saveState(hasDeadBalancer = false): Promise<void> {
    const connections = new Map(this.connections);
    if (hasDeadBalancer) connections.set("lb-dc1", { ...connections.get("lb-dc2")!, port: 9 });
    // As components, the resources need no provider.
    const resources = stateOf(this.cluster.plan).map(({ urn, type, inputs, outputs }) => ({
      ...{ urn, type, outputs, custom: false },
      inputs: { ...inputs, connection: connections.get(getUrnName(urn).replace(/-config$/, "")) },
    }));
    const state = JSON.parse(await this.runPulumi(["stack", "export"])) as { deployment: object };
    await this.runPulumi(
      ["stack", "import"],
      JSON.stringify({ ...state, deployment: { ...state.deployment, resources } }),
    );
  }

  /** Runs a bash command line in the folder that the backup host has as /dumps. */
  shell(commandLine: string, input = ""): Promise<ShellResult> {
    return run(this.wrapCommandLine(commandLine), input, 600);
  }

  start(commandLine: string): StartedProcess {
    const [file, ...args] = this.wrapCommandLine(commandLine);
    return startProcess(file!, args);
  }

  /** Like {@link shell}, but the kernel kills the commands if together they need more memory than this. */
  async shellWithMemoryLimit(mebibytes: number, commandLine: string): Promise<ShellResult> {
    const lists = createCgroup(this.folder);
    for (const name of ["memory.limit_in_bytes", "memory.max"])
      for (const path of lists.map((list) => join(dirname(list), name)).filter(existsSync))
        writeFileSync(path, `${mebibytes}M`);
    // Join first, because `ip netns exec` hides the cgroups.
    const wrapper = ["sh", "-ec", `${lists.map((list) => `echo $$ >${list}; `).join("")}exec "$@"`, "sh"];
    return run([...wrapper, ...this.wrapCommandLine(commandLine)], "", 600).finally(() => removeCgroup(this.folder));
  }

  private wrapCommandLine(commandLine: string): string[] {
    const variables = Object.entries(this.environment)
      .filter(([name, value]) => value !== undefined && /^(PATH$|PULUMI_)/.test(name))
      .map(([name, value]) => `${name}=${value!}`);
    const bash = ["bash", "-o", "pipefail", "-c", commandLine];
    return [
      "ip",
      "netns",
      "exec",
      this.backupHost.namespace,
      "env",
      "-C",
      `${this.folder}/dumps`,
      ...variables,
      ...bash,
    ];
  }

  private runPulumi(args: string[], input = ""): Promise<string> {
    const stack = args[1] === "init" ? [] : ["--stack", "dev"];
    return execOrThrow("pulumi", [...args, ...stack, "--non-interactive"], {
      cwd: this.folder,
      env: this.environment,
      input,
    });
  }

  private async startSshd(machine: Machine, host: string): Promise<RecordedSshConnection> {
    const [privateKey, publicKey] = ["key", "key.pub"].map((name) => readFileSync(join(this.folder, name), "utf8"));
    const hostKey = await machine.output(`set -e
      useradd -m -s /bin/bash -p '*' ann; echo 'ann ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ann
      mkdir /home/ann/.ssh; echo '${publicKey!}' >/home/ann/.ssh/authorized_keys
      echo "127.0.1.1 $(hostname)" >>/etc/hosts
      ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key; systemctl restart ssh
      cut -d ' ' -f 1,2 /etc/ssh/ssh_host_ed25519_key.pub`);
    return { host, user: "ann", hostKey, privateKey: privateKey! };
  }
}
