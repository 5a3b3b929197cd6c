// mod_proxy_fcgi fails on a response header of more than 8 kB, and has no setting for that. So PHP sends such headers in
// parts, and an output filter in Apache joins them.

const PARTS_HEADER = "X-Header-Parts";

/** A part of prepend.php. */
export const SPLIT_HEADERS_PHP = String.raw`
header_register_callback(static function () {
    $name = static fn ($line) => strtolower(explode(":", $line)[0]);
    $lines = headers_list();
    $long = array_map($name, array_filter($lines, static fn ($line) => strlen($line) > 8000));
    if (!$long) return;
    $moved = array_filter($lines, static fn ($line) => in_array($name($line), $long));
    array_map("header_remove", $long);
    foreach (str_split(base64_encode(implode("\n", $moved)), 8000) as $part) header("${PARTS_HEADER}: $part", false);
});
`;

/** The mod_lua output filter `join_headers`. It never yields, so Apache passes the body on untouched. */
export const JOIN_HEADERS_LUA = String.raw`function join_headers(r)
  local parts = r.err_headers_out["${PARTS_HEADER}"]
  if not parts then return end
  r.err_headers_out["${PARTS_HEADER}"] = nil
  for name, value in r:base64_decode((parts:gsub("[, ]", ""))):gmatch("([^:\n]+): *([^\n]*)") do
    local earlier = r.headers_out[name]
    r.headers_out[name] = earlier and earlier .. ", " .. value or value
  end
end
`;
