import { readFileSync } from "node:fs";
import { onDemandScriptPath } from "../../../core/push/readNodeFiles.ts";
import type { DatabaseNodeStatus } from "../../../core/tiers/database/engine.ts";
import { SSH_FAILURE_EXIT_CODE } from "../../../clients/ssh/sshClient.ts";
import { SHOW_BACKENDS_COMMAND, buildShowDatabaseWriterCommand } from "../../../clients/ssh/balancers/haproxyStats.ts";
import {
  createPlan,
  type Plan,
  type InternalServer,
  listInternalServers,
  type PlannedLoadBalancer,
} from "../../../core/plan/plan.ts";
import { recoverDatabase } from "../../../commands/recover/database.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderDatabaseTlsFiles } from "../../../core/tiers/database/render/tls.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { renderDatabaseSecretFiles } from "../../../core/tiers/database/render/databaseFiles.ts";
import { renderServerFiles } from "../../../core/push/render/serverFiles.ts";
import type { BackupSecrets } from "../../../core/tiers/backup/backup.ts";
import {
  databaseCredentialsOf,
  databaseBackendOf,
  getDatabaseEngine,
  READERS_BACKEND,
} from "../../../core/tiers/database/engines.ts";
import { SAMPLES } from "../../support/samples.ts";
import type { RawStack } from "../../support/specs.ts";
import { assertDone } from "./databases.ts";
import { bootInternalBalancer } from "./internalBalancer.ts";
import type { Machine } from "./machine.ts";
import { testNetworkSpec } from "./rendered.ts";
import type { ShellResult } from "./shell.ts";
import type { Site } from "./site.ts";
import { waitForChecks } from "./waitForChecks.ts";

export const PASSWORD = "TheFirstPasswordOfTheTests";

/**
 * A database cluster with the real rendered configuration, behind one HAProxy machine that also runs the clients.
 * Servers are indexed in rollout order.
 */
export class TestDatabaseCluster {
  readonly servers: Machine[] = [];
  password = PASSWORD;
  /** The source of the TLS certificates. */
  derived = new DerivedSecrets("of the tests");
  backup?: BackupSecrets;
  userPasswords?: Record<string, string>;
  balancer!: Machine;
  protected readonly nodes: InternalServer[];
  /** The number in the name of the next machine. */
  bootCount = 0;
  private readonly site: Site;
  readonly engine: string;
  keys: object;
  otherKeys: RawStack;

  /**
   * @param keys the `database` section of the stack file
   * @param otherKeys the other stack file keys. If they define a witness, it is the last server.
   */
  constructor(site: Site, engine: string, keys: object = {}, otherKeys: RawStack = {}) {
    this.site = site;
    this.engine = engine;
    this.keys = keys;
    this.otherKeys = otherKeys;
    this.nodes = listInternalServers(this.plan).slice(0, 3);
  }

  async bootstrap(indexes = [0, 1, 2]): Promise<this> {
    this.balancer = await bootInternalBalancer(this.site, this.planned, this.plan.internal.vip, "database");
    return this.bootstrapOnNewMachines(indexes);
  }

  /** Powers off any existing servers, and bootstraps a new cluster on new machines. */
  async bootstrapOnNewMachines(indexes = [0, 1, 2]): Promise<this> {
    for (const machine of this.servers) machine.powerOff();
    await Promise.all(indexes.map((index) => this.createServer(index)));
    await this.servers[0]!.output(`/opt/ha-cluster/${getDatabaseEngine(this).bootstrapScript}`);
    for (const index of indexes) assertDone(await this.push(index));
    return this;
  }

  get plan(): Plan {
    return createPlan(testNetworkSpec({ database: { engine: this.engine, ...this.keys }, ...this.otherKeys }));
  }

  /** The load balancer of dc1, the datacenter that tests never remove. */
  get planned(): PlannedLoadBalancer {
    return this.plan.loadBalancers.find(({ id }) => id === "lb-dc1")!;
  }

  address(index: number): string {
    return this.nodes[index]!.internal;
  }

  /** Boots a new machine for this server index, and pushes its secrets. */
  async createServer(index: number): Promise<Machine> {
    const machine = (this.servers[index] = await this.site.boot(`db${this.bootCount++}`, ["internal"]));
    machine.installScripts(this.engine);
    await machine.output(
      `ip link set eth0 address 02:00:00:00:00:2${index} && ip addr add ${this.address(index)}/26 dev eth0`,
    );
    assertDone(await this.pushSecrets(index));
    return machine;
  }

