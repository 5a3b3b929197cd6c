import { isDeepStrictEqual } from "node:util";
import { sortUnique } from "../../../base/collections.ts";
import type { Problem } from "../../../config/problems.ts";
import { formatKeyPath } from "../../../config/schema/messages.ts";
import type { Spec } from "../../../config/spec.ts";
import type { Plan, PlannedServer } from "../../../plan/plan.ts";
import { bundleFiles, changedFiles } from "../../../push/render/bundle.ts";
import { renderServerFiles } from "../../../push/render/serverFiles.ts";
import type { Deployed } from "../../../state/deployed.ts";
import { APP_ENV_FILE } from "../../../state/ServerFiles.ts";
import { findGroupAccount, listGroupAccountNames, NO_DATABASE } from "../users/groupAccounts.ts";
import { APP_DATABASE_NAME, DATABASE_USERS_FILE, parseDatabaseAccess } from "../users/users.ts";
import { type OneTimeStep, planOneTimeStep } from "../../../diff/oneTimeStep.ts";

type DeployedConfigs = Pick<Deployed, "configs">;

const listDeployedAccess = ({ configs }: DeployedConfigs) =>
  Object.values(configs).map((config) => parseDatabaseAccess(config.readSettings(DATABASE_USERS_FILE)));

/** Lists the application servers that use another database than the planned one. `to` is absent for `database: none`. */
function listDatabaseSwitches({ appServers }: Pick<Plan, "appServers">, { configs }: DeployedConfigs) {
  return appServers.flatMap((node) => {
    const { DATABASE_NAME: from, DATABASE_PASSWORD_FILE: file } = configs[node.id]?.readSettings(APP_ENV_FILE) ?? {};
    const to = findGroupAccount(node)?.database;
    const path = formatKeyPath(["appServers", node.group, "database"]);
    return from === undefined || from === to ? [] : [{ node, path, from, to, readsPasswordFile: file !== undefined }];
  });
}

/** Refuses the changes of a group's `database` that its servers could not make in one restart. */
export function checkDatabaseSwitches(plan: Plan, deployed: DeployedConfigs): Problem[] {
  return listDatabaseSwitches(plan, deployed).flatMap(({ node, path, from, to, readsPasswordFile }) => {
    if (node.database === undefined)
      return {
        path,
        cause: `was removed, which would switch the group from its database ${from} to the built-in one`,
        hint: `set it to ${from} again. To switch, set it to ${to!}`,
      };
    if (!readsPasswordFile || to === undefined) return [];
    return {
      path,
      cause:
        "cannot change while the servers use `readsPasswordFile`: they would log in to their old database with the new password",
      hint: "remove `readsPasswordFile` and run `pulumi up`. Then change `database`, and add `readsPasswordFile` again",
    };
  });
}

/** With several groups, a new one must not get the others' data just because its `database` was left out. */
export function checkNewGroupDatabases(
  { machines, appServers }: Pick<Spec, "machines" | "appServers">,
  { bootstrappedGroups }: Pick<Deployed, "bootstrappedGroups">,
): Problem[] {
  if (machines.source === "existing" || appServers.length < 2) return [];
  return appServers
    .filter(({ database, serversNamed }) => database === undefined && !bootstrappedGroups.includes(serversNamed))
    .map(({ name }) => ({
      path: formatKeyPath(["appServers", name, "database"]),
      cause: `is not set, so this new group would use and migrate the database ${APP_DATABASE_NAME}, which other groups may rely on`,
      hint: `write \`database: ${name === APP_DATABASE_NAME ? "NAME" : name.replaceAll("-", "_")}\` for a database of its own, \`database: ${APP_DATABASE_NAME}\` for the built-in one, or \`database: ${NO_DATABASE}\``,
    }));
}

/** Summary lines for the groups that switch to another database. */
export function describeDatabaseSwitches(
  plan: Pick<Plan, "appServers" | "database">,
  deployed: DeployedConfigs,
): string[] {
  const existing = [plan.database?.database, ...listDeployedAccess(deployed).flatMap(({ databases }) => databases)];
  const lines = listDatabaseSwitches(plan, deployed).flatMap(({ path, from, to }) => {
    const target = to === undefined ? "no database" : existing.includes(to) ? to : `${to}, which is EMPTY if it is new`;
    const staysValid = from === plan.database?.database || plan.appServers.some(({ database }) => database === from);
    return [
      `${path}: the servers switch from ${from} to ${target}; no data is copied or deleted`,
      ...(staysValid
        ? [`${path}: the password of ${from}, which they had, works until \`secretVersions.databasePassword\` changes`]
        : []),
    ];
  });
  return [...new Set(lines)];
}

/** Plans the step that locks the accounts that no group uses any more. Its label records the accounts in use. */
export function planAccountLock(
  { database }: Plan,
  deployed: DeployedConfigs & Pick<Deployed, "labels">,
): OneTimeStep | undefined {
  const formatLabel = (accounts: string[]): string => `accounts: ${sortUnique(accounts).join(" ") || "none"}`;
  const wanted = listGroupAccountNames(database?.access);
  const last = deployed.labels["database-accounts"];
  // A run that was interrupted may have created an account without recording it in the label.
  const present = [...wanted, ...listDeployedAccess(deployed).flatMap(listGroupAccountNames)];
  const isDue = [last?.replace(/, again$/, "") ?? formatLabel([]), formatLabel(present)].some(
    (label) => label !== formatLabel(wanted),
  );
  return planOneTimeStep(isDue ? formatLabel(wanted) : undefined, last);
}

export function listQuorumMembers({ databases, witness }: Plan): PlannedServer[] {
  return witness ? [...databases, witness] : databases;
}

/** Whether the list of databases and users is the only file that changes on the database servers and the witness. */
export function differOnlyInAccounts(plan: Plan, { configs }: DeployedConfigs): boolean {
  const planned = plan.database?.access ?? parseDatabaseAccess({});
  const hasPlannedAccounts = ({ id }: PlannedServer): boolean =>
    isDeepStrictEqual(parseDatabaseAccess(configs[id]?.readSettings(DATABASE_USERS_FILE) ?? {}), planned);
  const keepsOtherFiles = (node: PlannedServer): boolean =>
    changedFiles(configs[node.id]?.bundle ?? "", bundleFiles(renderServerFiles(plan, node, {}))).every(
      (path) => path === DATABASE_USERS_FILE,
    );
  return !plan.databases.every(hasPlannedAccounts) && listQuorumMembers(plan).every(keepsOtherFiles);
}
