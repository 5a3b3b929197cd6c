import { file } from "../../../base/file.ts";
import type { StoreLoginFilter } from "../store.ts";

/**
 * Redis cannot restrict a user to source addresses, and a client can log in at any point of a connection. HAProxy
 * therefore reads the name of every command. redis-configure.sh defines the users.
 */
export const REDIS_LOGIN_FILTER: StoreLoginFilter = {
  mode: "tcp",
  rules: ["filter lua.redis_logins"],
  luaFile: file(
    "/etc/haproxy/redis-logins.lua",
    String.raw`-- Closes a Redis connection before it can log in as an internal user. Anything that is not strictly valid RESP is
-- refused too, because Redis might split it into commands differently.
local INTERNAL_USERS = { peer = true, ["local"] = true, check = true }
local LONGEST_WORD = 5 -- of AUTH, HELLO and the user names; the rest of a longer argument is skipped
local LONGEST_LINE = 65536 -- Redis's limit for inline commands

local Filter = { id = "Redis login filter", flags = 0 }
Filter.__index = Filter

function Filter:new() return setmetatable({ unparsed = "", bytes_to_skip = 0, arguments_left = 0 }, Filter) end

function Filter:start_analyze(_, channel)
  if not channel:is_resp() then filter.register_data_filter(self, channel) end
end

-- is_login is nil until the first argument, the command's name, has been read.
function Filter:allows_argument(word)
  if self.is_login == nil then
    local command = word:lower()
    self.is_login = command == "auth" or command == "hello"
  end
  return not (self.is_login and INTERNAL_USERS[word])
end

-- Quotes could disguise a command or a user name.
function Filter:allows_inline_command(line)
  if not line:find("^[%a_]+%s") then return not line:find("%S") end
  self.is_login = nil
  for word in line:gmatch("%S+") do
    if not self:allows_argument(word) or self.is_login and word:find("[\"']") then return false end
  end
  return true
end

-- A part of a command may pass unchecked, because Redis runs a command only once it is complete.
function Filter:allows(data)
  data = self.unparsed .. data
  local position, left = 1 + self.bytes_to_skip, self.arguments_left
  while position <= #data do
    local number, after = data:match(left > 0 and "^%$(%d+)\r\n()" or "^%*(%d+)\r\n()", position)
    if not number then
      local line_end = data:find("\n", position, true)
      if not line_end then break end
      if left > 0 or not self:allows_inline_command(data:sub(position, line_end)) then return false end
      position = line_end + 1
    elseif #number > 10 then
      return false
    elseif left == 0 then
      position, left, self.is_login = after, tonumber(number), nil
    else
      local length = tonumber(number)
      if self.is_login ~= false then
        local last = after + math.min(length, LONGEST_WORD + 1) - 1
        if last > #data then break end
        if not self:allows_argument(data:sub(after, last)) then return false end
      end
      position, left = after + length + 2, left - 1
    end
  end
  self.unparsed, self.bytes_to_skip, self.arguments_left = data:sub(position), math.max(position - #data - 1, 0), left
  return #self.unparsed <= LONGEST_LINE
end

-- channel:data() fails on an empty channel in HAProxy 2.6.
function Filter:tcp_payload(txn, channel)
  if self.is_refused then return 0 end
  self.is_refused = channel:input() > 0 and not self:allows(channel:data())
  if self.is_refused then txn:done() end
end

core.register_filter("redis_logins", Filter, function(class) return class end)
`,
  ),
};
