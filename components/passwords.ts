import * as pulumi from "@pulumi/pulumi";
import { jumpHostLookup, findPasswordRotationTarget } from "../core/diff/sshRoutes.ts";
import { requireDatabaseCluster } from "../core/tiers/database/cluster.ts";
import type { SecretVersion } from "../core/plan/versions.ts";
import type { ClusterContext, PrerequisiteResources } from "./context.ts";
import type { ConnectToDeployedServer } from "./decommission.ts";
import type { LoadBalancer } from "./loadBalancer.ts";
import type { OwnedMachines } from "./machines/owned.ts";
import type { SshConnection } from "./machines/machine.ts";
import { withTimeout, declareOneTimeCommand } from "./remote.ts";
import { renderAcceptedPasswords } from "../core/tiers/store/render/storeFiles.ts";
import { getStoreDefinition } from "../core/tiers/store/stores.ts";
import type { PasswordRotationStep } from "../core/state/deployed.ts";
import type { PlannedAndDeployedServer } from "../core/diff/matched.ts";
import { SERVER_SCRIPTS_DIR } from "../core/base/file.ts";
import type { PlannedServer } from "../core/plan/plan.ts";
import { renderDatabaseCertificates } from "../core/tiers/database/render/tls.ts";
import { renderAcceptedDatabasePasswords } from "../core/tiers/database/render/renderAcceptedDatabasePasswords.ts";
import { planOneTimeStep } from "../core/diff/oneTimeStep.ts";

/**
 * First step of a password rotation: makes the databases and stores accept both the old and the new password, before
 * applications receive the new one.
 *
 * @returns the resources that must complete before any server's configuration is installed
 */
export function acceptOldAndNewPasswords(
  context: ClusterContext,
  connect: ConnectToDeployedServer,
  opts: { parent: pulumi.Resource },
  dependencies: PrerequisiteResources,
): PrerequisiteResources {
  const { password } = context.change;
  const target = findPasswordRotationTarget(context.change);
  // `target` is always set when a password must be rotated: earlier checks fail if no database server is available.
  if (!password || !target) return dependencies;
  const { database, jumpHost: balancer } = target;
  const host = { host: database.addresses.internal![0]!, jump: connect(balancer, { host: balancer.sshAddress! }) };
  const done = updateDatabasePasswords(
    "database-passwords",
    password.versions,
    context,
    connect(database, host),
    opts,
    dependencies,
  );
  const jumps = jumpHostLookup(context.change);
  const perServer = updatePerServerCredentials("passwords", context, opts, dependencies, ({ planned, current }) => {
    const jumpHost = jumps(planned.datacenter)!;
    return connect(current, { host: planned.internal, jump: connect(jumpHost, { host: jumpHost.sshAddress! }) });
  });
  return password.isDue ? [done, ...perServer] : dependencies;
}

/** Last step of a password rotation: revokes the old passwords once all applications have the new one. */
export function revokeOldPasswords(
  context: ClusterContext,
  machines: OwnedMachines,
  balancers: readonly LoadBalancer[],
  opts: { parent: pulumi.Resource },
  dependencies: PrerequisiteResources,
): PrerequisiteResources {
  const { password, kept } = context.change;
  const database = context.plan.databases.find(({ id }) => kept.some(({ planned }) => planned.id === id));
  const jump = balancers.find(({ datacenter }) => datacenter === database?.datacenter)?.ssh;
  if (!password || !database || !jump) return [];
  const ssh = machines.connectionTo(database.id, { host: database.internal, jump });
  const done = updateDatabasePasswords(
    "database-password",
    password.versions.slice(-1),
    context,
    ssh,
    opts,
    dependencies,
  );
  // Change the database password first, because updating a server's certificates may restart its database.
  const perServer = updatePerServerCredentials("password", context, opts, [...dependencies, done], ({ planned }) =>
    machines.connectionTo(planned.id, { host: planned.internal, jump }),
  );
  return [done, ...perServer];
}

