import { RUN_ENV_VARIABLES } from "../../../base/switches.ts";
import type { Problem } from "../../../config/problems.ts";
import { formatNameList } from "../../../config/schema/messages.ts";
import type { Plan } from "../../../plan/plan.ts";
import { isTlsLevelAtLeast, DATABASE_TLS_LEVELS, getDatabaseTlsLevel, type DatabaseTlsLevel } from "../tls.ts";
import type { Change } from "../../../diff/change.ts";
import type { Deployed } from "../../../state/deployed.ts";
import { listPossiblyDeployedConfigs } from "../../../state/listPossiblyDeployedConfigs.ts";
import type { PlannedAndDeployedServer } from "../../../diff/matched.ts";
import { APP_ENV_FILE, ServerConfig } from "../../../state/ServerFiles.ts";

/**
 * Refuses TLS changes that would leave databases or applications unable to communicate at any point of a run, including
 * after an interrupted run.
 *
 * @param deployedMode see {@link RUN_ENV_VARIABLES.deployedDatabaseTls}
 */
export function checkTlsChange(plan: Plan, deployed: Deployed, change: Change, deployedMode?: string): Problem[] {
  const { database } = plan;
  if (!database) return [];
  const wanted = getDatabaseTlsLevel(database);
  const otherModes = deployedMode === wanted ? [] : findOtherTlsModes(plan, deployed);
  const overrideHint = `If the state was restored from a backup and the servers already use ${wanted}, run: ${RUN_ENV_VARIABLES.deployedDatabaseTls}=${wanted} pulumi up`;
  const distance = (step: DatabaseTlsLevel): number =>
    DATABASE_TLS_LEVELS.indexOf(wanted) - DATABASE_TLS_LEVELS.indexOf(step);
  const [furthest] = otherModes.toSorted((a, b) => Math.abs(distance(b)) - Math.abs(distance(a)));
  if (furthest !== undefined && Math.abs(distance(furthest)) > 1)
    return [
      {
        path: "database.tls",
        cause: `is ${wanted}, but servers may still use ${furthest}, so applications could lose the database during the rollout`,
        hint: `change it by one step per run (${DATABASE_TLS_LEVELS.join(", ")}): first run \`pulumi up\` with \`tls: ${DATABASE_TLS_LEVELS[DATABASE_TLS_LEVELS.indexOf(furthest) + Math.sign(distance(furthest))]!}\`. ${overrideHint}`,
      },
    ];
  const moves = Object.values(change.transitions).filter(({ isDue }) => isDue);
  const rotatesPassword = change.password?.isDue === true;
  if (furthest !== undefined && (rotatesPassword || moves.length > 0))
    return [
      {
        path: "database.tls",
        cause: `cannot be changed in the same run as ${rotatesPassword ? "a rotation of the database password, which also rotates the certificates" : `the two-step change "${moves[0]!.label}", which is applied before secrets are pushed`}`,
        hint: `use two runs, one for each change. ${overrideHint}`,
      },
    ];
  if (!isTlsLevelAtLeast(database, "used")) return [];
  if (moves.some(({ transition }) => (transition?.gateways.length ?? 0) > 0))
    return [
      {
        path: "internal.vip",
        cause:
          "is the address in the database certificate, so applications would reject the certificate at the new address",
        hint: "restore the old address and lower TLS to `database.tls: offered`, one level per run. Then change `internal.vip`, and raise `database.tls` again",
      },
    ];
  // Only the start of a password rotation needs all database servers. Refusing a run in mid-rotation would block their repair.
  if (!rotatesPassword || (deployed.rollout.versions?.databasePassword?.length ?? 1) > 1) return [];
  const unavailable = plan.databases
    .map(({ id }) => id)
    .filter((id) => {
      const isThisServer = ({ planned }: PlannedAndDeployedServer): boolean => planned.id === id;
      return !change.kept.some(isThisServer) || change.replaced.some(isThisServer) || change.unreachable.includes(id);
    });
  if (unavailable.length === 0) return [];
  return [
    {
      path: "secretVersions.databasePassword",
      cause: `also rotates the certificates, and ${formatNameList(unavailable)} would start with the new ones before the applications trust them`,
      hint: "use two runs: first create or repair all databases, then rotate the password",
    },
  ];
}

const TLS_MODE_SUMMARIES: Record<DatabaseTlsLevel, string> = {
  none: "clients that require TLS may be REFUSED",
  offered: "the databases offer TLS to clients but do not require it; applications do not get DATABASE_CA_FILE",
  used: "applications get DATABASE_CA_FILE, but may still connect without TLS",
  required:
    "every client that connects without TLS is REFUSED; check that your applications use TLS, because this is not verified",
};

/** Summary line for a change of `database.tls`. */
export function describeTlsChange(plan: Plan, deployed: Deployed): string[] {
  if (!plan.database || findOtherTlsModes(plan, deployed).length === 0) return [];
  return [
    `database.tls: ${getDatabaseTlsLevel(plan.database)}: ${TLS_MODE_SUMMARIES[getDatabaseTlsLevel(plan.database)]}`,
  ];
}

function listConfigsWith(deployed: Deployed, path: string): ServerConfig[] {
  return deployed.servers
    .flatMap((server) => listPossiblyDeployedConfigs(server, deployed))
    .filter((each) => each.has(path));
}

/** The TLS modes that servers may currently use, except for the planned one. */
function findOtherTlsModes(plan: Plan, deployed: Deployed): DatabaseTlsLevel[] {
  const cluster = plan.database!;
  const members = listConfigsWith(deployed, `/etc/ha-cluster/${cluster.engine}`);
  const nodeModes = members.map(({ databaseTlsLevel }) => databaseTlsLevel);
  // An application server's files show only whether it has a CA file, which means `database.tls` is `used` or
  // `required`.
  const expectsCaFile = isTlsLevelAtLeast(cluster, "used");
  const hasOutdatedApp = listConfigsWith(deployed, APP_ENV_FILE).some(
    (config) => "DATABASE_CA_FILE" in config.readSettings(APP_ENV_FILE) !== expectsCaFile,
  );
  const appModes: DatabaseTlsLevel[] = hasOutdatedApp ? [expectsCaFile ? "offered" : "used"] : [];
  return [...nodeModes, ...appModes].filter((step) => step !== getDatabaseTlsLevel(cluster));
}
