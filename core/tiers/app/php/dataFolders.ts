import { type ConfigFile, file } from "../../../base/file.ts";
import { sortUnique } from "../../../base/collections.ts";
import { normalizeReleasePath } from "../options.ts";
import type { RuntimeSettings } from "../runtime.ts";

// A data folder is a shared or writable one. Visitors may be able to put files there, so none of them runs as a script.

/** mark-data-folders.pl writes this file when Apache starts. */
export const DATA_FOLDER_SECTIONS_PATH = "/run/app/data-folders.conf";

/** What a .htaccess file in a data folder can do. Every class of `AllowOverride` would also admit Lua scripts. */
const ALLOWED_DIRECTIVES = [
  "<Files <FilesMatch <If <ElseIf <Else <IfDefine <IfModule <IfVersion <Limit <LimitExcept",
  "Require <RequireAll <RequireAny <RequireNone Order Allow Deny Satisfy",
  "AuthType AuthName AuthBasicProvider AuthDigestProvider AuthUserFile AuthGroupFile",
  "RewriteEngine RewriteBase RewriteCond RewriteOptions RewriteRule",
  "Redirect RedirectMatch RedirectPermanent RedirectTemp ErrorDocument",
  "Options DirectoryIndex FallbackResource IndexIgnore IndexOptions",
  "AddType ForceType RemoveType AddCharset AddDefaultCharset AddEncoding",
  "Header ExpiresActive ExpiresByType ExpiresDefault FileETag SetEnvIf SetEnvIfNoCase BrowserMatch BrowserMatchNoCase",
];

/** Renders the list for mark-data-folders.pl. A folder that contains the document root holds the site's own scripts. */
export function renderDataFolderList({ shared = [], writable = [], documentRoot = "." }: RuntimeSettings): ConfigFile {
  const root = `${normalizeReleasePath(documentRoot)}/`;
  const folders = sortUnique([...shared, ...writable].map(normalizeReleasePath));
  const lines = folders.filter((folder) => !root.startsWith(`${folder}/`)).map((folder) => `${folder}\n`);
  return file("/etc/app/data-folders", lines.join(""));
}

export function renderDataFolderMacro(hooksPath: string): string {
  return `<Macro DataFolder $path>
    <Directory "$path">
        AllowOverride Nonfatal=All
        AllowOverrideList ${ALLOWED_DIRECTIVES.join(" \\\n            ")}
        Options -Includes
        LuaInherit parent-last
        LuaHookFixups ${hooksPath} guard_data_folder
    </Directory>
</Macro>
`;
}

/** The mod_lua hook that runs before `guard_scripts`, and undoes every way to select a handler that is left. */
export const GUARD_DATA_FOLDER_LUA = String.raw`-- Apache uses the type as the handler if there is no other.
local function is_handler(type)
  return type and (selects_php(type) or not type:find("^[%w.+-]+/"))
end

function guard_data_folder(r)
  -- php-fpm would apply these if the request falls back to index.php.
  r.subprocess_env["PHP_VALUE"] = nil
  r.subprocess_env["PHP_ADMIN_VALUE"] = nil
  r.notes["rewrite-forced-handler"] = nil
  if is_handler(r.notes["rewrite-forced-mimetype"]) then r.notes["rewrite-forced-mimetype"] = nil end
  local path = r.filename or ""
  if path:find("^redirect:") then return apache2.DECLINED end
  local is_for_php = is_php_selected(r) and is_script(path:match("[^/]*$"))
  if path:find("^proxy:") or is_for_php and is_file(r, path) then
    return refuse(r, "scripts in shared and writable folders do not run")
  end
  if is_for_php then return 404 end
  if r.handler then r.handler = "default-handler" end
  if is_handler(r.content_type) then r.content_type = "application/octet-stream" end
  return apache2.DECLINED
end
`;
