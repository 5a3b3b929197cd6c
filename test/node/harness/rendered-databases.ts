import { readFileSync } from "node:fs";
import { onDemandScriptPath } from "../../../core/scripts/readNodeFiles";
import type { DatabaseNodeStatus } from "../../../core/tiers/database/engine";
import { SSH_FAILED } from "../../../clients/ssh/fleet";
import { SHOW_BACKENDS, showStickyWriter } from "../../../clients/haproxyStats";
import { until } from "../../../clients/poll";
import {
  createPlan,
  type Plan,
  type InternalServer,
  listInternalServers,
  type PlannedLoadBalancer,
} from "../../../core/plan/plan";
import { recoverDatabase } from "../../../operations/recover/database";
import { bundleFiles } from "../../../core/render/bundle";
import { databaseTlsFiles } from "../../../core/render/databaseTls";
import { DerivedSecrets } from "../../../core/secrets/derive";
import { databaseSecretFiles, renderServerFiles } from "../../../core/render/files";
import type { BackupSecrets } from "../../../core/tiers/backup/backup";
import {
  databaseCredentialsOf,
  databaseBackendOf,
  engineOf,
  READERS_BACKEND,
} from "../../../core/tiers/database/engines";
import { SAMPLES } from "../../support/samples";
import type { Raw } from "../../support/specs";
import { assertDone } from "./databases";
import { bootInner } from "./internalBalancer";
import type { Machine } from "./machine";
import { renderedSpec } from "./rendered";
import type { Result } from "./shell";
import type { Site } from "./site";

export const PASSWORD = "TheFirstPasswordOfTheTests";

/**
 * A database cluster with the real rendered configuration, behind one HAProxy machine that also runs the clients.
 * Servers are indexed in rollout order.
 */
export class RenderedDatabases {
  readonly servers: Machine[] = [];
  password = PASSWORD;
  /** The source of the TLS certificates. */
  derived = new DerivedSecrets("of the tests");
  backup?: BackupSecrets;
  userPasswords?: Record<string, string>;
  balancer!: Machine;
  protected readonly nodes: InternalServer[];
  private made = 0;

  /**
   * @param keys the `database` section of the stack file
   * @param otherKeys the other stack file keys. If they define a witness, it is the last server.
   */
  constructor(
    private readonly site: Site,
    readonly engine: string,
    public keys: object = {},
    public rest: Raw = {},
  ) {
    this.nodes = listInternalServers(this.plan).slice(0, 3);
  }

  async found(places = [0, 1, 2]): Promise<this> {
    this.balancer = await bootInner(this.site, this.planned, this.plan.internal.vip, "database");
    return this.foundAnew(places);
  }

  /** Powers off any existing servers, and bootstraps a new cluster on new machines. */
  async foundAnew(places = [0, 1, 2]): Promise<this> {
    for (const machine of this.servers) machine.powerOff();
    await Promise.all(places.map((at) => this.make(at)));
    await this.servers[0]!.output(`/opt/ha-cluster/${engineOf(this).bootstrapScript}`);
    for (const at of places) assertDone(await this.push(at));
    return this;
  }

  get plan(): Plan {
    return createPlan(renderedSpec({ database: { engine: this.engine, ...this.keys }, ...this.rest }));
  }

  /** The load balancer of dc1, the datacenter that tests never remove. */
  get planned(): PlannedLoadBalancer {
    return this.plan.loadBalancers.find(({ id }) => id === "lb-dc1")!;
  }

  address(at: number): string {
    return this.nodes[at]!.internal;
  }

  /** Boots a new machine for this server index, and pushes its secrets. */
  async make(at: number): Promise<Machine> {
    const machine = (this.servers[at] = await this.site.boot(`db${this.made++}`, ["internal"]));
    machine.hasScripts(this.engine);
    await machine.output(
      `ip link set eth0 address 02:00:00:00:00:2${at} && ip addr add ${this.address(at)}/26 dev eth0`,
    );
    assertDone(await this.pushSecrets(at));
    return machine;
  }

  push(at: number, edit = (text: string): string => text): Promise<Result> {
    const planned = this.plan;
    const node = listInternalServers(planned).find(({ id }) => id === this.nodes[at]!.id)!;
    return this.servers[at]!.push(node.role, "files", edit(bundleFiles(renderServerFiles(planned, node, SAMPLES))));
  }

