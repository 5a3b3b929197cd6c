import { type ConfigFile, file } from "../../../base/file.ts";
import type { Backend, HaproxyPlan } from "../plan/haproxy.ts";
import { renderLines } from "./haproxySyntax.ts";

/*
 * Keeps a visitor on the server that gave it a cookie. haproxy's `cookie … insert` would give every visitor a cookie,
 * which defeats caches, and it keeps using a drained server.
 */

/** haproxy reads this file only on a reload, so rename it whenever its content changes. */
const IS_DRAINING_LUA_FILE = file(
  "/etc/haproxy/draining.lua",
  `-- HAProxy has no sample fetch that tells whether a server is drained.
core.register_fetches("is_draining", function(txn, backend, server)
  return core.backends[backend].servers[server]:is_draining()
end)
`,
);

/** The longest lifetime that browsers accept: 400 days. */
const MAX_COOKIE_SECONDS = 34_560_000;

/**
 * The attributes that our cookie takes over from the application's, so that a browser sends it whenever it sends those.
 * A flag in the value preserves each attribute when the cookie is renewed.
 */
const INHERITED_ATTRIBUTES = [
  {
    flag: "lasting",
    // A cookie that expires in the past is being deleted.
    condition: String.raw`{ res.fhdr(Set-Cookie) -i -m reg '^(?!.*;\s*(max-age=(0|-)|expires=[^;]*1970)).*;\s*(max-age|expires)=' }`,
    attributes: `Max-Age=${MAX_COOKIE_SECONDS}`,
  },
  {
    flag: "cross-site",
    // Browsers refuse such a cookie over plain HTTP.
    condition: String.raw`{ res.fhdr(Set-Cookie) -i -m reg ';\s*samesite=none' } { var(txn.scheme) -m str https }`,
    attributes: "SameSite=None; Secure",
  },
];

export function listStickinessLuaFiles({ backends, release }: Pick<HaproxyPlan, "backends" | "release">): ConfigFile[] {
  const isUsed = backends.some(({ sessionCookie, servers }) => sessionCookie && servers.length > 1);
  return isUsed && release.supportsBackendOptions ? [IS_DRAINING_LUA_FILE] : [];
}

/** Renders the rules that set the cookie: along with any cookie of the application, and when the visitor had to move. */
export function renderSessionCookieRules({ sessionCookie: name, servers }: Backend): string {
  if (!name) return "";
  const addCookie = `http-response add-header Set-Cookie "${name}=%[var(txn.new_cookie)]; Path=/; HttpOnly`;
  return renderLines(
    "acl app-sets-cookie res.fhdr(Set-Cookie) -m found",
    "acl has-cookie var(txn.cookie) -m found",
    "acl gets-cookie var(txn.new_cookie) -m found",
    `http-request set-var(txn.cookie) req.cook(${name})`,
    "http-request set-var(txn.scheme) req.hdr(X-Forwarded-Proto)",
    ...servers.map(({ cookie }, index) => {
      const hasMoved = `has-cookie !{ var(txn.cookie) -m beg ${cookie!} }`;
      const isServer = `{ srv_id ${index + 1} }`;
      return `http-response set-var(txn.new_cookie) str(${cookie!}) if app-sets-cookie ${isServer} || ${hasMoved} ${isServer}`;
    }),
    "http-response add-header Cache-Control private if gets-cookie !app-sets-cookie",
    String.raw`${addCookie}; Domain=%[res.fhdr(Set-Cookie,-1),regsub(^.*domain=,,i),field(1,;)]" if gets-cookie { res.fhdr(Set-Cookie,-1) -i -m reg ';\s*domain=' }`,
    `${addCookie}" if gets-cookie`,
    ...INHERITED_ATTRIBUTES.map(
      ({ flag, condition, attributes }) =>
        String.raw`http-response replace-header Set-Cookie '^(${name}=[^;]*)(.*)' '\1.${flag}\2; ${attributes}' if gets-cookie { var(txn.cookie) -m sub .${flag} } || gets-cookie ${condition}`,
    ),
  );
}

/** Renders the rules that follow the cookie. haproxy itself skips a server that is down. */
export function renderSessionRoutes(
  { name: backend, balance, sessionCookie, servers }: Backend,
  { release }: HaproxyPlan,
): string {
  if (!sessionCookie || servers.length < 2) return "";
  const primaries = servers.filter(({ backup }) => !backup);
  const hasBackups = primaries.length > 0 && primaries.length < servers.length;
  return renderLines(
    // With round robin, other requests leave a server after one failed connection. These would wait for every retry.
    balance === "roundrobin" && "option redispatch 1",
    ...(hasBackups ? primaries.map(({ name }) => `acl has-primary srv_is_up(${name})`) : []),
    ...servers.map(({ name, cookie, backup }) => {
      const isSelected = `{ var(txn.cookie) -m beg ${cookie!} }${backup && hasBackups ? " !has-primary" : ""}`;
      if (!release.supportsBackendOptions) return `use-server ${name} if ${isSelected}`;
      // Lua is slow, so it runs only while a server is out of rotation.
      const whileAllServe = hasBackups ? "" : `${isSelected} { nbsrv eq ${servers.length} } || `;
      return `use-server ${name} if ${whileAllServe}${isSelected} !{ lua.is_draining(${backend},${name}) -m bool }`;
    }),
  );
}
