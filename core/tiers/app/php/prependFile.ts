import { type ConfigFile, file } from "../../../base/file.ts";
import type { AppOptions } from "../options.ts";
import type { RuntimeSettings } from "../runtime.ts";
import { findGroupAccount } from "../../database/users/groupAccounts.ts";
import { SPLIT_HEADERS_PHP } from "./longHeaders.ts";
import { renderSessionHandler } from "./sessionHandler.ts";

const PREPEND_PATH = "/etc/app/prepend.php";

/**
 * A site's own `auto_prepend_file` would replace ours, and `session.auto_start` would act before it. So the pool locks
 * both directives, and prepend.php applies the site's values.
 */
export const PREPEND_POOL_SETTINGS = `php_admin_value[auto_prepend_file] = ${PREPEND_PATH}
php_admin_flag[session.auto_start] = off
`;

/** Whether the group's sessions go into its database, provided that the cluster has one. */
export function storesSessions(group: AppOptions): boolean {
  return findGroupAccount(group) !== undefined && group.phpSettings?.["session.save_handler"] === undefined;
}

// Without a shutdown function, PHP writes the session after the application's destructors, as it does with files.
const REGISTER_HANDLER_PHP = `if (DatabaseSessions::getSetting("NAME") && ini_get("session.save_handler") === "files") {
    session_set_save_handler(new DatabaseSessions(), false);
}
`;

/** Renders the script that php-fpm runs before each of the application's. It defines no global name. */
export function renderPrependFile(settings: RuntimeSettings): ConfigFile {
  const { serversNamed = "", maxHeaderSize } = settings;
  return file(
    PREPEND_PATH,
    String.raw`<?php
namespace HaCluster;

/** Hides warnings from the application's error handler, which may turn them into exceptions. */
function quietly(callable $work): mixed
{
    set_error_handler(static fn () => true);
    try {
        return $work();
    } finally {
        restore_error_handler();
    }
}

/** Returns a locked directive's value in the .user.ini files from the script up to the document root, or in php.ini. */
function getSiteSetting(string $name): string
{
    static $settings;
    $settings ??= quietly(static function () {
        $settings = [];
        for ($folder = dirname($_SERVER["SCRIPT_FILENAME"]); ; $folder = dirname($folder)) {
            $file = "$folder/" . ini_get("user_ini.filename");
            if (is_file($file)) $settings += parse_ini_string((string) file_get_contents($file)) ?: [];
            if (!str_starts_with($folder, "{$_SERVER["DOCUMENT_ROOT"]}/")) return $settings;
        }
    });
    return $settings[$name] ?? get_cfg_var($name);
}
${maxHeaderSize === undefined ? "" : SPLIT_HEADERS_PHP}${storesSessions(settings) ? renderSessionHandler(serversNamed) + REGISTER_HANDLER_PHP : ""}
if (filter_var(getSiteSetting("session.auto_start"), FILTER_VALIDATE_BOOL)) session_start();
if (getSiteSetting("auto_prepend_file")) require getSiteSetting("auto_prepend_file");
`,
  );
}
