import { toOpenSshPrivateKey } from "../../core/secrets/openssh.ts";
import type { RecordedSshConnection } from "../../core/state/inventory.ts";

/** What is needed to log in to the servers. */
export interface SshAccess {
  /** Each server's SSH command, by host name. */
  ssh: Record<string, string>;
  sshPrivateKey: string;
  sshKnownHosts: string[];
  /** The load balancers, which can stand in for a jump host that is down. */
  jumpHosts?: readonly string[];
}

/**
 * Builds SSH access from the connections of the last deployment, regardless of the current stack outputs.
 *
 * @param connections keyed by host name
 */
export function buildSshAccess(connections: ReadonlyMap<string, RecordedSshConnection>): SshAccess {
  const all = [...connections.values()].flatMap((each) => (each.proxy ? [each, each.proxy] : [each]));
  return {
    ssh: Object.fromEntries([...connections].map(([name, connection]) => [name, formatSshCommand(connection)])),
    sshPrivateKey: toOpenSshPrivateKey(all[0]?.privateKey ?? ""),
    sshKnownHosts: [
      ...new Set(all.map(({ host, port = 22, hostKey }) => `${port === 22 ? host : `[${host}]:${port}`} ${hostKey}`)),
    ],
  };
}

function formatSshCommand({ proxy, ...self }: RecordedSshConnection): string {
  const { host, port = 22, user } = self;
  const jump = proxy ? ["-J", formatJumpDestination(proxy)] : [];
  return ["ssh", ...jump, ...(port === 22 ? [] : ["-p", String(port)]), `${user}@${host}`].join(" ");
}

/** Formats a destination for the -J option of ssh. */
function formatJumpDestination({ user, host, port = 22 }: RecordedSshConnection): string {
  const address = host.includes(":") ? `[${host}]` : host;
  return `${user}@${address}${port === 22 ? "" : `:${port}`}`;
}
