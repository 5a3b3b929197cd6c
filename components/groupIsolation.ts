import { setTimeout as sleep } from "node:timers/promises";
import * as pulumi from "@pulumi/pulumi";
import { releaseChainOf } from "../core/tiers/app/diff/releases.ts";
import type { PlannedAppServer } from "../core/plan/plan.ts";
import { canRegisterHooks, type PrerequisiteResources } from "./context.ts";

/**
 * How long Pulumi may be idle before a delayed failure is reported. The program is not notified when Pulumi stops
 * starting steps, as it does after Ctrl-C or after the failure of another resource.
 */
const MAX_IDLE_SECONDS = 60;

const leaving = Promise.withResolvers<true>();

/** Lets Pulumi report the delayed failures now, because the program is about to exit. */
export function stopDelayingFailures(): void {
  leaving.resolve(true);
}

interface TrackedServer {
  node: PlannedAppServer;
  dependencies: PrerequisiteResources;
  /** Resolves when the servers before this one are each updated, failed or skipped. */
  turn: Promise<unknown>;
  /** Resolves when this server and the servers before it are each updated, failed or skipped. */
  settled: Promise<unknown>;
}

/**
 * Lets the other application groups finish when a server of one group fails. Servers are still updated in rollout
 * order, but depend only on their own chain: those with the same release and database (see {@link releaseChainOf}).
 *
 * Pulumi starts no further step once a step has failed. An error hook therefore delays the failure until the other
 * groups have finished. Pulumi then reports the original error, and the state does not record the failed step.
 */
export class GroupIsolation {
  private readonly servers = new Map<pulumi.Resource, TrackedServer>();
  private readonly failures = new Map<string, PromiseWithResolvers<void>>();
  /** The URNs of the resources that Pulumi is creating or updating. */
  private readonly running = new Set<string>();
  private lastActivityMs = 0;
  private readonly hooks: pulumi.ResourceHookBinding = {};

  constructor(name: string) {
    if (!canRegisterHooks()) return;
    const started = [new pulumi.ResourceHook(`${name}-step-started`, ({ urn }) => void this.running.add(urn))];
    const failed = new pulumi.ErrorHook(`${name}-step-failed`, async (step) => {
      this.recordEnd(step.urn);
      await this.delayFailure(step.name);
      return false; // no retry
    });
    this.hooks = { beforeCreate: started, beforeUpdate: started, onError: [failed] };
  }

  private recordEnd(urn: string): void {
    this.running.delete(urn);
    this.lastActivityMs = Date.now();
  }

  /** Adds the step hooks to a resource. Apply it to the whole cluster, because a group may wait for any resource. */
  readonly addHooks: pulumi.ResourceTransformation = ({ resource, props, opts }) => {
    if (!(resource instanceof pulumi.CustomResource)) return undefined;
    // An after hook would fail a step that succeeds after Ctrl-C. The URN exists once the constructor has returned.
    queueMicrotask(() => resource.urn.apply((urn) => this.recordEnd(urn)));
    const { hooks } = pulumi.mergeOptions({ hooks: { ...this.hooks } }, { hooks: opts.hooks });
    return { props, opts: { ...opts, hooks } };
  };

  /**
   * Declares an application server. Its dependencies on other chains are replaced with the promise `turn`, which also
   * resolves if those chains fail.
   */
  declareServer<Server extends { done: pulumi.Resource }>(
    node: PlannedAppServer,
    dependencies: PrerequisiteResources,
    declare: (dependencies: PrerequisiteResources, turn: Promise<unknown>) => Server,
  ): Server {
    const chain = releaseChainOf(node);
    const turn = Promise.all(dependencies.flatMap((each) => this.servers.get(each)?.settled ?? []));
    const server = declare(this.skipOtherChains(chain, dependencies), turn);
    const updated = new Promise((resolve) => server.done.urn.apply(resolve));
    const settled = turn.then(async () => {
      await Promise.race([updated, this.failureOf(chain).promise]);
      this.lastActivityMs = Date.now();
    });
    this.servers.set(server.done, { node, dependencies, turn, settled });
    return server;
  }

  private skipOtherChains(chain: string, dependencies: PrerequisiteResources): PrerequisiteResources {
    return dependencies.flatMap((each) => {
      const server = this.servers.get(each);
      return server && releaseChainOf(server.node) !== chain ? this.skipOtherChains(chain, server.dependencies) : each;
    });
  }

  private failureOf(chain: string): PromiseWithResolvers<void> {
    return this.failures.getOrInsertComputed(chain, () => Promise.withResolvers());
  }

  /** If the failed resource updates an application server, waits until the other groups finish or Pulumi is idle. */
  async delayFailure(resourceName: string): Promise<void> {
    const servers = [...this.servers.values()];
    const id = /^(.+)-(?:packages|secrets|release|release-room|config)$/.exec(resourceName)?.[1];
    const server = servers.find((each) => each.node.id === id);
    if (!server) return;
    const { node, turn } = server;
    // A new server can fail before its turn, while an earlier one still migrates the database.
    void turn.then(() => this.failureOf(releaseChainOf(node)).resolve());
    void pulumi.log.warn(
      `appServers.${node.group}: the rollout stopped at ${node.id}. The error is reported after the other groups have finished`,
    );
    const finished = Promise.all(servers.map(({ settled }) => settled));
    while (!(await Promise.race([finished, leaving.promise, sleep(1000)])))
      if (this.running.size === 0 && Date.now() - this.lastActivityMs > MAX_IDLE_SECONDS * 1000) return;
  }
}