  push(index: number, edit = (text: string): string => text): Promise<ShellResult> {
    const planned = this.plan;
    const node = listInternalServers(planned).find(({ id }) => id === this.nodes[index]!.id)!;
    return this.servers[index]!.push(node.role, "files", edit(bundleFiles(renderServerFiles(planned, node, SAMPLES))));
  }

  pushSecrets(index: number): Promise<ShellResult> {
    const { role } = this.nodes[index]!;
    const files = role === "witness" ? [] : renderDatabaseSecretFiles(this.plan.database!, this.password, this);
    return this.servers[index]!.push(
      role,
      "secrets",
      bundleFiles([...files, ...renderDatabaseTlsFiles(this.plan, role, this.derived)]),
    );
  }

  /** Runs a script from `on-demand/`, preceded by the shell code in `before`. */
  runOnDemandScript(index: number, name: string, before = ""): Promise<ShellResult> {
    return this.servers[index]!.run(
      "sh -s -- app",
      before + readFileSync(onDemandScriptPath(this.engine, name), "utf8"),
    );
  }

  /** Reads a node's status in the same way as `verify`. */
  async readStatus(index: number): Promise<DatabaseNodeStatus> {
    const lines = assertDone(await this.runOnDemandScript(index, "inspect.sh")).stdout.matchAll(/^(\S+) ?(.*)$/gm);
    return getDatabaseEngine(this).parseStatus(new Map([...lines].map(([, key, value]) => [key!, value!])))!;
  }

  /** Runs `ha-cluster recover database` with a fake cloud that reports these servers as deleted. */
  recover(...gone: number[]): Promise<string> {
    const planned = this.plan;
    const plannedNodes = this.nodes.filter((node) => listInternalServers(planned).some(({ id }) => id === node.id));
    const machines = plannedNodes.map((node, index) => ({
      ...{ id: node.id, name: node.hostname, role: node.role, server: { id: `${index}`, urn: "" } },
      files: renderServerFiles(planned, node, SAMPLES).map((file) => ({
        ...file,
        owner: "root:root",
        part: "config" as const,
      })),
    }));
    const run = async (name: string, command: string) => {
      const index = this.nodes.findIndex(({ hostname }) => hostname === name);
      return gone.includes(index)
        ? { code: SSH_FAILURE_EXIT_CODE, stdout: "", stderr: "" }
        : this.servers[index]!.run(command);
    };
    const actions = { fleet: { run }, lostServers: [], log: () => undefined, confirm: () => Promise.resolve(true) };
    return recoverDatabase(machines, {
      ...actions,
      readNovaStatus: (index) => Promise.resolve(gone.includes(Number(index)) ? undefined : "ACTIVE"),
    });
  }

  /** Runs a shell command with the application's database variables. */
  readonly runAsClient = (script: string, password = this.password): Promise<string> => {
    const { database } = this.plan;
    const credentials = `DATABASE_USER=${databaseCredentialsOf(database!, password).user ?? database!.user} DATABASE_PASSWORD=${password}`;
    return this.balancer.output(
      `export DATABASE_HOST=${database!.address} DATABASE_PORT=${database!.port} DATABASE_NAME=app ${credentials}\n${script}`,
    );
  };

  /**
   * Waits until these servers are healthy, and HAProxy reports as many of them UP as the engine requires.
   * @returns the index of the writer
   */
  async waitForWriter(serving = [0, 1, 2]): Promise<number> {
    const names = this.nodes.map(({ hostname }) => hostname);
    const databases = serving.filter((index) => this.nodes[index]!.role === "database");
    const count = getDatabaseEngine(this).writerSelection === "elected" ? 1 : databases.length;
    let up: string[] = [];
    const checkBalancer = async (): Promise<string> => {
      const listUp = `${SHOW_BACKENDS_COMMAND} | awk '$1 != "${READERS_BACKEND}" && $2 != "BACKEND" && / UP$/ { print $2 }'`;
      up = (await this.balancer.output(listUp)).split("\n");
      return up.length === count && up.every((each) => names.includes(each)) ? "" : `UP in HAProxy: ${up.join()}`;
    };
    const checks = serving.map(
      (index) => async () => (await this.servers[index]!.patch(this.nodes[index]!.role, "serves")).text,
    );
    const checkEngine = async () => (await this.findHealthProblem?.(databases)) ?? "";
    await waitForChecks("one writer and healthy peers", [checkBalancer, ...checks, checkEngine], 120);
    const recorded = await this.balancer.output(buildShowDatabaseWriterCommand(databaseBackendOf(this)));
    return names.indexOf(up.includes(recorded) ? recorded : up[0]!);
  }

  /** An additional, engine-specific health check. Returns the problem, or an empty string. */
  protected findHealthProblem?(serving: number[]): Promise<string>;
}
