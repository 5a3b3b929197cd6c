import { DATABASE_ENGINES } from "../engines.ts";
import { pickEngineSettings } from "../schema.ts";
import { findServerSettingProblem } from "../serverSettings.ts";
import type { Problem } from "../../../config/problems.ts";
import { type PartialStackFile, sortedEntries } from "../../../config/schema/draft.ts";
import { formatNameList, formatKeyPath } from "../../../config/schema/messages.ts";
import { checkDatabaseUsers } from "./users.ts";
import { servingDatacenterNames } from "../../../config/checks/quorum.ts";
import { checkValueIsSupported } from "../../../config/checks/machines.ts";

/** Validates the settings that depend on the database engine. */
export function* checkDatabase({ database, appServers, datacenters }: PartialStackFile): Generator<Problem> {
  yield* checkValueIsSupported("database.engine", database?.engine, Object.keys(DATABASE_ENGINES));
  yield* checkDatabaseUsers({ database, appServers });
  const [name, engine] = Object.entries(DATABASE_ENGINES).find(([each]) => each === database?.engine) ?? [];
  if (!database || !engine) return;
  const port = database.port ?? engine.ports.clients.port;
  if (database.readPort === port)
    yield {
      path: "database.readPort",
      cause: `${port} is already the read-write port (\`database.port\`)`,
      hint: `choose a different port, for example ${port === 65535 ? port - 1 : port + 1}`,
    };
  for (const key of Object.keys(pickEngineSettings(database)).filter((each) => !(each in engine.settingDefinitions))) {
    const supportingEngines = Object.keys(DATABASE_ENGINES).filter(
      (each) => key in DATABASE_ENGINES[each]!.settingDefinitions,
    );
    yield {
      path: `database.${key}`,
      cause: `applies only to ${formatNameList(supportingEngines)}, but the engine is ${name!}`,
      hint: `remove it, or set \`engine: ${supportingEngines[0]!}\` if the cluster has not been deployed yet`,
    };
  }
  for (const [key, value] of Object.entries(pickEngineSettings(database))) {
    const reason = engine.settingDefinitions[key]?.needsThreeDatacenters;
    if (reason !== undefined && value === true && servingDatacenterNames(datacenters).length === 2)
      yield {
        path: `database.${key}`,
        cause: `with two datacenters ${reason}`,
        hint: "remove it, or use three datacenters that each have a database server",
      };
  }
  for (const [setting, value] of sortedEntries(database.settings)) {
    if (value === undefined) continue;
    const problem = findServerSettingProblem(setting, String(value), engine.serverSettingRules);
    if (problem) yield { path: formatKeyPath(["database", "settings", setting]), ...problem };
  }
  for (const [group, groupSettings] of sortedEntries(appServers)) {
    if (groupSettings?.readsPasswordFile !== true || !engine.deriveLoginName) continue;
    yield {
      path: formatKeyPath(["appServers", group, "readsPasswordFile"]),
      cause: `${engine.title} gets a new user name with each password rotation, so rereading only the password is not enough`,
      hint: "remove it; a password rotation then restarts the application, one server at a time",
    };
  }
}
