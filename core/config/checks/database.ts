import { ENGINES } from "../../tiers/database/engines";
import { settingsIn } from "../../tiers/database/schema";
import type { Problem } from "../problems";
import { type Draft, sortedEntries } from "../schema/draft";
import { listNames, pathText } from "../schema/messages";
import { checkDatabaseUsers } from "./databaseUsers";
import { servingOf } from "./quorum";

/** What other keys ask of the database's engine. */
export function* checkDatabase({ database, appServers, datacenters }: Draft): Generator<Problem> {
  yield* checkDatabaseUsers({ database });
  const [name, engine] = Object.entries(ENGINES).find(([each]) => each === database?.engine) ?? [];
  if (!database || !engine) return;
  const port = database.port ?? engine.ports.clients.port;
  if (database.readPort === port)
    yield {
      path: "database.readPort",
      cause: `${port} is the port of those who write (\`database.port\`)`,
      mend: `choose another one, for example ${port === 65535 ? port - 1 : port + 1}`,
    };
  for (const key of Object.keys(settingsIn(database)).filter((each) => !(each in engine.keys))) {
    const whose = Object.keys(ENGINES).filter((each) => key in ENGINES[each]!.keys);
    yield {
      path: `database.${key}`,
      cause: `is a key of ${listNames(whose)}, and the engine is ${name!}`,
      mend: `remove it; or, for a cluster that is yet to be built, write \`engine: ${whose[0]!}\``,
    };
  }
  for (const [key, value] of Object.entries(settingsIn(database))) {
    const why = engine.keys[key]?.needsThree;
    if (why !== undefined && value === true && servingOf(datacenters).length === 2)
      yield {
        path: `database.${key}`,
        cause: `with two datacenters ${why}`,
        mend: "remove it, or have three with a database each",
      };
  }
  for (const [group, keys] of sortedEntries(appServers)) {
    if (keys?.readsPasswordFile !== true || !engine.loginOf) continue;
    yield {
      path: pathText(["appServers", group, "readsPasswordFile"]),
      cause: `${engine.title} has another user for each password, which an application that reads the password alone would miss`,
      mend: "remove it: the application restarts for another password, one server after the other",
    };
  }
}
