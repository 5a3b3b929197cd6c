import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { type Change, computeChange, NO_INTENT } from "../../core/diff/change";
import type { Deployed, StateResource } from "../../core/diff/deployed";
import { parseRequestCapacities } from "../../core/diff/capacity";
import { COMMAND_TYPE } from "../../core/diff/commands";
import { renderBundles } from "../../core/diff/files";
import { changesAddresses, renderTransitionFiles } from "../../core/diff/transitions";
import { createRolloutRecord, type RolloutRecord } from "../../core/diff/rollout";
import { checkDiff } from "../../core/diff/checkDiff";
import type { Plan, PlannedLoadBalancer } from "../../core/plan/plan";
import { bundleFiles } from "../../core/render/bundle";
import { HEALTH_CHECK_SLOTS, CONCURRENT_BALANCERS } from "../../core/tiers/app/capacity";
import { SECRETS } from "./changes";
import { BUILT, renderedFor, scriptsOf, type Setting } from "./setting";
import { stateOf } from "./state";
import { SAMPLES } from "./samples";
import { parseDeployedState } from "../../core/diff/parseState";

/** The inputs of a Pulumi Command. A change to any of them reruns the command. */
interface Said {
  create: string;
  stdin?: string;
}

/** A load balancer's port: its addresses in the Pulumi state, and the source addresses that Neutron allows. */
interface Port {
  says: string[];
  allows: Set<string>;
}

interface Step {
  name: string;
  /** The ID of the server that runs the command. `host` is the address used to reach it. */
  id?: string;
  host?: string | undefined;
  said?: Said;
  /** The load balancer whose port this step updates to the planned addresses. */
  port?: PlannedLoadBalancer;
}

/** Whether a run is killed or disconnected after ("late") or before ("early") the server applied the last step. */
export type Cut = "late" | "early";

/** Hashes of the cluster states already checked. Thousands of simulated runs pass through the same few states. */
const judged = new Set<string>();

/** Simulates the Pulumi state, and the scripts and files that were last pushed to each server. */
export class World {
  private readonly others: StateResource[];
  private readonly commands = new Map<string, Said>();
  private readonly machines = new Map<string, string>();
  private readonly scripts = new Map<string, string>();
  private readonly ports = new Map<string, Port>();
  /** The rollout record that the latest run saved in the state. */
  private begun: RolloutRecord = { number: 1, left: {}, steps: [], made: [] };
  private ended = 1;

  constructor(private readonly built: Plan) {
    const all = stateOf(built);
    this.others = all.filter(({ urn }) => !/-(scripts|config)$/.test(urn));
    const scripts = { create: `sh # as ${built.sshUser}`, stdin: scriptsOf(BUILT) };
    for (const [id, stdin] of Object.entries(renderBundles(built, SAMPLES))) {
      this.commands.set(`${id}-scripts`, scripts).set(`${id}-config`, { create: "push", stdin });
      this.scripts.set(id, scripts.stdin);
      this.machines.set(id, stdin);
    }
    for (const node of built.loadBalancers) {
      this.ports.set(node.id, { says: ownAddresses(node), allows: new Set(allowed(node)) });
    }
    this.everybodyIsAnswered("after the first deployment");
  }

  change(now: Plan): Change {
    return computeChange(now, this.standing());
  }

