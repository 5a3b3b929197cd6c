import { FILES_ONLY } from "../proxy/proxySettings.ts";

export const FPM_SOCKET_PATH = "/run/app-php/php.sock";
export const FPM_WORKER_URL = `unix:${FPM_SOCKET_PATH}|fcgi://php`;

/**
 * The mod_lua hook `guard_scripts`, which runs, serves or refuses each file. No directive can do that, because only a
 * fixups hook sees the handler that the .htaccess files have selected.
 */
export const SCRIPT_GUARD_LUA = String.raw`local PHP_HANDLER = "proxy:${FPM_WORKER_URL}"
local REGULAR_FILE = 1

local function set_of(words)
  local set = {}
  for word in words:gmatch("%S+") do set[word] = true end
  return set
end

local SOURCE_EXTENSIONS = set_of("php phps pht phtml phar inc")
local PAGE_EXTENSIONS = set_of("htm html")
-- With these, a name such as mode.php.js or acme.inc.pdf is not that of a backup.
local ASSET_EXTENSIONS = set_of("avif css docx gif htm html ico jpeg jpg js map mjs mp3 mp4 pdf png svg ttf webp woff woff2 xlsx")

-- Hosts use handlers and types such as application/x-httpd-ea-php83, php8-script and fcgid-script.
local function selects_php(name)
  name = (name or ""):lower()
  if name:find("source") then return false end
  for _, pattern in ipairs({ "x%-.*php", "php%d", "lsphp", "php%-script", "php%-cgi", "php%-fpm", "fcgi", "fastcgi" }) do
    if name:find(pattern) then return true end
  end
  return false
end

-- Also matches the names of backups, such as config.php.bak and config.php~.
local function has_source_extension(name)
  for extension in name:lower():gmatch("%.(%a+)") do
    if SOURCE_EXTENSIONS[extension] then return true end
  end
  return false
end

local function is_file(r, path)
  local status = r:stat(path)
  return status and status.filetype == REGULAR_FILE
end

local function read_file(path, amount)
  local file = io.open(path)
  if not file then return "" end
  local text = file:read(amount)
  file:close()
  return (text or ""):lower()
end

-- Returns true if a .htaccess file selects PHP, false if it only turns PHP off, and otherwise nil. The final handler
-- doesn't show that, because a <FilesMatch> section in apache.conf or a parent folder overrides most such lines.
local function read_php_switch(path)
  local is_on, is_for_other_files
  for line in read_file(path, "a"):gmatch("[^\n]+") do
    local directive, value = line:match("^%s*([%a_</]+)%s*\"?([^%s\">]*)")
    local names_php = (line .. " "):find("[%s.]php[%s\"]")
    if directive and directive:find("^</?files") then
      is_for_other_files = not (directive:find("/") or value == "*" or line:find("php"))
    elseif not is_for_other_files and (
      directive == "sethandler"
      or names_php and (directive == "addhandler" or directive == "removehandler")
      or names_php and directive == "addtype" and (selects_php(value) or value == "text/plain")
      or line:find("^%s*php_%a+%s+engine%s+\"?[o0]f*%f[%W]")
    ) then
      is_on = is_on or directive ~= "removehandler" and selects_php(value)
    end
  end
  return is_on
end

-- The nearest .htaccess file with such a line decides. The one in the document root cannot turn the whole site off.
local function is_php_turned_off(r)
  local folder = r.filename:match("^(.*)/")
  while #folder > #r.document_root do
    local is_on = read_php_switch(folder .. "/.htaccess")
    if is_on ~= nil then return not is_on end
    folder = folder:match("^(.*)/")
  end
  return false
end

-- If the document root itself is writable, only the release's own scripts run. app-data.py has listed them, each as
-- "SIGNATURE PATH". A symlink's signature starts with ">".
local shipped
local function is_uploaded(r)
  local release = os.getenv("RELEASE")
  if not shipped then
    local file = io.open(release .. "/.ha-cluster-shipped")
    shipped = file and "\n" .. file:read("a") .. "\n" or ""
    if file then file:close() end
  end
  local function find_signature(path)
    local name = path:sub(#release + 2):gsub("[^%w_.~/-]", function(byte) return ("%%%02X"):format(byte:byte()) end)
    local at = shipped:find(" " .. name .. "\n", 1, true)
    if not at then return nil end
    return shipped:sub(math.max(1, at - 4096), at - 1):match(".*\n(.*)")
  end
  if not find_signature(r.document_root) then return false end
  local path = r.filename
  while #path > #r.document_root do
    local signature = find_signature(path)
    if signature then return path ~= r.filename and not signature:find("^>") end
    path = path:match("^(.*)/")
  end
  return true
end

local function refuse(r, reason)
  r:warn("Refused " .. r.filename .. ": " .. reason)
  return 403
end

local function run_script(r)
  -- A request that looked like one for a file has skipped HAProxy's queue. Send it back, unless this is its error page.
  local asked = (r.headers_in["${FILES_ONLY.header}"] or ""):match("^seen (%d+)$")
  if asked and (tonumber(r.subprocess_env["REDIRECT_STATUS"]) or 0) < 400 then
    -- During an upgrade, this file is read while the proxy of 0.3.0 still runs, which sends 1 and retries on 501.
    return asked == "1" and 501 or ${FILES_ONLY.status}
  end
  r.handler = PHP_HANDLER
  return apache2.DECLINED
end

local function is_script(name)
  local stem, extension = name:match("^(.*)%.(%w+)$")
  return extension == "php" or PAGE_EXTENSIONS[extension] and not has_source_extension(stem)
end

local function is_php_selected(r)
  return r.handler == PHP_HANDLER or selects_php(r.handler or r.content_type)
end

function guard_scripts(r)
  -- MultiViews looks at its candidates before this point, and would skip a script that is sent back.
  local asked = r.headers_in["${FILES_ONLY.header}"]
  if r.is_initial_req and asked then r.headers_in["${FILES_ONLY.header}"] = "seen " .. asked end
  local path = r.filename or ""
  -- After a rewrite, the name starts with "redirect:", and the new request comes here again.
  local name = path:match("^/.*/([^/]*)$")
  if not name then return apache2.DECLINED end
  -- mod_rewrite would apply its H flag after this hook.
  local handler = r.notes["rewrite-forced-handler"]
  if handler then
    r.handler = handler
    r.notes["rewrite-forced-handler"] = nil
  end

  local is_selected = is_php_selected(r)
  if not is_selected and ASSET_EXTENSIONS[name:match("%.(%w+)$")] then return prepare_plain_file(r) end
  if is_selected and is_script(name) then
    if is_php_turned_off(r) then return refuse(r, "a .htaccess file turns PHP off for its folder") end
    if is_uploaded(r) and is_file(r, path) then return refuse(r, "the release did not bring this script") end
    return run_script(r)
  end
  if not is_file(r, path) then return apache2.DECLINED end
  local head = read_file(path, 128)
  if is_selected or has_source_extension(name) or head:find("^<%?php") then
    return refuse(r, "it may contain PHP source, and PHP is not enabled for it")
  end
  if is_private_file(r, head) then
    return refuse(r, "dumps, logs, databases and manifests are private if the document root is the whole release")
  end
  return prepare_plain_file(r)
end
`;
