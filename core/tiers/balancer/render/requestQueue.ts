import type { HaproxyPlan, ServerWait } from "../plan/haproxy.ts";
import { type ConfigFile, file } from "../../../base/file.ts";
import { renderLines } from "./haproxySyntax.ts";
import { listMaintenanceLuaFiles } from "./maintenance.ts";
import { listStickinessLuaFiles } from "./stickiness.ts";

/*
 * Holds new connections to the database and the stores through a failover.
 *
 * HAProxy's queue and retries cannot do that. It takes seconds to mark a dead writer down, and `shutdown-sessions` then
 * also closes the clients that it was still connecting. So a client is passed on only if the writer has just answered.
 */

/**
 * The limits of the wait, from the start of an outage. A waiting client occupies one of its application server's
 * workers, so after an ordinary failover's time most are turned away, which frees the workers for other pages.
 */
const HOLD_LIMITS = { secondsForAll: 10, secondsForFew: 30, fewPerAddress: 8 };

/**
 * haproxy reads this file only on a reload, and a change to this file alone triggers none. Rename the file whenever its
 * content changes.
 */
const HOLD_CLIENTS_LUA_FILE = file(
  "/etc/haproxy/hold-clients.lua",
  String.raw`-- Holds a new connection until the server that will get it can serve.
local FRESH_SECONDS = 0.03 -- how long one answer of a server admits new clients
local PROBE_PAUSE_SECONDS = 0.02

local function now()
  local time = core.now()
  return time.sec + time.usec / 1e6
end

-- Without a request, it only connects.
local function probe(address, request, expected)
  local socket = core.tcp()
  socket:settimeout(1)
  local is_ok = socket:connect(address)
  if is_ok and request then
    socket:settimeout(5)
    is_ok = socket:send(request) and (socket:receive("*l") or ""):find(expected)
  end
  socket:close()
  return is_ok
end

-- Clients share one probe. It runs in a task, because HAProxy abandons the action of a client that disconnects.
local probes = {}
local function has_answered_since(time, address, request, expected)
  local key = address .. (request or "")
  local state = probes[key] or { answered = 0, due = 0 }
  probes[key] = state
  if now() >= state.due then
    state.due = math.huge
    core.register_task(function()
      local has_run, is_ok = pcall(probe, address, request, expected)
      if has_run and is_ok then state.answered = now() end
      state.due = now() + PROBE_PAUSE_SECONDS
    end)
  end
  return state.answered >= time
end

local function has_status_ok_since(time, server, port, path)
  local request = "GET " .. path .. " HTTP/1.0\r\nX-Wait: yes\r\n\r\n"
  return has_answered_since(time, server.address:gsub("%d+$", port), request, "^HTTP/%S+ 200")
end

-- Returns the servers that are up, in the order in which HAProxy prefers them.
local backends = {}
local function list_up_servers(txn, backend)
  if not backends[backend] then
    local all = {}
    for name, server in pairs(core.backends[backend].servers) do
      local id = server:get_stats().sid
      all[id] = { id = id, name = name, address = server:get_addr(), handle = server }
    end
    backends[backend] = all
  end
  local up = {}
  for _, server in ipairs(backends[backend]) do
    local draining = server.handle:is_draining() -- a number in HAProxy 2.6
    if txn.sf:srv_is_up(server.name) == "1" and (not draining or draining == 0) then up[#up + 1] = server end
  end
  return up
end

local outages = {}
local function may_wait(txn, backend, client)
  local outage = outages[backend]
  if not outage or now() - outage.last_seen > ${HOLD_LIMITS.secondsForAll} then outage = { start = now(), clients = {} } end
  outages[backend], outage.last_seen = outage, now()
  if client.outage ~= outage then
    local address = txn.sf:src()
    outage.clients[address] = (outage.clients[address] or 0) + 1
    client.outage, client.rank = outage, outage.clients[address]
  end
  if now() - outage.start < ${HOLD_LIMITS.secondsForAll} then return true end
  -- With lua-load-per-thread, each thread counts only its own clients.
  local threads = core.thread == 0 and 1 or core.get_info().Nbthread
  return now() - outage.start < ${HOLD_LIMITS.secondsForFew} and (client.rank - 1) * threads < ${HOLD_LIMITS.fewPerAddress}
end

-- is_ready(txn, client, backend, argument) may also return what happens to a client that can wait no longer.
local function register_hold(name, argument_count, is_ready)
  core.register_action(name, { "tcp-req" }, function(txn, argument)
    local backend = txn.sf:be_name()
    local client = txn:get_priv() or { arrival = now(), since = now() - FRESH_SECONDS }
    local ready, verdict = is_ready(txn, client, backend, argument)
    if ready then
      outages[backend] = nil
      return act.CONTINUE
    end
    -- HAProxy cannot hold a client that has closed its side, or filled the buffer.
    local waited = now() - client.arrival
    if not txn.req:may_recv() or waited >= ${HOLD_LIMITS.secondsForFew} then return verdict or act.CONTINUE end
    -- A client that would be denied always waits for one probe. Otherwise a long outage would never end.
    if not may_wait(txn, backend, client) and (not verdict or waited > 3) then return verdict or act.CONTINUE end
    client.since = now()
    txn:set_priv(client)
    act.wake_time(waited < 0.05 and 1 or 50)
    return act.YIELD
  end, argument_count)
end

register_hold("hold_for_any_server", 0, function(txn, _, backend) return txn.f:nbsrv(backend) > 0 end)

-- A former writer may pass its health check for a while beside the new one. If it has begun to fail, it need not be
-- given the time that protects an only writer.
register_hold("hold_for_elected_writer", 1, function(txn, client, backend, command)
  local up = list_up_servers(txn, backend)
  if #up == 2 then
    local first_passes, second_passes = up[1].handle:get_stats().status == "UP", up[2].handle:get_stats().status == "UP"
    if first_passes ~= second_passes then up[first_passes and 2 or 1].handle:check_force_down() end
  end
  if #up ~= 1 then return false end
  -- After HAProxy has started, a server counts as up until its first check.
  up[1].is_checked = up[1].is_checked or not up[1].handle:get_stats().check_status:find("INI")
  return up[1].is_checked and has_answered_since(client.since, up[1].address, command ~= "-" and command .. "\r\n" or nil, ".")
end)

-- A node that is about to become the writer must first apply its predecessor's writes, or clients would read stale data.
register_hold("hold_for_sticky_writer", 1, function(txn, client, backend, status_port)
  local up, writer_id = list_up_servers(txn, backend), txn.c:table_server_id(1, backend)
  if #up == 0 then return false end
  -- A new process accepts connections just before it receives the stick table from its peers.
  if not writer_id and now() - client.arrival < 1 then return false, act.DENY end
  local server, path, verdict = up[1], "/applied", act.DENY
  for _, each in ipairs(up) do
    if each.id == writer_id then server, path, verdict = each, "/synced", nil end
  end
  return has_status_ok_since(client.since, server, status_port, path), verdict
end)

-- HAProxy may give a reader to any server that is up. Their answers arrive at different times.
register_hold("hold_for_readers", 1, function(txn, client, backend, status_port)
  local up = list_up_servers(txn, backend)
  local since, is_ready = math.max(client.arrival - FRESH_SECONDS, now() - 0.3), #up > 0
  for _, server in ipairs(up) do
    if status_port == "-" then
      is_ready = has_answered_since(since, server.address) and is_ready
    else
      is_ready = has_status_ok_since(since, server, status_port, "/synced") and is_ready
    end
  end
  return is_ready
end)
`,
);

export function listRequiredLuaFiles(haproxy: HaproxyPlan): ConfigFile[] {
  const { frontends, backends } = haproxy;
  return [
    ...listStickinessLuaFiles(haproxy),
    ...listMaintenanceLuaFiles(haproxy),
    ...(backends.some(({ waitsFor }) => waitsFor) ? [HOLD_CLIENTS_LUA_FILE] : []),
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

/** Renders the haproxy backend rules that hold a connection. A Lua action can only wait within `inspect-delay`. */
export function renderWaitForServerRules(wait: ServerWait): string {
  return renderLines(
    `tcp-request inspect-delay ${HOLD_LIMITS.secondsForFew + 1}s`,
    `tcp-request content lua.${formatHoldAction(wait)}`,
  );
}

function formatHoldAction(wait: ServerWait): string {
  switch (wait.until) {
    case "any server":
      return "hold_for_any_server if { nbsrv eq 0 }";
    case "elected writer":
      return `hold_for_elected_writer ${wait.command ?? "-"}`;
    case "sticky writer":
      return `hold_for_sticky_writer ${wait.statusPort}`;
    case "readers":
      return `hold_for_readers ${wait.statusPort ?? "-"}`;
  }
}