/** Locks the database accounts that no group uses any more. Until `dependencies` complete, an application still may. */
export function lockFormerAccounts(
  { plan, change }: ClusterContext,
  machines: OwnedMachines,
  balancers: readonly LoadBalancer[],
  opts: { parent: pulumi.Resource },
  dependencies: PrerequisiteResources,
): PrerequisiteResources {
  if (!change.accountLock) return [];
  const { id, datacenter, internal } = plan.databases[0]!;
  const jump = balancers.find((each) => each.datacenter === datacenter)!.ssh;
  const script = `${withTimeout(`${SERVER_SCRIPTS_DIR}/lock-former-accounts.sh`)} ${requireDatabaseCluster(plan).engine}`;
  const ssh = machines.connectionTo(id, { host: internal, jump });
  return [declareOneTimeCommand("database-accounts", { ssh, script, ...change.accountLock }, opts, dependencies)];
}

type PasswordRotationPhase = "passwords" | "password";

/**
 * Sends each server the credentials that are not replicated. The servers of one database cluster or data store are
 * updated one at a time, because they may restart.
 */
function updatePerServerCredentials(
  step: PasswordRotationPhase,
  context: ClusterContext,
  opts: { parent: pulumi.Resource },
  dependencies: PrerequisiteResources,
  connectionOf: (server: PlannedAndDeployedServer) => SshConnection,
): pulumi.Resource[] {
  const { change } = context;
  const { versions } = change.password!;
  const last = new Map<string, pulumi.Resource[]>();
  return change.kept.flatMap((server) => {
    const { planned, current } = server;
    const isDue = change.password!.isDue && (step === "password" || !change.unreachable.includes(planned.id));
    const run = planOneTimeStep(isDue ? `versions ${versions.join(" and ")}` : "", current.labels[step]);
    const credentials = renderPerServerCredentials(step, context, planned);
    if (!credentials || !run) return [];
    const [script, stdin] = [
      withTimeout(`${SERVER_SCRIPTS_DIR}/${credentials.script}`),
      pulumi.secret(credentials.text),
    ];
    const prerequisites = [...dependencies, ...(last.get(credentials.tier) ?? [])];
    const commands = [
      declareOneTimeCommand(
        `${planned.id}-${step}`,
        { ssh: connectionOf(server), script, stdin, ...run },
        opts,
        prerequisites,
      ),
    ];
    last.set(credentials.tier, commands);
    return commands;
  });
}

/** The credentials that a server must receive directly: passwords for a store server, certificates for a database or witness. */
function renderPerServerCredentials(
  step: PasswordRotationPhase,
  { plan, change, secrets }: ClusterContext,
  node: PlannedServer,
): { tier: string; script: string; text: string } | undefined {
  const { versions } = change.password!;
  if (node.role === "store" && getStoreDefinition(node.store).usesPasswords) {
    const text = renderAcceptedPasswords(node.store, secrets, step === "passwords" ? versions : []);
    return { tier: node.store, script: "store-passwords.sh", text };
  }
  if (node.role !== "database" && node.role !== "witness") return undefined;
  if (step === "passwords" && !change.password!.serversWithCertificates.includes(node.id)) return undefined;
  const cluster = requireDatabaseCluster(plan);
  const text = renderDatabaseCertificates(cluster, secrets, step === "passwords" ? versions : versions.slice(-1));
  return { tier: cluster.engine, script: `${cluster.engine}-certificates.sh`, text: `${text}end\n` };
}

function updateDatabasePasswords(
  step: PasswordRotationStep,
  versions: readonly SecretVersion[],
  { change, plan, secrets, nodeFiles }: ClusterContext,
  ssh: SshConnection,
  opts: { parent: pulumi.Resource },
  dependencies: PrerequisiteResources,
): pulumi.Resource {
  const cluster = requireDatabaseCluster(plan);
  const { user, engine } = cluster;
  const { labels, isDue } = change.password!;
  const stdin = pulumi.secret(
    renderAcceptedDatabasePasswords(cluster, secrets, versions) + nodeFiles.passwords[engine]!,
  );
  // The script runs on one node, which replicates the change.
  const script = `timeout -k 10 90 sh -s -- ${user}`;
  return declareOneTimeCommand(step, { ssh, script, label: labels[step], isDue, stdin }, opts, dependencies);
}
