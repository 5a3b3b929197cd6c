import { join } from "node:path";
import { quoteForShell } from "../../base/shell.ts";
import { WRITABLE_FOLDERS_FILE } from "./optionFiles.ts";

/** The standard input of {@link LIST_DATA_COMMAND}, because the server's own scripts may be older. */
export const LIST_DATA_SCRIPT_PATH = join(import.meta.dirname, "server/app-data.py");

/**
 * Prints a few files that the application has written and that only this server has. The originals of shared folders
 * count, because they hold the files that conflicted on the storage.
 */
export const LIST_DATA_COMMAND = `sh -ec ${quoteForShell(
  `cd /
[ ! -d /srv/app/before-sharing ] || find /srv/app/before-sharing -type f ! -user root -printf '%H\\n' -quit
[ -z "$(find /srv/app -user www-data -type f -print -quit)" ] ||
  FOLDER_LISTS=$(grep -Hs . /etc/ha-cluster/*-folders || :) setpriv --reuid=www-data --regid=nogroup --groups=www-data --no-new-privs python3 -I - list`,
)}`;

/** Whether the application can write to the disk of a server with these files. */
export function canHoldData(files: { has: (path: string) => boolean }): boolean {
  return files.has(WRITABLE_FOLDERS_FILE) || files.has("/etc/app/container.json");
}
