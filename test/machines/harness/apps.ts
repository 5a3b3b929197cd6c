import { createPlan, type PlannedAppServer } from "../../../core/plan/plan.ts";
import type { ConfigFile } from "../../../core/base/file.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderAppServerFiles, renderAppServerSecretFiles } from "../../../core/tiers/app/render/server.ts";
import { dualStack, specOf } from "../../support/specs.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import type { Machine } from "./machine.ts";
import { runSyncOrThrow, type ShellResult } from "./shell.ts";
import type { Site } from "./site.ts";

const spec = specOf(dualStack({ internal: { cidr: "198.51.100.0/24", vip: "198.51.100.200" } }));
// Set after validation, because the test network is smaller than a stack file allows.
spec.internal = { ...spec.internal, cidr: "198.51.100.192/26", builtAs: "198.51.100.192/26" };
const planned = createPlan(spec);

export type App = PlannedAppServer;

/** The planned servers in rollout order. The first one may serve the sample in the first deployment. */
export const APP_GROUP = planned.appServers as [App, App, App];

/** The address of a server in another group, which the firewall also admits. */
export const NON_PEER_ADDRESS = "198.51.100.240";

export function appFiles(node: App, services?: typeof spec.services): ConfigFile[] {
  return renderAppServerFiles(services ? createPlan({ ...spec, services }) : planned, node, readNodeFiles().samples);
}

/** Boots a server in the state in which the cloud creates it: it has an address, but has had no push. */
export async function bootApp(site: Site, name: string, { internal, runtime }: App): Promise<Machine> {
  const machine = await site.boot(name, ["internal"]);
  machine.installScripts(runtime);
  await machine.output(`ip addr add ${internal}/26 dev eth0`);
  return machine;
}

export async function pushApp(
  machine: Machine,
  node: App,
  files = bundleFiles(appFiles(node)),
  environment: Record<string, string> = {},
): Promise<ShellResult> {
  const secrets = await machine.push(
    "app-server",
    "secrets",
    bundleFiles(
      renderAppServerSecretFiles({ password: "a password of the tests" }, environment, { registry: node.registry }),
    ),
  );
  return secrets.code === 0 ? machine.push("app-server", "files", files) : secrets;
}

/** Runs the bootstrap step that a group's first deployment runs on one server; see components/appServer.ts. */
export const allowSampleApp = (machine: Machine): Promise<string> => machine.output("/opt/ha-cluster/app-founding.sh");

export const BALANCER_ADDRESSES = planned.loadBalancers.map(({ internal }) => internal);

/** Creates a network namespace that has the load balancers' internal addresses, and returns its name. */
export function addBalancerAddresses(site: Site): string {
  const namespace = site.addNamespace("lbs", ["internal"]);
  for (const address of BALANCER_ADDRESSES)
    runSyncOrThrow("ip", "-n", namespace, "addr", "add", `${address}/26`, "dev", "eth0");
  return namespace;
}
