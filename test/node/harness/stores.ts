import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../clients/poll";
import { SHOW_BACKENDS } from "../../../clients/haproxyStats";
import { createPlan, type Plan } from "../../../core/plan/plan";
import { bundleFiles } from "../../../core/render/bundle";
import { renderServerFiles } from "../../../core/render/files";
import { DerivedSecrets } from "../../../core/secrets/derive";
import {
  storePasswordVariables,
  renderAcceptedPasswords,
  type StorePasswords,
  storeSecretFiles,
} from "../../../core/render/stores";
import { storeOf, storeVariableName } from "../../../core/tiers/store/stores";
import { RISK } from "../../support/changes";
import { SAMPLES } from "../../support/samples";
import { assertDone } from "./databases";
import { bootInner } from "./internalBalancer";
import type { Machine } from "./machine";
import { renderedSpec } from "./rendered";
import type { Result } from "./shell";
import type { Site } from "./site";
import type { BackupSecrets } from "../../../core/tiers/backup/backup";

export const DERIVED = new DerivedSecrets("of the tests");
const INSPECTS = join(__dirname, "../../../core/scripts/inspect/store.sh");

export const ALL = [0, 1, 2];

const passwords = (version: number): StorePasswords => ({
  storePassword: (name, whose) => DERIVED.storePassword(name, whose, version),
});

/** Three servers of a store as the program renders them, by their order in a rollout, behind one haproxy on which clients run too. */
export class StoreServers {
  readonly servers: Machine[] = [];
  balancer!: Machine;
  backup?: BackupSecrets;
  /** Of the passwords. */
  version = 1;
  /** Of the stack file, beside the store's own. */
  otherKeys: Record<string, unknown> = {};

  /** @param keys of the stack file */
  constructor(
    readonly site: Site,
    readonly name: string,
    public keys: object = {},
  ) {}

  get planned(): Plan {
    return createPlan(renderedSpec({ ...this.otherKeys, stores: { [this.name]: this.keys } }));
  }

  async build(): Promise<this> {
    const { loadBalancers, internal } = this.planned;
    this.balancer = await bootInner(this.site, loadBalancers.at(-1)!, internal.vip, `${this.name}.`);
    await Promise.all(ALL.map((at) => this.make(at, `store${at}`)));
    await this.servers[0]!.output("/opt/ha-cluster/store-founding.sh");
    for (const at of ALL) assertDone(await this.push(at));
    return this;
  }

  address(at: number): string {
    return this.planned.stores[at]!.internal;
  }

  /** A fresh machine in this place, with its secrets. */
  async make(at: number, name: string): Promise<Machine> {
    const machine = (this.servers[at] = await this.site.boot(name, ["internal"]));
    machine.hasScripts(this.name);
    const address = this.address(at);
    await machine.output(
      `ip link set eth0 address 02:00:00:00:01:${address.slice(-2)} && ip addr add ${address}/26 dev eth0`,
    );
    await this.pushSecrets(at);
    return machine;
  }

  push(at: number): Promise<Result> {
    const { planned } = this;
    return this.servers[at]!.push(
      "store",
      "files",
      bundleFiles(renderServerFiles(planned, planned.stores[at]!, SAMPLES)),
    );
  }

  async pushSecrets(at: number): Promise<void> {
    assertDone(
      await this.servers[at]!.push(
        "store",
        "secrets",
        bundleFiles(storeSecretFiles(this.planned, this.planned.stores[at]!, passwords(this.version), this.backup)),
      ),
    );
  }

  /** Has each server accept the passwords of these versions beside its own. */
  async accept(...versions: number[]): Promise<void> {
    for (const each of this.servers)
      assertDone(
        await each.run("/opt/ha-cluster/store-passwords.sh", renderAcceptedPasswords(this.name, DERIVED, versions)),
      );
  }

  /** A shell's command with an application's variables. */
  readonly client = (script: string, version = this.version): Promise<string> => {
    const told = Object.entries({
      [storeVariableName(this.name, "HOST")]: this.planned.internal.vip,
      [storeVariableName(this.name, "PORT")]: storeOf(this.name).port,
      ...storePasswordVariables([this.name], passwords(version)),
    });
    return this.balancer.output(`export ${told.map((each) => each.join("=")).join(" ")}\n${script}`);
  };

  /** Waits until these serve, and haproxy has as many of them up as it is to. @returns the place of the one that has the clients */
  async writer(serving = this.servers): Promise<number> {
    const names = this.planned.stores.map(({ hostname }) => hostname);
    const many = storeOf(this.name).passes === "writer" ? 1 : serving.length;
    const look = async (): Promise<string[]> => {
      const lacks = await Promise.all(serving.map((each) => each.patch("store", "serves")));
      const up = `${SHOW_BACKENDS} | awk '$2 != "BACKEND" && / UP$/ { print $2 }'`;
      return (lacks.map(({ text }) => text).join("") + (await this.balancer.output(up))).split("\n");
    };
    const well = (said: string[]): boolean =>
      said.length >= many && (many > 1 || said.length === 1) && said.every((each) => names.includes(each));
    const [first] = await until("all to serve, and haproxy to know it", look, well, { seconds: 180, every: 500 });
    return names.indexOf(first!);
  }

  /** Has one go on alone, by an operator who names these as lost. */
  promote(at: number, ...lost: number[]): Promise<Result> {
    return this.servers[at]!.run(
      `/opt/ha-cluster/store-promote.sh ${lost.map((each) => this.address(each)).join(" ")}`,
    );
  }

  /** The first server's datacenter leaves, and the risk of two is signed. */
  async becomeTwo(): Promise<void> {
    await this.servers[0]!.output("/opt/ha-cluster/farewell.sh store");
    this.servers.shift()!.powerOff();
    this.otherKeys = { datacenters: { dc1: {}, dc2: {} }, quorumRisk: RISK };
    for (const at of [0, 1]) assertDone(await this.push(at));
  }

  /** Each of these befalls the applications' account on the writer: `verify` sees it, and a push mends it without a restart. */
  async assertAccountMended(drifts: ((server: Machine) => Promise<unknown>)[]): Promise<void> {
    const at = await this.writer();
    const server = this.servers[at]!;
    const seen = () => server.run("sh -s", `${readFileSync(INSPECTS, "utf8")}\nrole_sections`);
    const pid = () => server.output(`systemctl show -p MainPID ${storeOf(this.name).daemons[0]!.unit}`);
    const running = await pid();
    for (const drift of drifts) {
      await drift(server);
      await until("it to be seen", seen, ({ stdout }) => stdout.startsWith("@store\nit refuses"), { seconds: 30 });
      assertDone(await this.push(at));
      assert.match((await seen()).stdout, /^@store\n@/);
    }
    assert.equal(await pid(), running);
  }
}
