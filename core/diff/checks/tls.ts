import { SWITCHES } from "../../base/switches";
import type { Problem } from "../../config/problems";
import { listNames } from "../../config/schema/messages";
import type { Plan } from "../../plan/plan";
import { hasTls, TLS_STEPS, tlsIn, tlsOf, type TlsStep } from "../../tiers/database/tls";
import type { Change } from "../change";
import type { Deployed } from "../deployed";
import { fileIn } from "../files";
import { textsOf } from "../pushedBundles";
import type { Pair } from "../matched";
import { WITNESS_FACTS } from "../../tiers/database/cluster";

/**
 * At each moment of a run, also after one that was cut, all databases and applications have to understand each other.
 *
 * @param stands see {@link SWITCHES.deployedDatabaseTls}
 */
export function tlsSteps(plan: Plan, deployed: Deployed, change: Change, stands?: string): Problem[] {
  const { database } = plan;
  if (!database) return [];
  const wanted = tlsOf(database);
  const others = stands === wanted ? [] : otherSteps(plan, deployed);
  const restored = `Only if the state was restored, and servers are at ${wanted} already: ${SWITCHES.deployedDatabaseTls}=${wanted} pulumi up`;
  const distance = (step: TlsStep): number => TLS_STEPS.indexOf(wanted) - TLS_STEPS.indexOf(step);
  const [furthest] = others.toSorted((a, b) => Math.abs(distance(b)) - Math.abs(distance(a)));
  if (furthest !== undefined && Math.abs(distance(furthest)) > 1)
    return [
      {
        path: "database.tls",
        cause: `is ${wanted}, and servers may be at ${furthest}: half-way through they would not understand each other`,
        mend: `one step in each run (${TLS_STEPS.join(", ")}): first \`pulumi up\` with \`tls: ${TLS_STEPS[TLS_STEPS.indexOf(furthest) + Math.sign(distance(furthest))]!}\`. ${restored}`,
      },
    ];
  const moves = Object.values(change.moves).filter(({ due }) => due);
  const turns = change.password?.due === true;
  if (furthest !== undefined && (turns || moves.length > 0))
    return [
      {
        path: "database.tls",
        cause: `can't be changed in the run ${turns ? "that turns the databases' password over, and their certificates with it" : `of "${moves[0]!.words}", which comes before secrets do`}`,
        mend: `in two runs: first the one, then the other. ${restored}`,
      },
    ];
  if (!hasTls(database, "used")) return [];
  if (moves.some(({ transition }) => (transition?.gateways.length ?? 0) > 0))
    return [
      {
        path: "internal.vip",
        cause: "is the address in the databases' certificate: applications would refuse that at the other one",
        mend: "put it back, and go to `database.tls: offered` first; then change it, and go on again",
      },
    ];
  // One that was begun is not refused: it can't end without all databases.
  if (!turns || (deployed.rollout.versions?.databasePassword?.length ?? 1) > 1) return [];
  const untold = plan.databases
    .map(({ id }) => id)
    .filter((id) => {
      const is = ({ planned }: Pair): boolean => planned.id === id;
      return !change.kept.some(is) || change.replaced.some(is) || change.away.includes(id);
    });
  if (untold.length === 0) return [];
  return [
    {
      path: "secretVersions.databasePassword",
      cause: `turns certificates over, and ${listNames(untold)} would come with the new ones before applications trust them`,
      mend: "in two runs: first have all databases as the file says, then change this",
    },
  ];
}

const MEANS: Record<TlsStep, string> = {
  none: "everything is in the clear, and a client that insists on TLS is REFUSED",
  offered: "databases have certificates, and demand nothing; applications have no DATABASE_CA_FILE",
  used: "databases speak TLS alone among themselves; applications have DATABASE_CA_FILE, and are let in without TLS too",
  required: "every client that connects without TLS is REFUSED; nobody has looked whether your applications do",
};

/** In an operator's words, where it changes. */
export function describeTlsChange(plan: Plan, deployed: Deployed): string[] {
  if (!plan.database || otherSteps(plan, deployed).length === 0) return [];
  return [`database.tls: ${tlsOf(plan.database)}: ${MEANS[tlsOf(plan.database)]}`];
}

/** At which servers may be, but for the one that is planned. */
function otherSteps({ database }: Plan, deployed: Deployed): TlsStep[] {
  const cluster = database!;
  const filesOf = (role: string, path: string): string[] =>
    deployed.servers
      .filter((server) => server.role === role)
      .flatMap((server) => textsOf(server, deployed).map((text) => fileIn(text, path)))
      .filter((text) => text !== "");
  const ofNodes = [
    ...filesOf("database", `/etc/ha-cluster/${cluster.engine}`),
    ...filesOf("witness", WITNESS_FACTS),
  ].map(tlsIn);
  // Applications know only on which side of `used` they are.
  const told = hasTls(cluster, "used");
  const behind = filesOf("app-server", "/etc/ha-cluster/app.env").some(
    (text) => /^DATABASE_CA_FILE=/m.test(text) !== told,
  );
  const ofApps: TlsStep[] = behind ? [told ? "offered" : "used"] : [];
  return [...ofNodes, ...ofApps].filter((step) => step !== tlsOf(cluster));
}
