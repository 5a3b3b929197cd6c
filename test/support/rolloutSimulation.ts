import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { type Change, computeClusterChange, NO_OPERATOR_OVERRIDES } from "../../core/diff/change.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import { isBackendTransitionDue, withTransitionalBackends } from "../../core/tiers/balancer/diff/backendTransition.ts";
import { renderLoadBalancerFiles } from "../../core/tiers/balancer/render/balancerFiles.ts";
import { renderConfigTextByServer } from "../../core/diff/files.ts";
import { changesLoadBalancerAddresses, renderTemporaryBundle } from "../../core/diff/transitions.ts";
import { createRolloutRecord } from "../../core/diff/rollout.ts";
import { checkDiff } from "../../core/diff/checkDiff.ts";
import type { Plan, PlannedLoadBalancer } from "../../core/plan/plan.ts";
import { bundleFiles, fileInBundle } from "../../core/push/render/bundle.ts";
import { SECRETS } from "./changes.ts";
import { INITIAL_SETTINGS, renderForSettings, scriptInstallerFor, type RolloutSettings } from "./rolloutSettings.ts";
import { stateOf } from "./state.ts";
import { SAMPLES } from "./samples.ts";
import { parseDeployedState } from "../../core/state/parseState.ts";
import { type StateResource, REMOTE_COMMAND_TYPE } from "../../core/state/resources.ts";
import type { RolloutRecord } from "../../core/state/rolloutRecord.ts";

/** The inputs of a Pulumi Command. A change to any of them reruns the command. */
interface CommandInputs {
  create: string;
  stdin?: string;
}

/** A load balancer's port: its addresses in the Pulumi state, and the source addresses that Neutron allows. */
interface Port {
  recorded: string[];
  allows: Set<string>;
}

interface Step {
  name: string;
  /** The ID of the server that runs the command. `host` is the address used to reach it. */
  id?: string;
  host?: string | undefined;
  command?: CommandInputs;
  /** The load balancer whose port this step updates to the planned addresses. */
  port?: PlannedLoadBalancer;
}

/** Whether a run is killed or disconnected after ("late") or before ("early") the server applied the last step. */
export type InterruptionTiming = "late" | "early";

/** Hashes of the cluster states already checked. Thousands of simulated runs pass through the same few states. */
const checkedStates = new Set<string>();

/** Simulates the Pulumi state, and the scripts and files that were last pushed to each server. */
export class SimulatedCluster {
  private readonly others: StateResource[];
  private readonly commands = new Map<string, CommandInputs>();
  private readonly machines = new Map<string, string>();
  private readonly scripts = new Map<string, string>();
  private readonly ports = new Map<string, Port>();
  /** The rollout record that the latest run saved in the state. */
  private rolloutRecord: RolloutRecord = { number: 1, left: {}, steps: [], made: [] };
  private lastFinishedRollout = 1;
  private readonly built: Plan;

  constructor(built: Plan) {
    this.built = built;
    const all = stateOf(built);
    this.others = all.filter(({ urn }) => !/-(scripts|config)$/.test(urn));
    const scripts = { create: `sh # as ${built.sshUser}`, stdin: scriptInstallerFor(INITIAL_SETTINGS) };
    for (const [id, stdin] of Object.entries(renderConfigTextByServer(built, SAMPLES))) {
      this.commands.set(`${id}-scripts`, scripts).set(`${id}-config`, { create: "push", stdin });
      this.scripts.set(id, scripts.stdin);
      this.machines.set(id, stdin);
    }
    for (const node of built.loadBalancers) {
      this.ports.set(node.id, { recorded: ownAddresses(node), allows: new Set(allowedAddresses(node)) });
    }
    this.assertClusterConnected("after the first deployment");
  }

  change(now: Plan): Change {
    return computeClusterChange(now, this.deployedState());
  }