  private standing(): Deployed {
    const commands = [...this.commands].map(([name, said]) => resourceOf(name, said));
    const others = this.others.map((each) => {
      const port = this.ports.get(/Port::(.*)-external$/.exec(each.urn)?.[1] ?? "");
      return port ? { ...each, outputs: { ...each.outputs, allFixedIps: port.says } } : each;
    });
    const noted = { Cluster: this.begun, Protection: this.ended };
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
  up(setting: Setting, { steps: most = Infinity, cut }: { steps?: number; cut?: Cut } = {}): number | undefined {
    const { plan: now, texts } = renderedFor(setting);
    const standing = this.standing();
    const change = computeChange(now, standing);
    if (checkDiff(now, NO_INTENT, SECRETS, standing, change).length > 0) return undefined;
    this.begun = createRolloutRecord(now, change, standing, SAMPLES);
    const steps: Step[] = [];
    for (const { planned: node, current: server } of change.kept) {
      const move = change.moves[node.id];
      if (node.role === "load-balancer" && changesAddresses(move)) this.addAddresses(node);
      if (move?.due !== true) continue;
      const stdin = bundleFiles(renderTransitionFiles(now, node, move, SAMPLES));
      const said = { create: `push # ${move.words}`, stdin };
      steps.push({ name: `${node.id}-between`, id: node.id, host: server.way, said });
    }
    const afterwards = (after: string | undefined): string => (after === undefined ? "" : ` # after: ${after}`);
    const push = (id: string, host?: string): void => {
      const scripts = `sh${afterwards(change.othersAfter.scripts[id])} # as ${now.sshUser}`;
      steps.push({ name: `${id}-scripts`, id, host, said: { create: scripts, stdin: scriptsOf(setting) } });
      const config = `push${afterwards(change.after[id])}`;
      steps.push({ name: `${id}-config`, id, host, said: { create: config, stdin: texts[id]! } });
    };
    for (const node of now.loadBalancers) {
      steps.push({ name: `${node.id}-external`, port: node });
      push(node.id, node.external.ipv4);
    }
    for (const { id } of now.databases) push(id);
    if (change.pause?.due === true)
      steps.push({ name: "ports-pause", said: { create: `sleep # ${change.pause.words}` } });
    for (const { id } of now.appServers) push(id);
    const due = steps.filter(({ name, said, port }) =>
      port
        ? ownAddresses(port).join() !== this.ports.get(port.id)!.says.join()
        : JSON.stringify(said) !== JSON.stringify(this.commands.get(name)),
    );
    for (const [index, step] of due.entries()) {
      const last = index + 1 >= most;
      const when = `while deploying ${JSON.stringify(setting)}, at step ${step.name}`;
      if (step.host !== undefined) this.isReached(step.id!, step.host, when);
      if (step.name.endsWith("-config")) assert.equal(this.scripts.get(step.id!), scriptsOf(setting), when);
      if (!(last && cut === "early")) this.takes(step);
      this.everybodyIsAnswered(when);
      if (!(last && cut)) this.isNoted(step);
      if (last) return due.length;
    }
    this.ended = this.begun.number;
    return due.length;
  }

  /** Simulates program/cloud/portAddresses.ts. */
  private addAddresses(node: PlannedLoadBalancer): void {
    const { says, allows } = this.ports.get(node.id)!;
    for (const each of [...allowed(node), ...says]) allows.add(each);
  }

  private takes({ name, id, said, port }: Step): void {
    if (id !== undefined) (name.endsWith("-scripts") ? this.scripts : this.machines).set(id, said!.stdin!);
    if (port) this.ports.get(port.id)!.allows = new Set(allowed(port));
  }

  private isNoted({ name, said, port }: Step): void {
    if (said) this.commands.set(name, said);
    if (port) this.ports.get(port.id)!.says = ownAddresses(port);
  }

  private isReached(id: string, host: string, when: string): void {
    assert.ok(this.uses(id, host), `${when}: ${id} must be reachable at ${host}`);
  }

  /** Whether the server has this external address, and its port allows it as a source. */
  private uses(id: string, address: string): boolean {
    const has = new RegExp(`^eth0 ${address.replaceAll(".", "\\.")}/\\d+ `, "m").test(this.machines.get(id)!);
    return has && this.ports.get(id)!.allows.has(address);
  }

  private everybodyIsAnswered(when: string): void {
    const allows = [...this.ports.values()].map((port) => [...port.allows].join());
    const state = hash("sha1", [...this.machines.values(), ...allows].join("\0"));
    if (judged.has(state)) return;
    const balancers = this.built.loadBalancers.map(({ id }) => ({ id, text: this.machines.get(id)! }));
    for (const { id, text } of balancers) {
      this.applicationsAnswer(id, text, when);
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
        assert.ok(a === b || this.hears(a.id, b.id), `${when}: ${a.id} must receive VRRP adverts from ${b.id}`);
      this.seesItsNeighbours(a.id, when);
    }
    judged.add(state);
  }

  /** Whether both servers have a VRRP instance with the same router ID and VIPs, and b's adverts reach a. */
  private hears(a: string, b: string): boolean {
    const [own, other] = [a, b].map((id) => instancesIn(this.machines.get(id)!)) as [Instance[], Instance[]];
    const [, senders] = /iifname "eth0" ip saddr \{([^}]*)\} meta l4proto vrrp/.exec(this.machines.get(a)!)!;
    const [, senders6] = /iifname "eth0" ip6 saddr \{([^}]*)\} meta l4proto vrrp/.exec(this.machines.get(a)!)!;
    const accepts = `${senders!},${senders6!}`.split(/[, ]+/);
    return own.some(({ name, said }) => {
      const found = other.find((each) => each.name === name);
      if (found?.said !== said) return false;
      if (name === "INTERN") return true;
      return (
        accepts.includes(found.source) && this.uses(b, found.source) && found.peers.some((each) => this.uses(a, each))
      );
    });
  }

  /** A load balancer must reach a peer on each network, gateway aside. Otherwise it would give up its VIPs. */
  private seesItsNeighbours(id: string, when: string): void {
    const text = this.machines.get(id)!;
    const lines = [...text.matchAll(/^(external-ipv[46]) (\S+) \S+ (.+)$/gm)];
    for (const network of ["external-ipv4", "external-ipv6"]) {
      const answered = lines.some(
        ([, name, source, peers]) =>
          name === network &&
          this.uses(id, source!) &&
          peers!.split(" ").some((peer) => this.built.loadBalancers.some((each) => this.uses(each.id, peer))),
      );
      assert.ok(answered, `${when}: ${id} must reach a peer on ${network}`);
    }
  }

  /** Asserts that each application listens on the port that the load balancer uses, and has enough capacity. */
  private applicationsAnswer(id: string, text: string, when: string): void {
    for (const [, address, port] of text.matchAll(/^ +server \S+-app-\S+ ([0-9.]+):(\d+)/gm)) {
      const app = this.built.appServers.find(({ internal }) => internal === address)!;
      const own = this.machines.get(app.id)!;
      const listens = /^LISTEN_PORT=(\d+)$/m.exec(own)![1];
      const redirected = [...own.matchAll(/tcp dport (\d+) redirect to :(\d+)/g)]
        .filter(([, , to]) => to === listens)
        .map(([, from]) => from);
      assert.ok(
        [listens, ...redirected].includes(port),
        `${when}: ${id} uses port ${port!}, on which ${app.id} does not listen`,
      );
      const [answered] = parseRequestCapacities(app, [own]);
      const most = [...text.matchAll(new RegExp(`^ +server \\S+ ${address!}:.* maxconn (\\d+)`, "gm"))];
      const sent = CONCURRENT_BALANCERS * most.reduce((sum, [, share]) => sum + Number(share), 0);
      assert.ok(
        sent + HEALTH_CHECK_SLOTS <= answered!,
        `${when}: ${id} may send ${sent} concurrent requests to ${app.id}, which handles ${answered!}`,
      );
    }
  }

  settledOn(setting: Setting): void {
    const { texts } = renderedFor(setting);
    for (const [id, text] of this.machines) assert.equal(text, texts[id], id);
    for (const [id, text] of this.scripts) assert.equal(text, scriptsOf(setting), id);
  }
}

