import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseDocument } from "yaml";
import "../../../dev/harness/isolateEnvironment.ts";
import { exec } from "../../../clients/process/exec.ts";
import { LAB_PASSPHRASE, ROOT } from "../../../dev/harness/lab/paths.ts";
import { buildPulumiEnvironment } from "../../../clients/pulumi/stack.ts";
import type { HostInstallation } from "../../../core/hosts/render/hostInstallation.ts";
import { Traffic } from "../../../commands/drill/traffic/traffic.ts";
import { findImage } from "./image.ts";
import { Machine } from "./machine.ts";
import { run, runSyncOrThrow, type ShellResult } from "./shell.ts";
import { Site } from "./site.ts";

/** The addresses of the stack file that `init --dedicated` writes. */
export const GATEWAY = { ipv4: "203.0.113.1", ipv6: "2001:db8:45::1" };
export const VIP = { ipv4: "203.0.113.100", ipv6: "2001:db8:45:67bb::1" };

/** What the tutorial adds to the stack file for IPv6, by path. */
export const IPV6_SETTINGS = {
  "external.ipv6": { prefix: "2001:db8:45::/48", gateway: GATEWAY.ipv6 },
  "external.vipRanges": ["203.0.113.96/28", "2001:db8:45:67bb::/64"],
  "vips.www.ipv6": VIP.ipv6,
};

const STACK = "acme";

/**
 * Containers that stand in for an operator's virtual machines, and a Pulumi project for them. The operator, the clients
 * and the gateway share a namespace on the external network, which has no link to the host.
 */
export class DedicatedSite {
  readonly site = Site.open();
  readonly project = join(this.site.directory, "project");
  readonly stackFile = join(this.project, `Pulumi.${STACK}.yaml`);
  /** The files that every new host gets besides those for cloud-init. */
  readonly extraFiles: Record<string, string> = {};
  /** Gives each new host a sparse disk of its own, such as `100G`. */
  diskSize?: string;
  private readonly outside = this.site.addNamespace("outside", ["external"]);
  private readonly hosts = new Map<string, Machine>();
  private readonly services: ChildProcess[] = [];
  private env: NodeJS.ProcessEnv = {};
  private readonly image: string;

  /** @param image the root directory of the hosts' image */
  constructor(image = findImage()) {
    this.image = image;
    for (const address of [`${GATEWAY.ipv4}/24`, "192.0.2.1/32", `${GATEWAY.ipv6}/48`])
      runSyncOrThrow("ip", "-n", this.outside, "addr", "add", address, "dev", "eth0");
    // The operator's connections come from the network that the stack file's `ssh.allowedFrom` names.
    runSyncOrThrow("ip", "-n", this.outside, "route", "replace", "203.0.113.0/24", "dev", "eth0", "src", "192.0.2.1");
  }

  /** Runs `init --dedicated`. Unless the package is installed in {@link project}, the commands come from this checkout. */
  async init(...options: string[]): Promise<void> {
    const state = join(this.site.directory, "state");
    for (const folder of [state, this.project]) mkdirSync(folder, { recursive: true });
    const environment = { HA_CLUSTER_SSH_TIMEOUT: "30" };
    this.env = await buildPulumiEnvironment({ state, passphrase: LAB_PASSPHRASE, environment });
    await assertSuccess(this.runAsOperator([this.cliPath, "init", "--dedicated", "--stack", STACK, ...options]));
  }

  /** Sets keys of the stack file by path, such as `vips.www.ipv6`. Undefined removes a key. */
  configure(values: Record<string, unknown>): void {
    const document = parseDocument(readFileSync(this.stackFile, "utf8"));
    for (const [key, value] of Object.entries(values)) {
      const path = ["config", ...`ha-cluster:${key}`.split(".")];
      if (value === undefined) document.deleteIn(path);
      else document.setIn(path, document.createNode(value));
    }
    writeFileSync(this.stackFile, document.toString({ lineWidth: 0 }));
  }

  async setSecret(key: string, value: string): Promise<void> {
    await assertSuccess(this.tryPulumi(["config", "set", "--secret", "--path", `ha-cluster:${key}`], value));
  }