  private deployedState(): Deployed {
    const commands = [...this.commands].map(([name, said]) => commandResource(name, said));
    const others = this.others.map((each) => {
      const port = this.ports.get(/Port::(.*)-external$/.exec(each.urn)?.[1] ?? "");
      return port ? { ...each, outputs: { ...each.outputs, allFixedIps: port.recorded } } : each;
    });
    const noted = { Cluster: this.rolloutRecord, Protection: this.lastFinishedRollout };
    const components = Object.entries(noted).map(([name, rollout]) => ({
      urn: `urn:pulumi:dev::ha-cluster::x::${name}`,
      type: `ha-cluster:index:${name}`,
      outputs: { rollout },
    }));
    return parseDeployedState([...others, ...components, ...commands]);
  }

  /**
   * Simulates `pulumi up` in the order that components/ declares. The run stops after `steps` steps. With `cut`, it is
   * interrupted during the last step: the state does not record that step, although the server may have applied it.
   *
   * @returns the number of steps that were due, or undefined if the change was refused
   */
  up(
    setting: RolloutSettings,
    { steps: most = Infinity, cut }: { steps?: number; cut?: InterruptionTiming } = {},
  ): number | undefined {
    const { plan: now, texts } = renderForSettings(setting);
    const deployedState = this.deployedState();
    const change = computeClusterChange(now, deployedState);
    if (checkDiff(now, NO_OPERATOR_OVERRIDES, SECRETS, deployedState, change).length > 0) return undefined;
    this.rolloutRecord = createRolloutRecord(now, change, deployedState, SAMPLES);
    const steps: Step[] = [];
    for (const { planned: node, current: server } of change.kept) {
      const move = change.transitions[node.id];
      if (node.role === "load-balancer" && changesLoadBalancerAddresses(move)) this.addAddresses(node);
      if (move?.isDue !== true) continue;
      const stdin = renderTemporaryBundle(now, node, change, SAMPLES);
      const command = { create: `push # ${move.label}`, stdin };
      steps.push({ name: `${node.id}-between`, id: node.id, host: server.sshAddress, command });
    }
    const afterwards = (after: string | undefined): string => (after === undefined ? "" : ` # after: ${after}`);
    const push = (id: string, host?: string): void => {
      const scripts = `sh${afterwards(change.pushTriggers.scripts[id])} # as ${now.sshUser}`;
      steps.push({ name: `${id}-scripts`, id, host, command: { create: scripts, stdin: scriptInstallerFor(setting) } });
      const config = `push${afterwards(change.pushTriggers.config[id])}`;
      steps.push({ name: `${id}-config`, id, host, command: { create: config, stdin: texts[id]! } });
    };
    const { backendTransition } = change;
    const lastSteps: Step[] = [];
    for (const node of now.loadBalancers) {
      steps.push({ name: `${node.id}-external`, port: node });
      push(node.id, node.external.ipv4);
      if (!backendTransition || !isBackendTransitionDue(backendTransition)) continue;
      const config = steps.pop()!;
      const stdin = bundleFiles(renderLoadBalancerFiles(now, withTransitionalBackends(node, backendTransition)));
      steps.push({
        ...config,
        name: `${node.id}-relaxed-checks`,
        command: { create: `push # ${backendTransition.label}`, stdin },
      });
      lastSteps.push(config);
    }
    for (const { id } of now.databases) push(id);
    if (change.pause?.isDue === true)
      steps.push({ name: "ports-pause", command: { create: `sleep # ${change.pause.label}` } });
    for (const { id } of now.appServers) push(id);
    const due = [...steps, ...lastSteps].filter(({ name, command, port }) =>
      port
        ? ownAddresses(port).join() !== this.ports.get(port.id)!.recorded.join()
        : JSON.stringify(command) !== JSON.stringify(this.commands.get(name)),
    );
    for (const [index, step] of due.entries()) {
      const last = index + 1 >= most;
      const when = `while deploying ${JSON.stringify(setting)}, at step ${step.name}`;
      if (step.host !== undefined) this.assertReachable(step.id!, step.host, when);
      if (step.name.endsWith("-config")) assert.equal(this.scripts.get(step.id!), scriptInstallerFor(setting), when);
      if (!(last && cut === "early")) this.applyStep(step);
      this.assertClusterConnected(when);
      if (!(last && cut)) this.recordStep(step);
      if (last) return due.length;
    }
    this.lastFinishedRollout = this.rolloutRecord.number;
    return due.length;
  }

