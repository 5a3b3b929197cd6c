import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Lab } from "../../clients/lab/lab";
import { LAB_PASSPHRASE, ROOT, stackState } from "../../clients/lab/paths";
import { Fleet } from "../../clients/ssh/fleet";
import { Stack } from "../../clients/pulumi/stack";
import { Ansible } from "./ansible";
import { targets, type Targets } from "./files";
import { expectFiles, settle } from "./machines";
import type { Variant } from "./variant";

export interface Case {
  name: string;
  variant: Variant;
  /** Arguments that limit Ansible to the affected hosts or tasks, as an operator who knows the change would. */
  ansible?: string[];
}

export interface Comparison {
  name: string;
  /** Seconds, in the order of the runs. */
  pulumi: number[];
  ansible: number[];
}

export const CASES: readonly Case[] = [
  { name: "full push", variant: "full" },
  { name: "one line", variant: "line", ansible: ["--limit", "load_balancers"] },
  {
    name: "one line, and Ansible is told in which file",
    variant: "line",
    ansible: ["--limit", "load_balancers", "--tags", "haproxy"],
  },
  { name: "nothing to do", variant: "base" },
];

const PROJECT = join(ROOT, "bench", "push", "project");

/** Compares how long `pulumi up` and Ansible take to apply the same change to a stack in the lab cloud. */
export class Contest {
  private constructor(
    private readonly stack: Stack,
    private readonly fleet: Fleet,
    private readonly targets: Targets,
    private readonly ansible: Ansible,
  ) {}

  /** Deploys the cluster, or updates an existing one to match the checkout. */
  static async open(name: "dev" | "test", configFile: string): Promise<Contest> {
    const state = stackState(name);
    mkdirSync(state, { recursive: true, mode: 0o700 });
    const environment = await new Lab(name).environment();
    const stack = await Stack.open({ name, configFile, state, passphrase: LAB_PASSPHRASE, environment });
    await stack.up();
    const planned = await targets(stack);
    const fleet = await Fleet.open(stack);
    const ansible = await Ansible.open(planned, ["base", "full", "line"]);
    const benchmark = new Contest(stack, fleet, planned, ansible);
    try {
      // Run Ansible once too, to warm up both tools before timing and to remove any manual drift.
      await ansible.push("base");
      await expectFiles(fleet, planned.machines, "base");
    } catch (error) {
      await benchmark.end();
      throw error;
    }
    return benchmark;
  }

  ansibleVersion(): Promise<string> {
    return this.ansible.version();
  }

  /**
   * Runs a case for the given number of rounds. In each round, both tools apply the change and revert it. The tool that
   * goes first alternates between rounds.
   */
  async run({ name, variant, ansible }: Case, rounds: number): Promise<Comparison> {
    const result: Comparison = { name, pulumi: [], ansible: [] };
    const tools = {
      pulumi: (to: Variant) => this.pulumiUp(to),
      ansible: (to: Variant) => this.playbook(to, ansible),
    };
    for (let round = 0; round < rounds; round++) {
      const order = round % 2 === 0 ? (["pulumi", "ansible"] as const) : (["ansible", "pulumi"] as const);
      for (const tool of order) {
        for (const to of variant === "base" ? [variant] : [variant, "base" as const]) {
          await settle(this.fleet);
          result[tool].push(await tools[tool](to));
          await expectFiles(this.fleet, this.targets.machines, to);
        }
      }
    }
    return result;
  }

  /** Restores the cluster with `pulumi up`, waits until it is healthy, and closes all connections. */
  async close(): Promise<void> {
    try {
      await this.stack.up();
      await expectFiles(this.fleet, this.targets.machines, "base");
      await settle(this.fleet);
    } finally {
      await this.end();
    }
  }

  private async end(): Promise<void> {
    await this.ansible.close();
    await this.fleet.close();
  }

  private async pulumiUp(variant: Variant): Promise<number> {
    return timed(() =>
      this.stack.up(["--suppress-outputs"], {
        cwd: PROJECT,
        env: { ...this.stack.env, HA_CLUSTER_BENCH_VARIANT: variant },
      }),
    );
  }

  private async playbook(variant: Variant, args?: string[]): Promise<number> {
    const seconds = await timed(() => this.ansible.push(variant, args));
    await this.ansible.disconnect();
    return seconds;
  }
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return (performance.now() - began) / 1000;
}
