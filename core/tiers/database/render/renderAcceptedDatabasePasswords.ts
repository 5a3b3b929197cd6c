import type { SecretVersion } from "../../../plan/versions.ts";
import type { DerivedSecrets } from "../../../secrets/derive.ts";
import type { DatabaseCluster } from "../cluster.ts";
import { listGroupAccountNames } from "../users/groupAccounts.ts";

/** Renders the shell variables that tell an engine's `on-demand/passwords.sh` to accept these password versions. */
export function renderAcceptedDatabasePasswords(
  { user, access }: DatabaseCluster,
  secrets: Pick<DerivedSecrets, "databasePassword">,
  versions: readonly SecretVersion[],
): string {
  const derive = (account: string): string[] => versions.map((version) => secrets.databasePassword(account, version));
  const lines = listGroupAccountNames(access).map((name) => [name, ...derive(name)].join(" "));
  return `passwords='${derive(user).join("\n")}'\n${lines.length === 0 ? "" : `group_accounts='${lines.join("\n")}'\n`}`;
}
