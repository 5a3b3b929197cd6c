import * as pulumi from "@pulumi/pulumi";
import type { PartialUpdate } from "../core/diff/partialUpdate.ts";
import type { DeployedResource } from "../core/state/deployed.ts";
import { getUrnName } from "../core/state/resources.ts";
import type { PrerequisiteResources, ServerOrder } from "./context.ts";

/**
 * The order of a `pulumi up --target`.
 *
 * When an untargeted resource is registered, Pulumi copies it from the state together with everything that it depended
 * on there. Registering one of those afterwards fails with "Duplicate resource URN", and the rollout order does differ
 * from run to run. So untargeted resources follow the order in the state, and targeted servers wait only for each other.
 */
export class PartialOrder {
  private readonly update: PartialUpdate;
  private readonly stored: ReadonlyMap<string, DeployedResource>;
  private readonly storedByName: ReadonlyMap<string, DeployedResource>;
  /** The resources that the program has declared and the state has too, by their URN in the state. */
  private readonly declared = new Map<string, pulumi.Resource>();
  /** For the last step of each server, those of the targeted servers that it stands for. */
  private readonly targetedSteps = new Map<pulumi.Resource, PrerequisiteResources>();

  constructor(update: PartialUpdate, resources: readonly DeployedResource[]) {
    this.update = update;
    this.stored = new Map(resources.map((each) => [each.urn, each]));
    this.storedByName = new Map(resources.map((each) => [`${each.type}::${getUrnName(each.urn)}`, each]));
  }

  /** Declares a server, which waits for no untargeted one. */
  declareServer<Server extends { done: pulumi.Resource }>(
    id: string,
    { gate }: ServerOrder,
    declare: (order: ServerOrder) => Server,
  ): Server {
    const earlier = [...new Set(gate.flatMap((each) => this.targetedSteps.get(each) ?? []))];
    const isTargeted = this.update.servers.includes(id);
    const server = declare({ reachable: [], gate: isTargeted ? earlier : [] });
    this.targetedSteps.set(server.done, isTargeted ? [server.done] : earlier);
    return server;
  }

  /** Delays an untargeted resource until its dependencies in the state are registered. */
  readonly followState: pulumi.ResourceTransformation = ({ resource, type, name, props, opts }) => {
    const urn = this.storedByName.get(`${type}::${name}`)?.urn;
    if (urn === undefined) return undefined;
    this.declared.set(urn, resource);
    if (!this.update.untargeted.has(urn)) return undefined;
    // The rest of the cluster is declared before the first promise resolves.
    const registered = Promise.resolve().then(() =>
      Promise.all(this.listDeclaredDependencies(urn).map((each) => new Promise((resolve) => each.urn.apply(resolve)))),
    );
    const dependsOn = pulumi.output(registered.then(() => true)).apply(() => pulumi.output(opts.dependsOn ?? []));
    return { props, opts: { ...opts, dependsOn: dependsOn as pulumi.Output<pulumi.Resource[]> } };
  };

  /** Looks through the resources that the program no longer declares, because Pulumi copies those too. */
  private listDeclaredDependencies(urn: string): pulumi.Resource[] {
    const found = new Set(this.stored.get(urn)!.dependencies);
    for (const each of found)
      if (!this.declared.has(each)) for (const next of this.stored.get(each)?.dependencies ?? []) found.add(next);
    return [...found].flatMap((each) => this.declared.get(each) ?? []);
  }
}
