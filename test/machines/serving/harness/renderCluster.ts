import { ENCRYPTED_PLACEHOLDER, EncryptedSecret } from "../../../../core/base/encrypted.ts";
import { validate } from "../../../../core/config/validate.ts";
import { createPlan, type Plan } from "../../../../core/plan/plan.ts";
import { renderSharedFolderFiles } from "../../../../core/tiers/app/render/sharedFolders.ts";
import { bundleFiles } from "../../../../core/push/render/bundle.ts";
import { renderServerFiles } from "../../../../core/push/render/serverFiles.ts";
import { renderHaproxy } from "../../../../core/tiers/balancer/render/haproxy.ts";
import { type Scripts, selectScriptsForRole } from "../../../../core/push/render/scripts.ts";
import { readNodeFiles } from "../../../../core/push/readNodeFiles.ts";

export interface ClusterSettings {
  stack: Record<string, unknown>;
  /** How many servers of each group run. */
  serverCount: number;
  /** Shared folders, for which the test supplies the mount. */
  shared?: string[];
}

export interface RenderedCluster {
  plan: Plan;
  haproxyConfig: string;
  /** The files of each server, by ID. */
  bundles: Record<string, string>;
  appScripts: Scripts;
}

/** Renders the load balancers and application servers of a stack for the test networks. */
export function renderCluster({ stack, serverCount, shared }: ClusterSettings): RenderedCluster {
  // Secrets that have passed through JSON are plain strings.
  const revive = (_: string, value: unknown) => (value === ENCRYPTED_PLACEHOLDER ? new EncryptedSecret() : value);
  const { spec, problems } = validate(JSON.parse(JSON.stringify(stack), revive) as typeof stack, "dev");
  if (!spec) throw new Error(JSON.stringify(problems));
  // Set after validation, because the test networks are smaller than a stack file allows.
  spec.external.ipv4.cidr = "203.0.113.32/27";
  spec.internal = { ...spec.internal, cidr: "198.51.100.192/26", builtAs: "198.51.100.192/26" };
  const plan = createPlan(spec);
  plan.appServers = spec.appServers
    .flatMap(({ name }) => plan.appServers.filter(({ group }) => group === name).slice(0, serverCount))
    .map((node) => ({ ...node, neighbours: [], release: "releases/one", ...(shared && { shared }) }));
  for (const backend of plan.loadBalancers.flatMap(({ haproxy }) => haproxy.backends))
    if (backend.mode === "http")
      backend.servers = backend.servers.filter(({ name }) => plan.appServers.some(({ hostname }) => hostname === name));

  const nodeFiles = readNodeFiles();
  const bundles: Record<string, string> = {};
  for (const node of plan.loadBalancers)
    bundles[node.id] = bundleFiles(renderServerFiles(plan, node, nodeFiles.samples));
  for (const node of plan.appServers)
    bundles[node.id] = bundleFiles([
      ...renderServerFiles(plan, node, nodeFiles.samples),
      ...renderSharedFolderFiles(node, { storage: { vip: "198.51.100.201" } }),
    ]);
  return {
    plan,
    haproxyConfig: renderHaproxy(plan.loadBalancers[0]!.haproxy),
    bundles,
    appScripts: selectScriptsForRole(nodeFiles, "app-server", plan.appServers[0]!.runtime),
  };
}
