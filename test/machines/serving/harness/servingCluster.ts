import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { until } from "../../../../clients/process/poll.ts";
import type { PlannedAppServer } from "../../../../core/plan/plan.ts";
import { dualStack, type RawStack } from "../../../support/specs.ts";
import { allowSampleApp, bootApp, pushApp } from "../../harness/apps.ts";
import {
  assertDone,
  balancerSecretsBundle,
  ExternalClient,
  generateCertificate,
} from "../../harness/load-balancers.ts";
import type { Machine } from "../../harness/machine.ts";
import { IPV4_ONLY, RENDERED_VIPS } from "../../harness/rendered.ts";
import { Site } from "../../harness/site.ts";
import { APPLICATIONS } from "./applications.ts";
import type { ClientPlan } from "./clients.ts";
import type { RenderedCluster } from "./renderCluster.ts";

export const SITE_URL = `http://${RENDERED_VIPS[0]!}`;

/** The memory of the default flavor, with which a server takes {@link WORKERS} concurrent requests. */
const SERVER_MEMORY = "2G";
export const WORKERS = 24;

/** Returns a stack file that runs the runtime's test application. */
export function buildServingStack(runtime: string, keys: RawStack = {}): RawStack {
  return dualStack({
    ...IPV4_ONLY,
    internal: { cidr: "198.51.100.0/24", vip: "198.51.100.200" },
    appServers: { app: { runtime, ...APPLICATIONS[runtime]!.keys } },
    ...keys,
  });
}

export async function writeFiles(machine: Machine, folder: string, files: Record<string, string>): Promise<void> {
  const commands = Object.entries(files).map(
    ([path, text]) =>
      `echo ${Buffer.from(text).toString("base64")} | base64 -d | install -D /dev/stdin ${folder}/${path}`,
  );
  assertDone(await machine.run(`rm -rf ${folder} && sh -e`, commands.join("\n")));
}

function installAppScripts(machine: Machine, { appScripts }: RenderedCluster): Promise<void> {
  return writeFiles(machine, "/opt/ha-cluster", appScripts);
}

export interface DeployOptions {
  /** Runs on each application server before its first push. */
  prepare?: (app: Machine) => Promise<void>;
  /** A release to run instead of the runtime's test application. It must answer / with "page". */
  files?: Record<string, string>;
  images?: { balancer: string; apps: string };
}

/** A load balancer, application servers that run a test application, and a network of clients. */
export class ServingCluster {
  readonly apps: Machine[] = [];
  readonly site: Site;
  readonly client: ExternalClient;
  readonly balancer: Machine;

  private constructor(site: Site, client: ExternalClient, balancer: Machine) {
    this.site = site;
    this.client = client;
    this.balancer = balancer;
  }

  static async deploy(rendered: RenderedCluster, options: DeployOptions = {}): Promise<ServingCluster> {
    const site = Site.open();
    try {
      site.image = options.images?.balancer ?? site.image;
      const balancer = await site.boot("lb1", ["external", "internal"]);
      site.image = options.images?.apps ?? site.image;
      const cluster = new ServingCluster(site, ExternalClient.create(site), balancer);
      const { appServers, loadBalancers } = rendered.plan;
      const secrets = balancerSecretsBundle(await generateCertificate(balancer, "www"));
      assertDone(await balancer.push("load-balancer", "secrets", secrets));
      const nodes = appServers.filter(({ group }) => group === "app");
      cluster.apps.push(...(await Promise.all(nodes.map((node) => cluster.deployApp(rendered, node, options)))));
      assertDone(await balancer.push("load-balancer", "files", rendered.bundles[loadBalancers[0]!.id]!));
      await cluster.waitUntilServing();
      return cluster;
    } catch (error) {
      site.close();
      throw error;
    }
  }

  async deployApp(
    rendered: RenderedCluster,
    node: PlannedAppServer,
    { prepare, files = APPLICATIONS[node.runtime]!.files }: DeployOptions = {},
  ): Promise<Machine> {
    const machine = await bootApp(this.site, node.id, node);
    const { folder } = APPLICATIONS[node.runtime]!;
    await installAppScripts(machine, rendered);
    await writeFiles(machine, "/root/release", { ...files, [`${folder}/site.css`]: "x".repeat(10_000) });
    await machine.output(`set -e; cd /root; seq 3000000 >release/${folder}/large.bin; tar -cf release.tar -C release .
/opt/ha-cluster/bring-release.sh one tar $(sha256sum <release.tar | cut -c1-64) 30000 release.tar`);
    machine.setMemoryLimit(SERVER_MEMORY);
    for (const unit of ["app", "app-php"])
      await writeFiles(machine, `/run/systemd/system/${unit}.service.d`, {
        "test.conf": `[Service]\nMemoryMax=${SERVER_MEMORY}\n`,
      });
    await prepare?.(machine);
    await allowSampleApp(machine);
    assertDone(await pushApp(machine, node, rendered.bundles[node.id]));
    return machine;
  }

  /** Reads a column of the load balancer's statistics for each server of the service `web`. */
  async readStatistic(name: string): Promise<string[]> {
    const csv = await this.balancer.output("/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show stat -1 4 -1'");
    const [header, ...rows] = csv.split("\n").map((line) => line.split(","));
    return rows.filter(([backend]) => backend === "web").map((row) => row[header!.indexOf(name)]!);
  }

  async waitForStatus(status: "UP" | "DOWN"): Promise<void> {
    const isReached = (all: string[]): boolean => all.every((each) => each === status);
    await until(`the servers to be ${status}`, () => this.readStatistic("status"), isReached, {
      seconds: 30,
      intervalMs: 500,
    });
  }

  async waitUntilServing(): Promise<void> {
    await this.waitForStatus("UP");
    await until(
      "a page",
      () => this.get("/"),
      (body) => body === "page",
      { seconds: 60 },
    );
  }

  get(path: string): Promise<string> {
    return this.client.get(SITE_URL + path, 10);
  }

  /** Runs `action` once all clients have started. Returns how often each outcome occurred; see clients.ts. */
  async withClients(plan: ClientPlan, action: () => Promise<unknown>): Promise<Record<string, number>> {
    const program = [join(import.meta.dirname, "clients.ts"), JSON.stringify(plan)];
    const child = spawn(...this.client.wrapCommand(process.execPath, ...program), {
      stdio: ["pipe", "pipe", "inherit"],
    });
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    try {
      await lines.next();
      await action();
      child.stdin.end();
      return JSON.parse((await lines.next()).value as string) as Record<string, number>;
    } finally {
      child.kill();
    }
  }
}
