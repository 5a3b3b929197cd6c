import { ENGINES } from "../tiers/database/engines";
import { type ConfigFile, file } from "./bundle";

/**
 * Keeps what updates a machine by itself from what serves: a daemon that restarts on two machines at once is an outage, and
 * `npm run patch` updates them one machine at a time. Files that nothing reads where there is no such program.
 *
 * To restart nftables.service empties the whole ruleset, the relay's tables with it.
 *
 * @param runtime what the machine's application or store runs on, as regular expressions for packages
 * @param own services of its store
 */
export function updatesFiles(runtime: readonly string[] = [], own: readonly string[] = []): ConfigFile[] {
  return [
    file("/etc/apt/apt.conf.d/52ha-cluster", renderUnattended(runtime)),
    file("/etc/needrestart/conf.d/ha-cluster.conf", renderNeedrestart(own)),
  ];
}

/** Read after 50unattended-upgrades. Its list is of regular expressions, each tried from the start of a package's name. */
function renderUnattended(runtime: readonly string[]): string {
  const databases = Object.values(ENGINES).flatMap((engine) => engine.held);
  const held = ["^keepalived$", "^haproxy$", ...databases, "^nftables$", ...runtime];
  return `// ha-cluster: npm run patch updates these, and reboots, one machine at a time.
Unattended-Upgrade::Package-Blacklist {
${held.map((expression) => `    "${expression}";\n`).join("")}};
Unattended-Upgrade::Automatic-Reboot "false";
`;
}

/** Perl; 0: never restarted. */
function renderNeedrestart(own: readonly string[]): string {
  const databases = Object.values(ENGINES).flatMap(({ services }) => services);
  const names = ["keepalived", "haproxy", ...databases, "app(-.+)?", "nftables", ...own];
  return `# ha-cluster: npm run patch restarts these, one machine at a time.
$nrconf{override_rc}{qr(^(${names.join("|")})(\\.service)?$)} = 0;
`;
}
