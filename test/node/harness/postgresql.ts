import { readFileSync } from "node:fs";
import { visitor } from "../../../node/files";
import { until } from "../../../operate/poll";
import { plan, type Plan, type PlannedLoadBalancer } from "../../../plan/plan";
import { bundle } from "../../../render/bundle";
import { databaseSecretFiles, filesOf } from "../../../render/files";
import { accountOf } from "../../../tiers/database/engines";
import { SAMPLES } from "../../support/samples";
import type { Raw } from "../../support/specs";
import { assertDone } from "./databases";
import { bootInner } from "./inner";
import type { Machine } from "./machine";
import { renderedSpec } from "./rendered";
import type { Result } from "./shell";
import type { Site } from "./site";

export const PASSWORD = "TheFirstPasswordOfTheTests";

/** Databases as the program renders them, by their order in a rollout, behind one haproxy on which clients run too. */
export class Postgres {
  readonly servers: Machine[] = [];
  /** Of `database` in the stack file, and what else that has. */
  keys: object = {};
  rest: Raw = {};
  password = PASSWORD;
  balancer!: Machine;
  private readonly nodes = this.plan.databases;
  private made = 0;

  private constructor(private readonly site: Site) {}

  static async build(site: Site, keys: object = {}): Promise<Postgres> {
    const cluster = new Postgres(site);
    cluster.keys = keys;
    cluster.balancer = await bootInner(site, cluster.planned, cluster.plan.internal.vip, "database");
    await Promise.all([0, 1, 2].map((at) => cluster.make(at)));
    await cluster.servers[0]!.output("/opt/ha-cluster/postgresql-founding.sh");
    for (const at of [0, 1, 2]) assertDone(await cluster.push(at));
    return cluster;
  }

  get plan(): Plan {
    return plan(renderedSpec({ database: { engine: "postgresql", ...this.keys }, ...this.rest }));
  }

  /** The load balancer, of the datacenter that never leaves. */
  get planned(): PlannedLoadBalancer {
    return this.plan.loadBalancers.find(({ id }) => id === "lb-dc1")!;
  }

  address(at: number): string {
    return this.nodes[at]!.internal;
  }

  /** A fresh machine in this place, with its secrets. */
  async make(at: number): Promise<Machine> {
    const machine = (this.servers[at] = await this.site.boot(`db${this.made++}`, ["internal"]));
    await machine.output(
      `ip link set eth0 address 02:00:00:00:00:2${at} && ip addr add ${this.address(at)}/26 dev eth0`,
    );
    await this.pushSecrets(at);
    return machine;
  }

  push(at: number, edit = (text: string): string => text): Promise<Result> {
    const planned = this.plan;
    const node = planned.databases.find(({ id }) => id === this.nodes[at]!.id)!;
    return this.servers[at]!.push("database", "files", edit(bundle(filesOf(planned, node, SAMPLES))));
  }

  async pushSecrets(at: number): Promise<void> {
    assertDone(await this.servers[at]!.push("database", "secrets", bundle(databaseSecretFiles(this.password))));
  }

  /** A script of `visitors/`, after these lines. */
  visit(at: number, name: string, before = ""): Promise<Result> {
    return this.servers[at]!.run("sh -s -- app", before + readFileSync(visitor("postgresql", name), "utf8"));
  }

  /** A shell's command with an application's variables. */
  readonly client = (script: string, password = this.password): Promise<string> => {
    const { database } = this.plan;
    const told = `DATABASE_USER=${accountOf(database!, password).user!} DATABASE_PASSWORD=${password}`;
    return this.balancer.output(
      `export DATABASE_HOST=${database!.address} DATABASE_PORT=5432 DATABASE_NAME=app ${told}\n${script}`,
    );
  };

  /** As an application; its words, also of an error. */
  ask(statement: string, password = this.password, user = "$DATABASE_USER"): Promise<string> {
    const psql = `PGPASSWORD=$DATABASE_PASSWORD timeout 20 psql -XqtAw -h $DATABASE_HOST -U ${user} app`;
    return this.client(`${psql} -c "${statement}" 2>&1 || :`, password);
  }

  /** As the operator. */
  sql(at: number, statement: string): Promise<string> {
    return this.servers[at]!.output(`cd / && runuser -u postgres -- psql -XqtA -c "${statement}"`);
  }

  /** Waits until these serve, one is the synchronous standby where there are several, and haproxy has one up. @returns that one's place */
  async writer(serving = [0, 1, 2]): Promise<number> {
    const names = this.nodes.map(({ hostname }) => hostname);
    const look = async (): Promise<string> => {
      const lacks = await Promise.all(serving.map((at) => this.servers[at]!.patch("database", "serves")));
      const up = `/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show stat -1 4 -1' | awk -F , '$18 == "UP" { print $2 }'`;
      const waits = serving.length > 1 && (await this.synchronous(serving)) < 0 ? "no synchronous standby" : "";
      return lacks.map(({ text }) => text).join("") + waits + (await this.balancer.output(up));
    };
    return names.indexOf(
      await until("one writer, and its standbys", look, (said) => names.includes(said), { seconds: 120, every: 500 }),
    );
  }

  /** Its place; -1 where there is none. */
  async synchronous(among = [0, 1, 2]): Promise<number> {
    const ask = (at: number) => this.balancer.run(`/opt/ha-cluster/ask.sh http ${this.address(at)} 8008 /sync 1`);
    return among[(await Promise.all(among.map(ask))).findIndex(({ code }) => code === 0)] ?? -1;
  }
}
