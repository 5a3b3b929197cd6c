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
 * Before applications are told another password of the databases, these accept it beside the one that applications have.
 *
 * @returns what everybody's push has to wait for
 */
export function acceptAll(context: Context, door: StandingDoor, opts: { parent: pulumi.Resource }, gate: Gate): Gate {
  const { password } = context.change;
  const told = toldOfPasswords(context.change);
  // Where it is due there is somebody; see checks/secrets.ts.
  if (!password || !told) return gate;
  const { database, way } = told;
  const host = { host: database.addresses.internal![0]!, jump: door(way, { host: way.way! }) };
  const done = tell("database-passwords", password.versions, context, door(database, host), opts, gate);
  const jumps = jumpsOf(context.change);
  const each = tellEach("passwords", context, opts, gate, ({ planned, standing }) => {
    const by = jumps(planned.datacenter)!;
    return door(standing, { host: planned.internal, jump: door(by, { host: by.way! }) });
  });
  return password.due ? [done, ...each] : gate;
}

/** When all of them have it, the others are refused. */
export function acceptOne(
  context: Context,
  machines: OpenStackMachines,
  balancers: readonly LoadBalancer[],
  opts: { parent: pulumi.Resource },
  gate: Gate,
): Gate {
  const { password, kept } = context.change;
  const database = context.plan.databases.find(({ id }) => kept.some(({ planned }) => planned.id === id));
  const jump = balancers.find(({ datacenter }) => datacenter === database?.datacenter)?.door;
  if (!password || !database || !jump) return [];
  const door = machines.door(database.id, { host: database.internal, jump });
  const done = tell("database-password", password.versions.slice(-1), context, door, opts, gate);
  // After that, as the one that is told may restart now.
  const each = tellEach("password", context, opts, [...gate, done], ({ planned }) =>
    machines.door(planned.id, { host: planned.internal, jump }),
  );
  return [done, ...each];
}

type Step = "passwords" | "password";

/** What servers don't pass on, each is told by itself. Those of a tier in turn, as they may restart for it. */
function tellEach(
  step: Step,
  context: Context,
  opts: { parent: pulumi.Resource },
  gate: Gate,
  doorOf: (server: Pair) => Door,
): pulumi.Resource[] {
  const { change } = context;
  const { versions } = change.password!;
  const last = new Map<string, pulumi.Resource[]>();
  return change.kept.flatMap((server) => {
    const { planned, standing } = server;
    const said = step === "passwords" ? standing.acceptsAll : standing.acceptsOne;
    const due = change.password!.due && (step === "password" || !change.away.includes(planned.id));
    const words = due ? another(`versions ${versions.join(" and ")}`, said) : said;
    const own = ownPart(step, context, planned);
    if (!own || words === undefined) return [];
    const [script, stdin] = [limited(`${SCRIPTS}/${own.script}`), pulumi.secret(own.text)];
    const turn = [...gate, ...(last.get(own.tier) ?? [])];
    const told = [once(`${planned.id}-${step}`, { door: doorOf(server), script, stdin, words, due }, opts, turn)];
    last.set(own.tier, told);
    return told;
  });
}

/** Of a store's server its passwords, of a database and a witness its certificates. */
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
  door: Door,
  opts: { parent: pulumi.Resource },
  gate: Gate,
): pulumi.Resource {
  const { user, engine } = databaseOf(plan);
  const { words, due } = change.password!;
  const passwords = versions.map((version) => secrets.databasePassword(user, version)).join("\n");
  const stdin = pulumi.secret(`passwords='${passwords}'\n${nodeFiles.passwords[engine]!}`);
  return setPasswords(step, { door, user, words: words[step], due, stdin }, opts, gate);
}
