import type { ConfigFile } from "../base/file";
import type { Secrets } from "../config/spec";
import type { Plan, PlannedServer } from "../plan/plan";
import type { DerivedSecrets } from "../secrets/derive";
import { databaseTlsFiles } from "./databaseTls";
import { secretFilesOf } from "./files";

/** All that a server's push of secrets carries, in the clear. @param given by the stack file */
export function secretsOf(plan: Plan, node: PlannedServer, given: Secrets, derived: DerivedSecrets): ConfigFile[] {
  return [
    ...secretFilesOf(plan, node, {
      ...given,
      vrrp: given.vrrpPassword ?? derived.vrrpPassword(),
      database: plan.database ? derived.databasePassword(plan.database.user) : "",
      storePassword: derived.storePassword.bind(derived),
    }),
    ...databaseTlsFiles(plan, node.role, derived),
  ];
}
