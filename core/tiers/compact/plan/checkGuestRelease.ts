import type { Problem } from "../../../config/problems.ts";
import type { Plan } from "../../../plan/plan.ts";
import { getDatabaseEngine } from "../../database/engines.ts";
import { STORES } from "../../store/stores.ts";
import { COMPACT_DEBIAN_RELEASE } from "./hosts.ts";

/** Refuses the stores and settings that don't work on the guests' Debian release. */
export function* checkGuestRelease({ hosts, stores, database }: Plan): Generator<Problem> {
  if (!hosts) return;
  const ofDatabase = getDatabaseEngine(database!).findDebianLimit?.(database!.settings);
  const limits = [
    ...(ofDatabase ? [{ ...ofDatabase, path: `database.${ofDatabase.key}` }] : []),
    ...Object.entries(STORES).flatMap(([name, { debianLimit }]) =>
      debianLimit && stores.some(({ store }) => store === name)
        ? { ...debianLimit, path: `stores.${name}`, hint: "remove it, or use a server for each role" }
        : [],
    ),
  ];
  for (const { path, newest, reason, hint } of limits)
    if (newest < COMPACT_DEBIAN_RELEASE)
      yield {
        path,
        cause: `the servers of \`machines.compact\` run Debian ${COMPACT_DEBIAN_RELEASE}, where ${reason}`,
        hint,
      };
}
