import { PRIVATE_FILE_PATTERN } from "../privateFiles.ts";

/** mod_lua limits the number of capturing groups. */
const PRIVATE_FILE_REGEX = PRIVATE_FILE_PATTERN.replaceAll(/\((?!\?)/g, "(?:");

/** The functions with which `guard_scripts` handles a file that Apache sends itself. */
export const PLAIN_FILES_LUA = String.raw`local IGNORE_CASE = 1
local PRIVATE_HEADS = {
  "^sqlite format 3", "^pgdmp", "%-%- mysql dump %d", "%-%- mariadb dump %d", "%-%- postgresql database %a* ?dump",
  "^%-%- phpmyadmin sql dump", "^%-%- adminer %d",
}

-- The head is the start of the file in lower case, which identifies a dump or database under any name.
local function is_private_file(r, head)
  local release = os.getenv("RELEASE")
  if r.document_root ~= release then return false end
  for _, pattern in ipairs(PRIVATE_HEADS) do
    if head:find(pattern) then return true end
  end
  return r:regex(r.filename:sub(#release + 1), [==[${PRIVATE_FILE_REGEX}]==], IGNORE_CASE)
end

-- A charset in the header overrides the one that a page declares, so AddDefaultCharset would garble older sites.
local function is_utf8(path)
  local file = io.open(path)
  if not file then return false end
  local text = file:read(65536) or ""
  file:close()
  local start = text:sub(1, 4096):lower()
  local declared = start:match("<meta[^>]-charset%s*=%s*[\"']?([%w-]+)") or start:match("^@charset \"([%w-]+)")
    or start:match("^<%?xml[^>]-encoding=[\"']([%w-]+)")
  if declared then return declared == "utf-8" end
  local length, invalid_at = utf8.len(text)
  return length or invalid_at > 65536 - 3
end

local function prepare_plain_file(r)
  local type = r.content_type or ""
  if type:find("^text/[^;]*$") and is_utf8(r.filename) then r.content_type = type .. "; charset=utf-8" end
  -- Apache answers 304 for any later time, although the client may have its copy from a newer release.
  local since = r.headers_in["If-Modified-Since"]
  local status = since and r:stat(r.filename)
  if status and since ~= os.date("!%a, %d %b %Y %H:%M:%S GMT", math.floor(status.mtime / 1000000)) then
    r.headers_in["If-Modified-Since"] = nil
  end
  return apache2.DECLINED
end
`;