  /** Simulates program/cloud/portAddresses.ts. */
  private addAddresses(node: PlannedLoadBalancer): void {
    const { recorded, allows } = this.ports.get(node.id)!;
    for (const each of [...allowedAddresses(node), ...recorded]) allows.add(each);
  }

  private applyStep({ name, id, command, port }: Step): void {
    if (id !== undefined) (name.endsWith("-scripts") ? this.scripts : this.machines).set(id, command!.stdin!);
    if (port) this.ports.get(port.id)!.allows = new Set(allowedAddresses(port));
  }

  private recordStep({ name, command, port }: Step): void {
    if (command) this.commands.set(name, command);
    if (port) this.ports.get(port.id)!.recorded = ownAddresses(port);
  }

  private assertReachable(id: string, host: string, when: string): void {
    assert.ok(this.canUseAddress(id, host), `${when}: ${id} must be reachable at ${host}`);
  }

  /** Whether the server has this external address, and its port allows it as a source. */
  private canUseAddress(id: string, address: string): boolean {
    const has = new RegExp(`^eth0 ${address.replaceAll(".", "\\.")}/\\d+ `, "m").test(this.machines.get(id)!);
    return has && this.ports.get(id)!.allows.has(address);
  }

  private assertClusterConnected(when: string): void {
    const allows = [...this.ports.values()].map((port) => [...port.allows].join());
    const state = hash("sha1", [...this.machines.values(), ...allows].join("\0"));
    if (checkedStates.has(state)) return;
    const balancers = this.built.loadBalancers.map(({ id }) => ({ id, text: this.machines.get(id)! }));
    for (const { id, text } of balancers) {
      this.assertApplicationsReachable(id, text, when);
      const vips = [...text.matchAll(/^eth1 ([0-9.]+)\/32$/gm)].map(([, address]) => address);
      const [listens, reads] = ["database-in", "database:readers-in"].map((name) =>
        [...(new RegExp(`^frontend ${name}\\n((?: .*\\n)*)`, "m").exec(text)?.[1] ?? "").matchAll(/bind (\S+)/g)].map(
          ([, address]) => address!,
        ),
      ) as [string[], string[]];
      assert.equal(new Set([...listens, ...reads]).size, listens.length + reads.length, `${when}: ${id} binds twice`);
      for (const each of [...listens, ...reads])
        assert.match(text, new RegExp(`tcp dport ${each.split(":")[1]!} .*database frontend`), when);
      for (const { id: server } of [...this.built.databases, ...this.built.appServers]) {
        const own = this.machines.get(server)!;
        const [, gateway] = /^eth0 [0-9./]+ ([0-9.]+)$/m.exec(own)!;
        assert.ok(
          vips.includes(gateway),
          `${when}: ${id} must serve ${server}'s gateway ${gateway!}, but has ${vips.join(" ")}`,
        );
        const [host, port, readPort = port] = ["HOST", "PORT", "READ_PORT"].map(
          (key) => new RegExp(`^DATABASE_${key}=(.*)$`, "m").exec(own)?.[1],
        );
        if (host === undefined) continue;
        assert.ok(
          listens.includes(`${host}:${port!}`),
          `${when}: ${id} must listen on ${server}'s database address ${host}:${port!}`,
        );
        assert.ok(
          [...listens, ...reads].includes(`${host}:${readPort!}`),
          `${when}: ${id} must listen on ${server}'s read port`,
        );
        assert.ok(vips.includes(host), when);
      }
    }
    for (const a of balancers) {
      for (const b of balancers)
        assert.ok(
          a === b || this.receivesAdverts(a.id, b.id),
          `${when}: ${a.id} must receive VRRP adverts from ${b.id}`,
        );
      this.assertPeersReachable(a.id, when);
    }
    checkedStates.add(state);
  }

