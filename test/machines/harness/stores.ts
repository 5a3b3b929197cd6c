import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../clients/process/poll.ts";
import { SHOW_BACKENDS_COMMAND } from "../../../clients/ssh/balancers/haproxyStats.ts";
import { createPlan, type Plan } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderServerFiles } from "../../../core/push/render/serverFiles.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import {
  storePasswordVariables,
  renderAcceptedPasswords,
  type StorePasswords,
  renderStoreSecretFiles,
} from "../../../core/tiers/store/render/storeFiles.ts";
import { getStoreDefinition, storeEnvironmentVariableName } from "../../../core/tiers/store/stores.ts";
import { ACCEPTED_QUORUM_RISK } from "../../support/changes.ts";
import { SAMPLES } from "../../support/samples.ts";
import { assertDone } from "./databases.ts";
import { bootInternalBalancer } from "./internalBalancer.ts";
import type { Machine } from "./machine.ts";
import { testNetworkSpec } from "./rendered.ts";
import type { ShellResult } from "./shell.ts";
import type { Site } from "./site.ts";
import { waitForChecks } from "./waitForChecks.ts";
import type { BackupSecrets } from "../../../core/tiers/backup/backup.ts";

export const TEST_SECRETS = new DerivedSecrets("of the tests");
const INSPECT_SCRIPT = join(import.meta.dirname, "../../../commands/verify/inspect/store.sh");

export const ALL_SERVERS = [0, 1, 2];

const passwords = (version: number): StorePasswords => ({
  storePassword: (name, account) => TEST_SECRETS.storePassword(name, account, version),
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
  readonly site: Site;
  readonly name: string;
  keys: object;

  /** @param keys the store's section of the stack file */
  constructor(site: Site, name: string, keys: object = {}) {
    this.site = site;
    this.name = name;
    this.keys = keys;
  }

  get planned(): Plan {
    return createPlan(testNetworkSpec({ ...this.otherKeys, stores: { [this.name]: this.keys } }));
  }

  async build(): Promise<this> {
    const { loadBalancers, internal } = this.planned;
    this.balancer = await bootInternalBalancer(this.site, loadBalancers.at(-1)!, internal.vip, `${this.name}.`);
    await Promise.all(ALL_SERVERS.map((index) => this.createServer(index, `store${index}`)));
    await this.servers[0]!.output("/opt/ha-cluster/store-founding.sh");
    for (const index of ALL_SERVERS) assertDone(await this.push(index));
    return this;
  }

  address(index: number): string {
    return this.planned.stores[index]!.internal;
  }

  /** Boots a new machine for this server index, and pushes its secrets. */
  async createServer(index: number, name: string): Promise<Machine> {
    const machine = (this.servers[index] = await this.site.boot(name, ["internal"]));
    machine.installScripts(this.name);
    const address = this.address(index);
    await machine.output(
      `ip link set eth0 address 02:00:00:00:01:${address.slice(-2)} && ip addr add ${address}/26 dev eth0`,
    );
    await this.pushSecrets(index);
    return machine;
  }

  push(index: number): Promise<ShellResult> {
    const { planned } = this;
    return this.servers[index]!.push(
      "store",
      "files",
      bundleFiles(renderServerFiles(planned, planned.stores[index]!, SAMPLES)),
    );
  }

  async pushSecrets(index: number): Promise<void> {
    assertDone(
      await this.servers[index]!.push(
        "store",
        "secrets",
        bundleFiles(
          renderStoreSecretFiles(this.planned, this.planned.stores[index]!, passwords(this.version), this.backup),
        ),
      ),
    );
  }

  /** Makes each server accept these password versions in addition to its current one. */
  async acceptPasswordVersions(...versions: number[]): Promise<void> {
    for (const each of this.servers)
      assertDone(
        await each.run(
          "/opt/ha-cluster/store-passwords.sh",
          renderAcceptedPasswords(this.name, TEST_SECRETS, versions),
        ),
      );
  }

  /** Runs a shell command with the application's store variables. */
  readonly runAsClient = (script: string, version = this.version): Promise<string> => {
    const variables = Object.entries({
      [storeEnvironmentVariableName(this.name, "HOST")]: this.planned.internal.vip,
      [storeEnvironmentVariableName(this.name, "PORT")]: getStoreDefinition(this.name).port,
      ...storePasswordVariables([this.name], passwords(version)),
    });
    return this.balancer.output(`export ${variables.map((each) => each.join("=")).join(" ")}\n${script}`);
  };

  /**
   * Waits until these servers are healthy, and HAProxy reports the expected number of them UP.
   * @returns the index of the server that receives client connections
   */
  async waitForWriter(serving = this.servers): Promise<number> {
    const names = this.planned.stores.map(({ hostname }) => hostname);
    const expectedUp = getStoreDefinition(this.name).serversPassingCheck === "writer" ? 1 : serving.length;
    let up: string[] = [];
    const checkBalancer = async (): Promise<string> => {
      const listUp = `${SHOW_BACKENDS_COMMAND} | awk '$2 != "BACKEND" && / UP$/ { print $2 }'`;
      up = (await this.balancer.output(listUp)).split("\n");
      const isExpected = up.length >= expectedUp && (expectedUp > 1 || up.length === 1);
      return isExpected && up.every((each) => names.includes(each)) ? "" : `UP in HAProxy: ${up.join()}`;
    };
    const checks = serving.map((each) => async () => (await each.patch("store", "serves")).text);
    await waitForChecks("all servers to be healthy, and HAProxy to report it", [checkBalancer, ...checks], 180);
    return names.indexOf(up[0]!);
  }

  /** Promotes one server to run without quorum, declaring the servers in `lost` as permanently lost. */
  promote(index: number, ...lost: number[]): Promise<ShellResult> {
    return this.servers[index]!.run(
      `/opt/ha-cluster/store-promote.sh ${lost.map((each) => this.address(each)).join(" ")}`,
    );
  }

  /** Removes the first server's datacenter, and accepts the quorum risk of two datacenters. */
  async shrinkToTwoDatacenters(): Promise<void> {
    await this.servers[0]!.output("/opt/ha-cluster/farewell.sh store");
    this.servers.shift()!.powerOff();
    this.otherKeys = { datacenters: { dc1: {}, dc2: {} }, quorumRisk: ACCEPTED_QUORUM_RISK };
    for (const index of [0, 1]) assertDone(await this.push(index));
  }

  /**
   * Applies each drift to the application's account on the writer. Asserts that `verify` detects it, and that a push
   * repairs it without a restart.
   */
  async assertAccountRepaired(drifts: ((server: Machine) => Promise<unknown>)[]): Promise<void> {
    const index = await this.waitForWriter();
    const server = this.servers[index]!;
    const inspect = () => server.run("sh -s", `${readFileSync(INSPECT_SCRIPT, "utf8")}\nprint_role_sections`);
    const pid = () => server.output(`systemctl show -p MainPID ${getStoreDefinition(this.name).daemons[0]!.unit}`);
    const running = await pid();
    for (const drift of drifts) {
      await drift(server);
      await until(
        "the inspection to report the rejected login",
        inspect,
        ({ stdout }) => stdout.startsWith("@store\nthe server rejects"),
        { seconds: 30 },
      );
      assertDone(await this.push(index));
      assert.match((await inspect()).stdout, /^@store\n@/);
    }
    assert.equal(await pid(), running);
  }
}
