import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { formatProblems } from "../../../core/config/problems.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { validateAndPlan } from "../../../core/plan/load.ts";
import { listServers } from "../../../core/plan/plan.ts";
import type { Role } from "../../../core/plan/servers.ts";
import type { ConfigFile } from "../../../core/base/file.ts";
import { renderServerFiles } from "../../../core/push/render/serverFiles.ts";
import { renderServerSecrets } from "../../../core/push/render/secrets.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";

/** A server and all files that are pushed to it, including secrets. */
export interface BenchmarkServer {
  hostname: string;
  role: Role;
  datacenter: string;
  /** The SSH address: external for a load balancer, otherwise internal and reached through a load balancer. */
  address: string;
  files: ConfigFile[];
}

export interface BenchmarkInventory {
  sshUser: string;
  clientKey: string;
  /** The public host key line of each server, by host name. */
  hostKeys: Record<string, string>;
  /** The servers in deployment order. */
  machines: BenchmarkServer[];
}

/** Plans the stack and renders the same files as `pulumi up`. */
export async function loadBenchmarkInventory(stack: Stack): Promise<BenchmarkInventory> {
  const { name } = stack.options;
  const { plan, secrets, problems } = validateAndPlan(await stack.config(), name, new Date());
  if (!plan) throw new Error(formatProblems(problems, `stack ${name}`));

  const derived = new DerivedSecrets(secrets.root);
  const { samples } = readNodeFiles();
  const nodes = listServers(plan);
  const machines = nodes.map((node): BenchmarkServer => {
    const { hostname, role, datacenter, internal } = node;
    return {
      ...{ hostname, role, datacenter },
      address: node.role === "load-balancer" ? node.external.ipv4 : internal,
      files: [...renderServerFiles(plan, node, samples), ...renderServerSecrets(plan, node, secrets, derived)],
    };
  });
  return {
    sshUser: plan.sshUser,
    clientKey: derived.clientKey().privateKey,
    hostKeys: Object.fromEntries(nodes.map(({ hostname, id }) => [hostname, derived.hostKey(id).publicKey])),
    machines,
  };
}

/** Writes each file to `folder/HOSTNAME/PATH`, in directories that only the current user can read. */
export function writeFileTree(folder: string, machines: readonly BenchmarkServer[]): void {
  for (const { hostname, files } of machines) {
    for (const { path, mode, text } of files) {
      const destination = join(folder, hostname, path);
      mkdirSync(dirname(destination), { recursive: true, mode: 0o700 });
      writeFileSync(destination, text, { mode: 0o600 });
      chmodSync(destination, Number.parseInt(mode, 8));
    }
  }
}
