import * as pulumi from "@pulumi/pulumi";
import { another } from "../core/diff/secretVersions";
import { jumpsOf, toldOfPasswords } from "../core/diff/sshRoutes";
import { databaseOf } from "../core/tiers/database/cluster";
import type { Version } from "../core/plan/versions";
import type { Context, Gate } from "./context";
import type { StandingDoor } from "./decommission";
import type { LoadBalancer } from "./loadBalancer";
import type { OpenStackMachines } from "./machines/openstack";
import type { Door } from "./machines/machine";
import { setPasswords } from "./oneTimeCommands";
import { limited, once } from "./remote";
import { renderAccepted } from "../core/render/stores";
import { storeOf } from "../core/tiers/store/stores";
import type { PasswordStep } from "../core/diff/deployed";
import type { Pair } from "../core/diff/matched";
import { SCRIPTS } from "../core/base/file";
import type { PlannedServer } from "../core/plan/plan";
import { hasTls } from "../core/tiers/database/tls";

/**
 * First step of a password rotation: makes the databases and stores accept both the old and the new password, before
 * applications receive the new one.
 *
 * @returns the resources that each server's push must wait for
 */
export function acceptAll(
  context: Context,
  connect: StandingDoor,
  opts: { parent: pulumi.Resource },
  dependencies: Gate,
): Gate {
  const { password } = context.change;
  const target = toldOfPasswords(context.change);
  // If a rotation is due, a database server is available for it: the checks have refused the run otherwise.
  if (!password || !target) return dependencies;
  const { database, way: balancer } = target;
  const host = { host: database.addresses.internal![0]!, jump: connect(balancer, { host: balancer.way! }) };
  const done = tell("database-passwords", password.versions, context, connect(database, host), opts, dependencies);
  const jumps = jumpsOf(context.change);
  const perServer = tellEach("passwords", context, opts, dependencies, ({ planned, standing: current }) => {
    const jumpHost = jumps(planned.datacenter)!;
    return connect(current, { host: planned.internal, jump: connect(jumpHost, { host: jumpHost.way! }) });
  });
  return password.due ? [done, ...perServer] : dependencies;
}

/** Last step of a password rotation: revokes the old passwords once all applications have the new one. */
export function acceptOne(
  context: Context,
  machines: OpenStackMachines,
  balancers: readonly LoadBalancer[],
  opts: { parent: pulumi.Resource },
  dependencies: Gate,
): Gate {
  const { password, kept } = context.change;
  const database = context.plan.databases.find(({ id }) => kept.some(({ planned }) => planned.id === id));
  const jump = balancers.find(({ datacenter }) => datacenter === database?.datacenter)?.ssh;
  if (!password || !database || !jump) return [];
  const ssh = machines.connectionTo(database.id, { host: database.internal, jump });
  const done = tell("database-password", password.versions.slice(-1), context, ssh, opts, dependencies);
  // These wait for the password change, because the database server that performs it may restart in this step.
  const perServer = tellEach("password", context, opts, [...dependencies, done], ({ planned }) =>
    machines.connectionTo(planned.id, { host: planned.internal, jump }),
  );
  return [done, ...perServer];
}

type Step = "passwords" | "password";

/** Sends each server the credentials that are not replicated. Servers of one tier go one at a time, because they may restart. */
function tellEach(
  step: Step,
  context: Context,
  opts: { parent: pulumi.Resource },
  dependencies: Gate,
  connectionOf: (server: Pair) => Door,
): pulumi.Resource[] {
  const { change } = context;
  const { versions } = change.password!;
  const last = new Map<string, pulumi.Resource[]>();
  return change.kept.flatMap((server) => {
    const { planned, standing: current } = server;
    const previousLabel = step === "passwords" ? current.acceptsAll : current.acceptsOne;
    const due = change.password!.due && (step === "password" || !change.away.includes(planned.id));
    const words = due ? another(`versions ${versions.join(" and ")}`, previousLabel) : previousLabel;
    const credentials = ownPart(step, context, planned);
    if (!credentials || words === undefined) return [];
    const [script, stdin] = [limited(`${SCRIPTS}/${credentials.script}`), pulumi.secret(credentials.text)];
    const prerequisites = [...dependencies, ...(last.get(credentials.tier) ?? [])];
    const commands = [
      once(`${planned.id}-${step}`, { ssh: connectionOf(server), script, stdin, words, due }, opts, prerequisites),
    ];
    last.set(credentials.tier, commands);
    return commands;
  });
}

/** The credentials that a server must receive directly: passwords for a store server, certificates for a database or witness. */
function ownPart(
  step: Step,
  { plan, change, secrets }: Context,
  node: PlannedServer,
): { tier: string; script: string; text: string } | undefined {
  const { versions } = change.password!;
  if (node.role === "store" && storeOf(node.store).passwords) {
    const text = renderAccepted(node.store, secrets, step === "passwords" ? versions : []);
    return { tier: node.store, script: "store-passwords.sh", text };
  }
  const cluster = databaseOf(plan);
  if ((node.role !== "database" && node.role !== "witness") || !hasTls(cluster, "offered")) return undefined;
  const text = secrets.databaseCertificates(cluster.address, step === "passwords" ? versions : versions.slice(-1));
  return { tier: cluster.engine, script: `${cluster.engine}-certificates.sh`, text: `${text}end\n` };
}

function tell(
  step: PasswordStep,
  versions: readonly Version[],
  { change, plan, secrets, nodeFiles }: Context,
  ssh: Door,
  opts: { parent: pulumi.Resource },
  dependencies: Gate,
): pulumi.Resource {
  const { user, engine } = databaseOf(plan);
  const { words, due } = change.password!;
  const passwords = versions.map((version) => secrets.databasePassword(user, version)).join("\n");
  const stdin = pulumi.secret(`passwords='${passwords}'\n${nodeFiles.passwords[engine]!}`);
  return setPasswords(step, { ssh, user, words: words[step], due, stdin }, opts, dependencies);
}
