import { type ConfigFile, file } from "../../base/file.ts";

/**
 * Renders the files that exclude keepalived, haproxy, applications and databases from automatic upgrades and restarts.
 * Restarting a daemon on two servers at once is an outage, so `ha-cluster patch` upgrades them one server at a time.
 * The files have no effect without unattended-upgrades and needrestart.
 *
 * nftables is excluded because restarting it flushes the whole ruleset, including the relay's tables.
 *
 * @param packages regular expressions for the packages of the server's runtime, database or store
 * @param services the services of its database or store
 */
export function renderAutoUpgradeExclusions(
  packages: readonly string[] = [],
  services: readonly string[] = [],
): ConfigFile[] {
  return [
    file("/etc/apt/apt.conf.d/52ha-cluster", renderUnattendedUpgrades(packages)),
    file("/etc/needrestart/conf.d/ha-cluster.conf", renderNeedrestart(services)),
  ];
}

/**
 * Renders the package blacklist for unattended-upgrades. apt reads this file after 50unattended-upgrades. Each entry is
 * a regular expression, matched from the start of a package name.
 */
function renderUnattendedUpgrades(packages: readonly string[]): string {
  const heldPackages = ["^keepalived$", "^haproxy$", "^nftables$", ...packages];
  return `// \`ha-cluster patch\` updates these, and reboots, one machine at a time.
Unattended-Upgrade::Package-Blacklist {
${heldPackages.map((expression) => `    "${expression}";\n`).join("")}};
Unattended-Upgrade::Automatic-Reboot "false";
`;
}

/** Renders needrestart's configuration, which is Perl. The value 0 means that a service is never restarted. */
function renderNeedrestart(services: readonly string[]): string {
  const names = ["keepalived", "haproxy", "app(-.+)?", "nftables", ...services];
  return `# These services are restarted by "ha-cluster patch", one server at a time.
$nrconf{override_rc}{qr(^(${names.join("|")})(\\.service)?$)} = 0;
`;
}
