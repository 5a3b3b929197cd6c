import { type ConfigFile, file } from "../../../base/file.ts";
import { MAINTENANCE_ACL_PATH, MAINTENANCE_RECORDS_PATH } from "../maintenance.ts";
import type { HaproxyPlan } from "../plan/haproxy.ts";

const ACL_FILE = file(MAINTENANCE_ACL_PATH, "# `ha-cluster maintenance` adds services to this list at run time.\n");

/**
 * haproxy could read the records as a map, but would then refuse to start without them. It reads this file only on a
 * reload, so rename it whenever its content changes.
 */
const LUA_FILE = file(
  "/etc/haproxy/maintenance.lua",
  `-- Restores the maintenance switches before a new process accepts its first request.
local services = {}
local records = io.open("${MAINTENANCE_RECORDS_PATH}")
if records then
  for line in records:lines() do services[#services + 1] = line:match("^(%S+) on ") end
  records:close()
end

core.register_init(function()
  for _, service in ipairs(services) do core.add_acl("${MAINTENANCE_ACL_PATH}", service) end
end)
`,
);

type Backends = Pick<HaproxyPlan, "backends">;

const hasSwitches = ({ backends }: Backends): boolean => backends.some((each) => each.hasMaintenanceSwitch);

export function listMaintenanceAclFiles(haproxy: Backends): ConfigFile[] {
  return hasSwitches(haproxy) ? [ACL_FILE] : [];
}

export function listMaintenanceLuaFiles(haproxy: Backends): ConfigFile[] {
  return hasSwitches(haproxy) ? [LUA_FILE] : [];
}

/** Renders the condition that is true while a service is switched to maintenance. */
export function renderMaintenanceCondition(service: string): string {
  return `{ str(${service}) -m str -f ${MAINTENANCE_ACL_PATH} }`;
}