  /** Installs or reinstalls hosts from the generated cloud-init files: those with these IDs, or else all. */
  async install(...ids: string[]): Promise<void> {
    const { stdout } = await this.cli("hosts", "list", "--json", "--cloud-init", "hosts");
    const { hosts } = JSON.parse(stdout) as { hosts: HostInstallation[] };
    const installations = hosts
      .filter(({ id }) => ids.length === 0 || ids.includes(id))
      .map(async (host) => {
        const read = (kind: string) =>
          readFileSync(join(this.project, "hosts", `${host.hostname}-${kind}.yaml`), "utf8");
        const machine = this.hosts.get(host.id) ?? this.createHost(host);
        const files = {
          ...this.extraFiles,
          "/etc/cloud/cloud.cfg.d/99_nocloud.cfg": "datasource_list: [NoCloud, None]\n",
          "/var/lib/cloud/seed/nocloud/user-data": read("user"),
          "/var/lib/cloud/seed/nocloud/meta-data": read("meta"),
          "/var/lib/cloud/seed/nocloud/network-config": read("network"),
        };
        await machine.install(this.image, files, this.diskSize);
        // A host with a database is refused, and the image's preinstalled packages have created empty ones.
        await machine.output("rm -rf /var/lib/mysql/* /var/lib/postgresql/*/main/*");
      });
    await Promise.all(installations);
  }

  host(id: string): Machine {
    return this.hosts.get(id)!;
  }

  /** Runs `ha-cluster`, which must succeed. */
  cli(...args: string[]): Promise<ShellResult> {
    return assertSuccess(this.tryCli(...args));
  }

  tryCli(...args: string[]): Promise<ShellResult> {
    return this.runAsOperator([this.cliPath, ...args, ...this.stackOptions]);
  }

  /** Runs `pulumi`, which must succeed. */
  pulumi(...args: string[]): Promise<ShellResult> {
    return assertSuccess(this.tryPulumi(args));
  }

  up(): Promise<ShellResult> {
    return assertSuccess(this.tryUp());
  }

  tryUp(): Promise<ShellResult> {
    return this.tryPulumi(["up", "--yes", "--skip-preview", "--suppress-outputs"]);
  }

  /** Wraps a command so that it runs outside the cluster. */
  readonly fromOutside = (...command: string[]): [string, string[]] => [
    "ip",
    ["netns", "exec", this.outside, ...command],
  ];

  /** Starts a server outside the cluster, until {@link close}. */
  serve(...command: string[]): void {
    this.services.push(spawn(...this.fromOutside("setpriv", "--pdeathsig", "TERM", ...command), { stdio: "ignore" }));
  }

  /** Sends a request to a VIP, and returns the HTTP status, or 0 if there is no response. */
  async request(path: string, method = "GET", family: keyof typeof VIP = "ipv4"): Promise<number> {
    const options = ["-s", "-m", "5", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", "-X", method];
    return Number((await run(this.fromOutside("curl", ...options, urlOf(family, path)).flat())).stdout);
  }

  startTraffic(): Traffic {
    return Traffic.start([{ url: urlOf("ipv4", "/") }], { perSecond: 10, timeout: 10_000, via: this.fromOutside });
  }

  close(): void {
    for (const service of this.services) service.kill();
    this.site.close();
  }

  private get isPackageInstalled(): boolean {
    return existsSync(join(this.project, "node_modules"));
  }

  private get cliPath(): string {
    return this.isPackageInstalled ? join(this.project, "node_modules/.bin/ha-cluster") : join(ROOT, "commands/bin.js");
  }

  /** A checkout is its own Pulumi project. */
  private get stackOptions(): string[] {
    return this.isPackageInstalled ? [] : ["--stack", STACK, "--config-file", this.stackFile];
  }

  private tryPulumi(args: string[], input = ""): Promise<ShellResult> {
    const folder = this.isPackageInstalled ? this.project : ROOT;
    return this.runAsOperator(["pulumi", "--cwd", folder, "--non-interactive", ...args, ...this.stackOptions], input);
  }

  private createHost({ id, interfaces }: HostInstallation): Machine {
    const namespace = this.site.addNamespace(
      id,
      interfaces.map(({ network }) => network),
    );
    for (const { name, macAddress } of interfaces)
      runSyncOrThrow("ip", "-n", namespace, "link", "set", name, "address", macAddress);
    const machine = new Machine(
      id,
      namespace,
      interfaces.map(({ name }) => name),
      join(this.site.directory, id),
    );
    this.site.machines.push(machine);
    this.hosts.set(id, machine);
    return machine;
  }

  private async runAsOperator(command: string[], input = ""): Promise<ShellResult> {
    const result = await exec(...this.fromOutside(...command), {
      cwd: this.project,
      env: this.env,
      input,
      timeout: 1_800_000,
    });
    return { ...result, text: result.stdout + result.stderr };
  }
}

function urlOf(family: keyof typeof VIP, path: string): string {
  return `http://${family === "ipv6" ? `[${VIP.ipv6}]` : VIP.ipv4}${path}`;
}

async function assertSuccess(running: Promise<ShellResult>): Promise<ShellResult> {
  const result = await running;
  assert.equal(result.code, 0, result.stderr.slice(-3000) + result.stdout.slice(-5000));
  return result;
}
