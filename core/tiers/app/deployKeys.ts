import type { AppOptions } from "./options.ts";
import type { GroupFolders } from "./uploadFolders.ts";

/** The account that deploy keys log in to; see deploy-account.sh. */
export const DEPLOY_USER = "ha-deploy";

export const DEPLOY_SETTINGS_FILE = "/etc/ha-cluster/deploy-settings";

/** What a server tells `ha-cluster deploy` about its group. Clients may be of another version: only add fields. */
export interface DeploySettings extends Pick<AppOptions, "dependencies" | "exclude" | "include" | "jar"> {
  group: string;
  runtime: string;
  /** The internal addresses of all servers of the group. */
  addresses: string[];
  hasMigration: boolean;
  /** Present if the group's servers must share their uploads. */
  folders?: GroupFolders;
}
