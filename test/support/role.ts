import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Role } from "../../core/plan/servers.ts";
import { readScripts } from "../machines/harness/bundles.ts";

/** Writes a role's scripts into a folder, as on a server. Returns shell code that sources all of their functions. */
export function prepareRoleScripts(role: Role, folder: string): string {
  for (const [name, text] of Object.entries(readScripts(role))) writeFileSync(join(folder, name), text);
  return `HERE=${folder}; . "$HERE/common.sh"; STATE=${folder} INCOMING=${folder}; . "$HERE/roles.sh"`;
}