  /** Whether both servers have a VRRP instance with the same router ID and VIPs, and b's adverts reach a. */
  private receivesAdverts(a: string, b: string): boolean {
    const [own, other] = [a, b].map((id) => parseVrrpInstances(this.machines.get(id)!)) as [
      VrrpInstance[],
      VrrpInstance[],
    ];
    const [, senders] = /iifname "eth0" ip saddr \{([^}]*)\} meta l4proto vrrp/.exec(this.machines.get(a)!)!;
    const [, senders6] = /iifname "eth0" ip6 saddr \{([^}]*)\} meta l4proto vrrp/.exec(this.machines.get(a)!)!;
    const accepts = `${senders!},${senders6!}`.split(/[, ]+/);
    return own.some(({ name, advert }) => {
      const found = other.find((each) => each.name === name);
      if (found?.advert !== advert) return false;
      if (name === "INTERN") return true;
      return (
        accepts.includes(found.source) &&
        this.canUseAddress(b, found.source) &&
        found.peers.some((each) => this.canUseAddress(a, each))
      );
    });
  }

  /** A load balancer must reach a peer on each network, gateway aside. Otherwise it would give up its VIPs. */
  private assertPeersReachable(id: string, when: string): void {
    const text = this.machines.get(id)!;
    const lines = [...text.matchAll(/^(external-ipv[46]) (\S+) \S+ (.+)$/gm)];
    for (const network of ["external-ipv4", "external-ipv6"]) {
      const answered = lines.some(
        ([, name, source, peers]) =>
          name === network &&
          this.canUseAddress(id, source!) &&
          peers!.split(" ").some((peer) => this.built.loadBalancers.some((each) => this.canUseAddress(each.id, peer))),
      );
      assert.ok(answered, `${when}: ${id} must reach a peer on ${network}`);
    }
  }

  /** Asserts that each application listens on the port that the load balancer uses. */
  private assertApplicationsReachable(id: string, text: string, when: string): void {
    for (const [, address, port] of text.matchAll(/^ +server \S+-app-\S+ ([0-9.]+):(\d+)/gm)) {
      const app = this.built.appServers.find(({ internal }) => internal === address)!;
      const own = this.machines.get(app.id)!;
      const listens = /^LISTEN_PORT=(\d+)$/m.exec(fileInBundle(own, "/etc/ha-cluster/app.env"))![1];
      const redirected = [...own.matchAll(/tcp dport (\d+) redirect to :(\d+)/g)]
        .filter(([, , to]) => to === listens)
        .map(([, from]) => from);
      assert.ok(
        [listens, ...redirected].includes(port),
        `${when}: ${id} uses port ${port!}, on which ${app.id} does not listen`,
      );
    }
  }

  assertConvergedOn(setting: RolloutSettings): void {
    const { texts } = renderForSettings(setting);
    for (const [id, text] of this.machines) assert.equal(text, texts[id], id);
    for (const [id, text] of this.scripts) assert.equal(text, scriptInstallerFor(setting), id);
  }
}

interface VrrpInstance {
  name: string;
  advert: string;
  source: string;
  peers: string[];
}

function parseVrrpInstances(text: string): VrrpInstance[] {
  return [
    ...text.matchAll(
      /^vrrp_instance (\S+) \{\n[^}]*?virtual_router_id (\d+)[^]*?unicast_src_ip (\S+)\s+unicast_peer \{([^}]*)\}[^]*?virtual_ipaddress \{([^}]*)\}/gm,
    ),
  ].map(([, name, id, source, peers, addresses]) => ({
    name: name!,
    advert: `${id!} ${addresses!}`,
    source: source!,
    peers: [...peers!.matchAll(/^\s*(\S+)/gm)].map(([, peer]) => peer!),
  }));
}

function ownAddresses({ external }: PlannedLoadBalancer): string[] {
  return [external.ipv4, external.ipv6!];
}

function allowedAddresses(node: PlannedLoadBalancer): string[] {
  return [...ownAddresses(node), ...node.externalPairs];
}

function commandResource(name: string, said: CommandInputs): StateResource {
  const triggers = [`id-of-${name.replace(/-[a-z]+$/, "")}`];
  return {
    urn: `urn:pulumi:dev::ha-cluster::x$${REMOTE_COMMAND_TYPE}::${name}`,
    type: REMOTE_COMMAND_TYPE,
    inputs: { ...said, triggers },
  };
}
