import { quoteForShell } from "../base/shell.ts";
import { RELEASE_TRANSFER_PORT } from "../config/spec.ts";
import { RUNTIMES } from "../tiers/app/runtimes.ts";
import { ACCESS_LOG_FOLDER } from "../tiers/balancer/plan/accessLog.ts";
import { HAPROXY_TIMERS } from "../tiers/balancer/plan/timers.ts";
import { DATABASE_ENGINES } from "../tiers/database/engines.ts";
import { MONITORING_UNITS } from "../tiers/monitoring/monitoring.ts";

/** Protocol tokens: what the scripts print or store for a command or another server, which may be of another release. */
export const PROTOCOL_TOKENS = {
  /** Starts the line that patch.sh prints just before it reboots the server. */
  REBOOT_TOKEN: "reboots now",
  /** Follows the ID of a new snapshot. */
  BACKUP_SUCCESS_MARKER: ": taken",
  /** The file name of a physical backup in the repository. */
  PHYSICAL_FILE: "physical",
  /** Marks the error that the disk is too full for a test restore. */
  SCRATCH_FULL_CODE: "[scratch-disk-full]",
  /** The exit code of a deploy session whose lock has expired or was broken. */
  EXIT_LOCK_LOST: 75,
  /** The line with which a database's status service decides a tie in a job election. */
  STATUS_FIRST_MEMBER: "first member",
};

/**
 * An awk program that turns the CSV of HAProxy's `show stat` into `BACKEND SERVER STATUS` lines. With an agent check,
 * HAProxy reports an operator's drain as "DRAIN (agent)", and the agent's as "UP" with weight 0.
 */
export const HAPROXY_STATUS_AWK = `!/^#/ && $1 != "metrics.servers" && $2 != "FRONTEND" && NF >= 18 { sub(/ .agent.$/, "", $18); print $1, $2, ($18 ~ /^UP/ && $19 == "0" && $2 != "BACKEND" ? "DRAIN 0%" : $18) }`;

const SCRIPT_CONSTANTS = new Map<string, string | number>(
  [
    PROTOCOL_TOKENS,
    {
      ACCESS_LOG_FOLDER,
      HAPROXY_STATUS_AWK,
      HTTP_KEEP_ALIVE_SECONDS: HAPROXY_TIMERS.httpKeepAlive,
      MONITORING_UNITS: MONITORING_UNITS.join(" "),
      RELEASE_TRANSFER_PORT,
    },
    ...Object.values({ ...RUNTIMES, ...DATABASE_ENGINES }).map(({ scriptConstants = {} }) => scriptConstants),
  ].flatMap((constants) => Object.entries(constants)),
);

/** Replaces each `'@NAME@'` in a server script with that constant, as one shell word. */
export function fillScriptConstants(script: string): string {
  return script.replaceAll(/'@([A-Z_]+)@'/g, (placeholder, name: string) => {
    const value = SCRIPT_CONSTANTS.get(name);
    if (value === undefined) throw new Error(`a server script uses ${placeholder}, which is not a script constant`);
    return quoteForShell(String(value));
  });
}
