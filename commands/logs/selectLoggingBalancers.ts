import { ACCESS_LOG_SERVICE } from "../../core/tiers/balancer/plan/accessLog.ts";
import { UsageError } from "../subcommand.ts";

/** Selects the load balancers that keep an access log, or the one that `--server` names. */
export function selectLoggingBalancers(
  machines: readonly { id: string; name: string; files: readonly { path: string }[] }[],
  server: string | undefined,
): { id: string; name: string }[] {
  const all = machines.filter(({ files }) => files.some(({ path }) => path.endsWith(`/${ACCESS_LOG_SERVICE}`)));
  if (all.length === 0)
    throw new Error(
      "No load balancer keeps an access log. Make sure that `haproxy.accessLogDays` is not 0, and run: pulumi up\nOn existing hosts, HAProxy logs to the host's syslog instead.",
    );
  const selected = all.filter(({ id, name }) => server === undefined || server === id || server === name);
  if (selected.length === 0)
    throw new UsageError(
      `unknown load balancer "${server!}". Choose one of: ${all
        .map(({ id }) => id)
        .sort()
        .join(", ")}`,
    );
  return selected;
}
