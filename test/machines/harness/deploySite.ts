import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { exec, type ExecOptions, type ExecResult } from "../../../clients/process/exec.ts";
import { SHOW_BACKENDS_COMMAND } from "../../../clients/ssh/balancers/haproxyStats.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import type { ConfigFile } from "../../../core/base/file.ts";
import { createPlan, type Plan } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderAppServerFiles } from "../../../core/tiers/app/render/server.ts";
import { renderLoadBalancerFiles } from "../../../core/tiers/balancer/render/balancerFiles.ts";
import type { DeployTarget } from "../../../commands/deploy/deployTarget.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { SAMPLES } from "../../support/samples.ts";
import type { RawStack } from "../../support/specs.ts";
import { allowSampleApp, bootApp, pushApp } from "./apps.ts";
import { assertDone, balancerSecretsBundle, ExternalClient, generateCertificate } from "./load-balancers.ts";
import type { Machine } from "./machine.ts";
import { testNetworkSpec } from "./rendered.ts";
import { runSyncOrThrow } from "./shell.ts";
import { Site } from "./site.ts";

/** A load balancer, a group with deploy keys, and a developer's folder with those keys and the target file. */
export class DeploySite {
  readonly site = Site.open();
  readonly folder = temporaryFolder();
  readonly client = ExternalClient.create(this.site);
  readonly target: DeployTarget = { version: 1, group: "app", loadBalancers: [], servers: [] };
  readonly apps: Machine[] = [];
  /** What was last pushed to each of `apps`. */
  pushed: { id: string; files: ConfigFile[] }[] = [];
  balancer!: Machine;
  /** The keys that the next push authorizes. */
  keyNames = ["ann", "ci"];
  /** Other top-level keys of the stack file. */
  stack: RawStack = {};
  /** Runs on a new application server before its first push. */
  prepareServer?: (machine: Machine) => Promise<void>;
  readonly group: RawStack;

  constructor(group: RawStack, image?: string) {
    this.group = group;
    this.site.image = image ?? this.site.image;
    for (const name of this.keyNames)
      runSyncOrThrow("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", this.path(name));
  }

  path(name: string): string {
    return join(this.folder.path, name);
  }

  /** Boots the load balancer and the first application server. */
  async boot(): Promise<void> {
    this.balancer = await this.site.boot("lb1", ["external", "internal"]);
    const secrets = balancerSecretsBundle(await generateCertificate(this.balancer, "www"));
    assertDone(await this.balancer.push("load-balancer", "secrets", secrets));
    this.target.loadBalancers.push(await startSshd(this.balancer, this.plan(1).loadBalancers[0]!.external.ipv4));
    await this.addServer();
    this.exportTarget();
  }

  async addServer(image = this.site.image): Promise<void> {
    this.site.image = image;
    const count = this.apps.length + 1;
    const node = this.plan(count).appServers.at(-1)!;
    const machine = await bootApp(this.site, `app${count}`, node);
    await this.prepareServer?.(machine);
    this.apps.push(machine);
    this.target.servers.push(await startSshd(machine, node.internal));
    if (count === 1) await allowSampleApp(machine);
    await Promise.all([this.pushBalancer(), this.pushApps()]);
    await until(
      `${count} servers in rotation`,
      () => this.balancer.run(`${SHOW_BACKENDS_COMMAND} | grep -c '^web app.* UP'`),
      ({ stdout }) => Number(stdout) === count,
      { seconds: 60 },
    );
  }

  exportTarget(): void {
    writeFileSync(this.path("deploy-target.json"), JSON.stringify(this.target));
  }

  async pushBalancer(): Promise<void> {
    const plan = this.plan(this.apps.length);
    const files = bundleFiles(renderLoadBalancerFiles(plan, plan.loadBalancers[0]!));
    assertDone(await this.balancer.push("load-balancer", "files", files));
  }

  async pushApps(): Promise<void> {
    // The site has no database, for which a migration would wait.
    const plan = { ...this.plan(this.apps.length), database: undefined } as Plan;
    const secrets = this.group["secrets"] as Record<string, string> | undefined;
    this.pushed = plan.appServers.map((node) => ({ id: node.id, files: renderAppServerFiles(plan, node, SAMPLES) }));
    for (const [index, node] of plan.appServers.entries())
      assertDone(await pushApp(this.apps[index]!, node, bundleFiles(this.pushed[index]!.files), secrets));
  }

  /** Runs a program as the developer, with the key `ci` and no other settings in the environment. */
  run(command: string[], options: ExecOptions = {}): Promise<ExecResult> {
    const env = { PATH: "/usr/sbin:/usr/bin", HA_CLUSTER_DEPLOY_KEY: readFileSync(this.path("ci"), "utf8").trim() };
    return exec(...this.client.wrapCommand(...command), { cwd: this.folder.path, env, timeout: 180_000, ...options });
  }

  cli(...args: string[]): Promise<ExecResult> {
    return this.run([...HA_CLUSTER, ...args]);
  }

  close(): void {
    this.site.close();
    this.folder.remove();
  }

  private plan(serverCount: number): Plan {
    const keys = this.keyNames.map((name) => [name, readFileSync(this.path(`${name}.pub`), "utf8")] as const);
    const app = { ...this.group, deployKeys: Object.fromEntries(keys) };
    const plan = createPlan(testNetworkSpec({ ...this.stack, appServers: { app } }));
    const nodes = plan.appServers.slice(0, serverCount);
    const appServers = nodes.map((node, index) => ({
      ...node,
      hostname: `app${index + 1}`,
      neighbours: nodes.filter((other) => other !== node).map(({ internal }) => internal),
    }));
    // As in a real cluster, the load balancers list the servers that exist, under the names in the target file.
    for (const backend of plan.loadBalancers[0]!.haproxy.backends)
      backend.servers = backend.servers.flatMap((server) => {
        const index = plan.appServers.findIndex(({ internal }) => internal === server.address);
        return index < 0 ? server : index < serverCount ? { ...server, name: `app${index + 1}` } : [];
      });
    return { ...plan, appServers };
  }
}

export const HA_CLUSTER = [process.execPath, join(ROOT, "commands/bin.js")];

async function startSshd(machine: Machine, address: string): Promise<DeployTarget["servers"][number]> {
  const hostKey = await machine.output(`set -e
    ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key; systemctl start ssh
    echo "127.0.1.1 $(hostname)" >>/etc/hosts
    cut -d ' ' -f 1,2 /etc/ssh/ssh_host_ed25519_key.pub`);
  return { name: machine.name, address, hostKey };
}
