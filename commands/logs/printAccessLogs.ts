import type { SshAccess } from "../../clients/pulumi/sshAccess.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import { ACCESS_LOG_FOLDER } from "../../core/tiers/balancer/plan/accessLog.ts";
import { type AppLogOptions, DEFAULT_LOG_LINES, toJournalTime } from "./printAppLogs.ts";
import { formatAccessLogLine } from "./formatAccessLogLine.ts";
import { printMergedLogs } from "./printMergedLogs.ts";
import { withSshAgent } from "../../clients/ssh/withSshAgent.ts";

export interface AccessLogOptions extends AppLogOptions {
  /** Status codes in which `x` stands for any digit. */
  status?: string[];
  /** A Perl regular expression. */
  grep?: string;
  json?: boolean;
}

/**
 * Prints the merged access logs of the given load balancers.
 *
 * @returns whether the logs of all of them were read
 */
export function printAccessLogs(
  loadBalancers: readonly { name: string }[],
  sshAccess: SshAccess,
  { follow = false, since, lines, status, grep, json = false }: AccessLogOptions,
): Promise<boolean> {
  const last = lines ?? (since === undefined ? DEFAULT_LOG_LINES[follow ? "follow" : "once"] : undefined);
  const settings = Object.entries({
    follow: follow ? 1 : undefined,
    since: since === undefined ? undefined : toJournalTime(since),
    lines: last,
    status: status?.join("|").replaceAll("x", "\\d"),
    grep,
  }).flatMap(([name, value]) => (value === undefined ? [] : [quoteForShell(`${name}=${value}`)]));
  const command = [`exec sudo -n -u haproxy ${SERVER_SCRIPTS_DIR}/read-access-log.pl`, ACCESS_LOG_FOLDER, ...settings];
  return withSshAgent(sshAccess, (ssh) =>
    printMergedLogs(loadBalancers, { follow, last }, async function* ({ name }, signal) {
      for await (const line of ssh.readLines(name, command.join(" "), signal)) {
        const entry = formatAccessLogLine(name, line, json);
        if (entry) yield entry;
      }
    }),
  );
}
