import { setTimeout as sleep } from "node:timers/promises";
import * as pulumi from "@pulumi/pulumi";
import { releaseChainOf } from "../core/diff/releases";
import type { PlannedAppServer } from "../core/plan/plan";
import type { PrerequisiteResources } from "./context";

/** How long a failure is delayed for one other server. Pulumi does not notify the program of every reason to stop. */
const SERVER_TIMEOUT_MS = 30 * 60_000;

interface Signal {
  promise: Promise<void>;
  resolve: () => void;
}

function createSignal(): Signal {
  let resolve!: () => void;
  const promise = new Promise<void>((done) => (resolve = done));
  return { promise, resolve };
}

interface TrackedServer {
  node: PlannedAppServer;
  dependencies: PrerequisiteResources;
  /** Resolves when this server and the servers before it are each updated, failed or skipped. */
  settled: Promise<unknown>;
}

/**
 * Lets the other application groups finish when a server of one group fails. Servers are still updated in rollout
 * order, but depend only on servers of their own chain (see {@link releaseChainOf}).
 *
 * Pulumi starts no further step once a step has failed. An error hook therefore delays the failure until the other
 * groups have finished. Pulumi then reports the original error, and the state does not record the failed step.
 */
export class GroupIsolation {
  private readonly servers = new Map<pulumi.Resource, TrackedServer>();
  private readonly failures = new Map<string | undefined, Signal>();
  private readonly hook: pulumi.ErrorHook;
  private delayedCount = 0;

  constructor(name: string) {
    this.hook = new pulumi.ErrorHook(`${name}-finish-other-groups`, async (failed) => {
      await this.delayFailure(failed.name);
      return false; // no retry
    });
  }

  /** Must apply to the whole cluster: when any other resource fails, the remaining groups can no longer finish. */
  readonly addErrorHook: pulumi.ResourceTransformation = ({ props, opts }) => ({
    props,
    opts: { ...opts, hooks: { ...opts.hooks, onError: [...(opts.hooks?.onError ?? []), this.hook] } },
  });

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
    const settled = turn.then(() => Promise.race([updated, this.failureOf(chain).promise]));
    this.servers.set(server.done, { node, dependencies, settled });
    return server;
  }

  /** The last step of each application server that has been declared so far. */
  listDeclaredServers(): PrerequisiteResources {
    return [...this.servers.keys()];
  }

  private skipOtherChains(chain: string, dependencies: PrerequisiteResources): PrerequisiteResources {
    return dependencies.flatMap((each) => {
      const server = this.servers.get(each);
      return server && releaseChainOf(server.node) !== chain ? this.skipOtherChains(chain, server.dependencies) : each;
    });
  }

  /** @param chain undefined for the resources that belong to no application server */
  private failureOf(chain: string | undefined): Signal {
    if (!this.failures.has(chain)) this.failures.set(chain, createSignal());
    return this.failures.get(chain)!;
  }

  private async delayFailure(resourceName: string): Promise<void> {
    const servers = [...this.servers.values()];
    const id = /^(.+)-(?:secrets|release|release-room|config)$/.exec(resourceName)?.[1];
    const node = servers.find((each) => each.node.id === id)?.node;
    this.failureOf(node && releaseChainOf(node)).resolve();
    if (!node) return;
    const aborted = this.failureOf(undefined);
    // Each delayed failure occupies one of the workers that `pulumi up --parallel` allows.
    if (++this.delayedCount === Number(process.env["PULUMI_NODEJS_PARALLEL"])) aborted.resolve();
    void pulumi.log.warn(
      `appServers.${node.group}: the rollout stopped at ${node.id}. The error is reported after the other groups have finished`,
    );
    for (const { settled } of servers) {
      const timeout = sleep(SERVER_TIMEOUT_MS, "timeout", { ref: false });
      if ((await Promise.race([settled, aborted.promise, timeout])) === "timeout") aborted.resolve();
    }
  }
}
