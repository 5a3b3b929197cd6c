import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Lab } from "../../harness/lab/lab.ts";
import { LAB_PASSPHRASE, ROOT, getLabStackStateFolder } from "../../harness/lab/paths.ts";
import { Fleet } from "../../../clients/ssh/fleet.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { AnsibleRunner } from "./ansible.ts";
import { loadBenchmarkInventory, type BenchmarkInventory } from "./files.ts";
import { assertFilesMatchVariant, resetVrrpState } from "./machines.ts";
import type { ConfigVariant } from "./variant.ts";

export interface DeploymentBenchmarkCase {
  name: string;
  variant: ConfigVariant;
  /** Arguments that limit Ansible to the affected hosts or tasks, as an operator who knows the change would. */
  ansible?: string[];
}

export interface PulumiAndAnsibleTimings {
  name: string;
  /** The duration of each `pulumi up` in seconds, in the order of the runs. */
  pulumi: number[];
  ansible: number[];
}

export const DEPLOYMENT_BENCHMARK_CASES: readonly DeploymentBenchmarkCase[] = [
  { name: "full push", variant: "full" },
  { name: "one line", variant: "line", ansible: ["--limit", "load_balancers"] },
  {
    name: "one line, Ansible with --tags",
    variant: "line",
    ansible: ["--limit", "load_balancers", "--tags", "haproxy"],
  },
  { name: "no change", variant: "base" },
];

const PULUMI_PROJECT_FOLDER = join(ROOT, "dev/bench/push/project");

/** Compares how long `pulumi up` and Ansible take to apply the same change to a stack in the lab cloud. */
export class PulumiVersusAnsibleBenchmark {
  private readonly stack: Stack;
  private readonly fleet: Fleet;
  private readonly targets: BenchmarkInventory;
  private readonly ansible: AnsibleRunner;

  private constructor(stack: Stack, fleet: Fleet, targets: BenchmarkInventory, ansible: AnsibleRunner) {
    this.stack = stack;
    this.fleet = fleet;
    this.targets = targets;
    this.ansible = ansible;
  }

  /** Deploys the cluster, or updates an existing one to match the checkout. */
  static async open(name: "dev" | "test", configFile: string): Promise<PulumiVersusAnsibleBenchmark> {
    const state = getLabStackStateFolder(name);
    mkdirSync(state, { recursive: true, mode: 0o700 });
    const environment = await new Lab(name).environment();
    const stack = await Stack.open({ name, configFile, state, passphrase: LAB_PASSPHRASE, environment });
    await stack.up();
    const planned = await loadBenchmarkInventory(stack);
    const fleet = await Fleet.open(stack);
    const ansible = await AnsibleRunner.open(planned, ["base", "full", "line"]);
    const benchmark = new PulumiVersusAnsibleBenchmark(stack, fleet, planned, ansible);
    try {
      // Run Ansible once too, to warm up both tools before timing and to remove any manual drift.
      await ansible.push("base");
      await assertFilesMatchVariant(fleet, planned.machines, "base");
    } catch (error) {
      await benchmark.closeConnections();
      throw error;
    }
    return benchmark;
  }

  ansibleVersion(): Promise<string> {
    return this.ansible.version();
  }

  /**
   * Runs a benchmark case for the given number of rounds. In each round, Pulumi and Ansible each apply the change and
   * revert it. The tool that goes first alternates between rounds.
   */
  async run({ name, variant, ansible }: DeploymentBenchmarkCase, rounds: number): Promise<PulumiAndAnsibleTimings> {
    const result: PulumiAndAnsibleTimings = { name, pulumi: [], ansible: [] };
    const tools = {
      pulumi: (to: ConfigVariant) => this.timePulumiUp(to),
      ansible: (to: ConfigVariant) => this.timePlaybook(to, ansible),
    };
    for (let round = 0; round < rounds; round++) {
      const order = round % 2 === 0 ? (["pulumi", "ansible"] as const) : (["ansible", "pulumi"] as const);
      for (const tool of order) {
        for (const to of variant === "base" ? [variant] : [variant, "base" as const]) {
          await resetVrrpState(this.fleet);
          result[tool].push(await tools[tool](to));
          await assertFilesMatchVariant(this.fleet, this.targets.machines, to);
        }
      }
    }
    return result;
  }

  /** Restores the cluster with `pulumi up`, waits until it is healthy, and closes all connections. */
  async close(): Promise<void> {
    try {
      await this.stack.up();
      await assertFilesMatchVariant(this.fleet, this.targets.machines, "base");
      await resetVrrpState(this.fleet);
    } finally {
      await this.closeConnections();
    }
  }

  private async closeConnections(): Promise<void> {
    await this.ansible.close();
    await this.fleet.close();
  }

  private async timePulumiUp(variant: ConfigVariant): Promise<number> {
    return measureSeconds(() =>
      this.stack.up(["--suppress-outputs"], {
        cwd: PULUMI_PROJECT_FOLDER,
        env: { ...this.stack.env, HA_CLUSTER_BENCH_VARIANT: variant },
      }),
    );
  }

  private async timePlaybook(variant: ConfigVariant, args?: string[]): Promise<number> {
    const seconds = await measureSeconds(() => this.ansible.push(variant, args));
    await this.ansible.disconnect();
    return seconds;
  }
}

async function measureSeconds(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return (performance.now() - began) / 1000;
}
