import type { Frontend, HaproxyPlan } from "../plan/haproxy.ts";
import { type ConfigFile, file } from "../../../base/file.ts";
import { listStickinessLuaFiles } from "./stickiness.ts";

/* Holds new client connections while a backend has no server, until one is available. */

/**
 * The Lua action that waits for a backend server. haproxy reads this file only on a reload, and a change to this file
 * alone triggers none. Rename the file whenever its content changes.
 */
const WAIT_FOR_SERVER_LUA_FILE = file(
  "/etc/haproxy/wait.lua",
  `-- HAProxy reevaluates a condition only when the client sends more data, or when inspect-delay expires.
core.register_action("wait_for_server", { "tcp-req" }, function(txn, backend, seconds)
  for _ = 1, tonumber(seconds) * 20 do
    if txn.f:nbsrv(backend) > 0 then return end
    core.msleep(50)
  end
end, 2)
`,
);

export function listRequiredLuaFiles(haproxy: HaproxyPlan): ConfigFile[] {
  const { frontends } = haproxy;
  return [
    ...listStickinessLuaFiles(haproxy),
    ...(frontends.some(({ waitsFor }) => waitsFor) ? [WAIT_FOR_SERVER_LUA_FILE] : []),
    ...frontends.flatMap(({ loginFilter }) => loginFilter?.luaFile ?? []),
  ];
}

/**
 * Renders the `lua-load` lines for haproxy's `global` section. With a Lua filter, each thread gets its own Lua state,
 * because a filter in the shared state can crash haproxy (https://github.com/haproxy/haproxy/issues/2467).
 */
export function renderLuaLoad(haproxy: HaproxyPlan): string {
  const keyword = haproxy.frontends.some(({ loginFilter }) => loginFilter?.luaFile)
    ? "lua-load-per-thread"
    : "lua-load";
  return listRequiredLuaFiles(haproxy)
    .map(({ path }) => `    ${keyword} ${path}\n`)
    .join("");
}

/**
 * Renders the haproxy frontend rules that hold a connection until its backend has a server. A Lua action can only wait
 * within `inspect-delay`.
 */
export function renderWaitForServerRules({ backend, seconds }: Frontend["waitsFor"] & {}): string {
  return `    tcp-request inspect-delay ${seconds + 1}s
    tcp-request content lua.wait_for_server ${backend} ${seconds} if { nbsrv(${backend}) eq 0 }
`;
}
