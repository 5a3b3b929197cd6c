/* Paths and secret placeholders for load balancers that run the operator's own files; see docs/existing-hosts.md. */

export const HAPROXY_CONFIG_PATH = "/etc/haproxy/haproxy.cfg";
export const KEEPALIVED_CONFIG_PATH = "/etc/keepalived/keepalived.conf";

/** Matches the paths at which the operator's files can be installed. */
export const OWN_FILE_PATH_PATTERN = /^\/etc\/(haproxy|keepalived)(\/[\w@+-][\w.@+-]*)+$/;

/** The subfolder of `ownConfig.folder` whose files every load balancer gets. */
export const ALL_HOSTS_FOLDER = "all";

/** Exists on a load balancer that runs the operator's own files. Its content changes whenever a secret changes. */
export const OWN_CONFIG_MARKER_PATH = "/etc/ha-cluster/own-config";

/** The folder on a load balancer with one file per secret. own-config.sh inserts them into the operator's files. */
export const OWN_SECRETS_FOLDER = "/etc/ha-cluster/own-secrets";

const PLACEHOLDER_PATTERN = /<secret:([\w-]+)>/g;

export function listSecretPlaceholders(text: string): string[] {
  return [...text.matchAll(PLACEHOLDER_PATTERN)].map(([, name]) => name!);
}

/** Replaces each `<secret:NAME>` with its value. Unknown names stay as they are. */
export function insertSecrets(text: string, secrets: Readonly<Record<string, string>> = {}): string {
  return text.replaceAll(PLACEHOLDER_PATTERN, (placeholder, name: string) => secrets[name] ?? placeholder);
}
