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

/**
 * Three store servers with the real rendered configuration, behind one HAProxy machine that also runs the clients.
 * Servers are indexed in rollout order.
 */
export class StoreServers {
  readonly servers: Machine[] = [];
  balancer!: Machine;
  backup?: BackupSecrets;
  /** The current password version. */
  version = 1;
  /** Stack file keys outside the store's section. */
  otherKeys: Record<string, unknown> = {};

  /** @param keys the store's section of the stack file */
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

  /** Boots a new machine for this server index, and pushes its secrets. */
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

  /** Makes each server accept these password versions in addition to its current one. */
  async accept(...versions: number[]): Promise<void> {
    for (const each of this.servers)
      assertDone(
        await each.run("/opt/ha-cluster/store-passwords.sh", renderAcceptedPasswords(this.name, DERIVED, versions)),
      );
  }

  /** Runs a shell command with the application's store variables. */
  readonly client = (script: string, version = this.version): Promise<string> => {
    const told = Object.entries({
      [storeVariableName(this.name, "HOST")]: this.planned.internal.vip,
      [storeVariableName(this.name, "PORT")]: storeOf(this.name).port,
      ...storePasswordVariables([this.name], passwords(version)),
    });
    return this.balancer.output(`export ${told.map((each) => each.join("=")).join(" ")}\n${script}`);
  };

  /**
   * Waits until these servers are healthy, and HAProxy reports the expected number of them UP.
   * @returns the index of the server that receives client connections
   */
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
    const [first] = await until("all servers to be healthy, and HAProxy to report it", look, well, {
      seconds: 180,
      every: 500,
    });
    return names.indexOf(first!);
  }

  /** Promotes one server to run without quorum, declaring the servers in `lost` as permanently lost. */
  promote(at: number, ...lost: number[]): Promise<Result> {
    return this.servers[at]!.run(
      `/opt/ha-cluster/store-promote.sh ${lost.map((each) => this.address(each)).join(" ")}`,
    );
  }

  /** Removes the first server's datacenter, and accepts the quorum risk of two datacenters. */
  async becomeTwo(): Promise<void> {
    await this.servers[0]!.output("/opt/ha-cluster/farewell.sh store");
    this.servers.shift()!.powerOff();
    this.otherKeys = { datacenters: { dc1: {}, dc2: {} }, quorumRisk: RISK };
    for (const at of [0, 1]) assertDone(await this.push(at));
  }

  /**
   * Applies each drift to the application's account on the writer. Asserts that `verify` detects it, and that a push
   * repairs it without a restart.
   */
  async assertAccountMended(drifts: ((server: Machine) => Promise<unknown>)[]): Promise<void> {
    const at = await this.writer();
    const server = this.servers[at]!;
    const seen = () => server.run("sh -s", `${readFileSync(INSPECTS, "utf8")}\nprint_role_sections`);
    const pid = () => server.output(`systemctl show -p MainPID ${storeOf(this.name).daemons[0]!.unit}`);
    const running = await pid();
    for (const drift of drifts) {
      await drift(server);
      await until(
        "the inspection to report the rejected login",
        seen,
        ({ stdout }) => stdout.startsWith("@store\nthe server rejects"),
        { seconds: 30 },
      );
      assertDone(await this.push(at));
      assert.match((await seen()).stdout, /^@store\n@/);
    }
    assert.equal(await pid(), running);
  }
}