  pushSecrets(at: number): Promise<Result> {
    const { role } = this.nodes[at]!;
    const files = role === "witness" ? [] : databaseSecretFiles(this.plan.database!, this.password, this);
    return this.servers[at]!.push(
      role,
      "secrets",
      bundleFiles([...files, ...databaseTlsFiles(this.plan, role, this.derived)]),
    );
  }

  /** Runs a script from `on-demand/`, preceded by the shell code in `before`. */
  visit(at: number, name: string, before = ""): Promise<Result> {
    return this.servers[at]!.run("sh -s -- app", before + readFileSync(onDemandScriptPath(this.engine, name), "utf8"));
  }

  /** Reads a node's status in the same way as `verify`. */
  async state(at: number): Promise<DatabaseNodeStatus> {
    const lines = assertDone(await this.visit(at, "inspect.sh")).stdout.matchAll(/^(\S+) ?(.*)$/gm);
    return engineOf(this).parseStatus(new Map([...lines].map(([, key, value]) => [key!, value!])))!;
  }

  /** Runs `ha-cluster recover database` with a fake cloud that reports these servers as deleted. */
  recover(...gone: number[]): Promise<string> {
    const planned = this.plan;
    const there = this.nodes.filter((node) => listInternalServers(planned).some(({ id }) => id === node.id));
    const machines = there.map((node, at) => ({
      ...{ id: node.id, name: node.hostname, role: node.role, server: { id: `${at}`, urn: "" } },
      files: renderServerFiles(planned, node, SAMPLES).map((file) => ({
        ...file,
        owner: "root:root",
        part: "config" as const,
      })),
    }));
    const run = async (name: string, command: string) => {
      const at = this.nodes.findIndex(({ hostname }) => hostname === name);
      return gone.includes(at) ? { code: SSH_FAILED, stdout: "", stderr: "" } : this.servers[at]!.run(command);
    };
    const hands = { fleet: { run }, named: [], say: () => undefined, agreed: () => Promise.resolve(true) };
    return recoverDatabase(machines, {
      ...hands,
      statusOf: (at) => Promise.resolve(gone.includes(Number(at)) ? undefined : "ACTIVE"),
    });
  }

  /** Runs a shell command with the application's database variables. */
  readonly client = (script: string, password = this.password): Promise<string> => {
    const { database } = this.plan;
    const told = `DATABASE_USER=${databaseCredentialsOf(database!, password).user ?? database!.user} DATABASE_PASSWORD=${password}`;
    return this.balancer.output(
      `export DATABASE_HOST=${database!.address} DATABASE_PORT=${database!.port} DATABASE_NAME=app ${told}\n${script}`,
    );
  };

  /**
   * Waits until these servers are healthy, and HAProxy reports as many of them UP as the engine requires.
   * @returns the index of the writer
   */
  async writer(serving = [0, 1, 2]): Promise<number> {
    const names = this.nodes.map(({ hostname }) => hostname);
    const databases = serving.filter((at) => this.nodes[at]!.role === "database");
    const count = engineOf(this).writer === "elected" ? 1 : databases.length;
    const look = async (): Promise<string[]> => {
      const lacks = await Promise.all(serving.map((at) => this.servers[at]!.patch(this.nodes[at]!.role, "serves")));
      const up = `${SHOW_BACKENDS} | awk '$1 != "${READERS_BACKEND}" && $2 != "BACKEND" && / UP$/ { print $2 }'`;
      const said = lacks.map(({ text }) => text).join("") + ((await this.lacks?.(databases)) ?? "");
      return (said + (await this.balancer.output(up))).split("\n");
    };
    const fits = (said: string[]): boolean => said.length === count && said.every((each) => names.includes(each));
    const up = await until("one writer and healthy peers", look, fits, { seconds: 120, every: 500 });
    const recorded = await this.balancer.output(showStickyWriter(databaseBackendOf(this)));
    return names.indexOf(up.includes(recorded) ? recorded : up[0]!);
  }

  /** An additional, engine-specific health check. Returns the problem, or an empty string. */
  protected lacks?(serving: number[]): Promise<string>;
}