interface Instance {
  name: string;
  said: string;
  source: string;
  peers: string[];
}

function instancesIn(text: string): Instance[] {
  return [
    ...text.matchAll(
      /^vrrp_instance (\S+) \{\n[^}]*?virtual_router_id (\d+)[^]*?unicast_src_ip (\S+)\s+unicast_peer \{([^}]*)\}[^]*?virtual_ipaddress \{([^}]*)\}/gm,
    ),
  ].map(([, name, id, source, peers, addresses]) => ({
    name: name!,
    said: `${id!} ${addresses!}`,
    source: source!,
    peers: [...peers!.matchAll(/^\s*(\S+)/gm)].map(([, peer]) => peer!),
  }));
}

function ownAddresses({ external }: PlannedLoadBalancer): string[] {
  return [external.ipv4, external.ipv6!];
}

function allowed(node: PlannedLoadBalancer): string[] {
  return [...ownAddresses(node), ...node.externalPairs];
}

function resourceOf(name: string, said: Said): StateResource {
  const triggers = [`id-of-${name.replace(/-[a-z]+$/, "")}`];
  return {
    urn: `urn:pulumi:dev::ha-cluster::x$${COMMAND_TYPE}::${name}`,
    type: COMMAND_TYPE,
    inputs: { ...said, triggers },
  };
}
