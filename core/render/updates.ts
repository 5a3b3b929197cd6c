import { type ConfigFile, file } from "../base/file";

/**
 * Keeps what updates a machine by itself from what serves: a daemon that restarts on two machines at once is an outage, and
 * `npm run patch` updates them one machine at a time. Files that nothing reads where there is no such program.
 *
 * To restart nftables.service empties the whole ruleset, the relay's tables with it.
 *
 * @param runtime what the machine's application, database or store runs on, as regular expressions for packages
 * @param own services of its database or store
 */
export function updatesFiles(runtime: readonly string[] = [], own: readonly string[] = []): ConfigFile[] {
  return [
    file("/etc/apt/apt.conf.d/52ha-cluster", renderUnattended(runtime)),
    file("/etc/needrestart/conf.d/ha-cluster.conf", renderNeedrestart(own)),
  ];
}

/** Read after 50unattended-upgrades. Its list is of regular expressions, each tried from the start of a package's name. */
function renderUnattended(runtime: readonly string[]): string {
  const held = ["^keepalived$", "^haproxy$", "^nftables$", ...runtime];
  return `// ha-cluster: npm run patch updates these, and reboots, one machine at a time.
Unattended-Upgrade::Package-Blacklist {
${held.map((expression) => `    "${expression}";\n`).join("")}};
Unattended-Upgrade::Automatic-Reboot "false";
`;
}

/** Perl; 0: never restarted. */
function renderNeedrestart(own: readonly string[]): string {
  const names = ["keepalived", "haproxy", "app(-.+)?", "nftables", ...own];
  return `# ha-cluster: npm run patch restarts these, one machine at a time.
$nrconf{override_rc}{qr(^(${names.join("|")})(\\.service)?$)} = 0;
`;
}
