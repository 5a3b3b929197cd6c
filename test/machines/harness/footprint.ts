import assert from "node:assert/strict";
import type { Machine } from "./machine.ts";

/** Paths that change on any running host or with any use of apt, and the scripts that the harness installs. */
const IGNORED_PATHS = [
  ...["/var/log", "/var/tmp", "/tmp", "/var/cache/apt", "/var/lib/apt/lists", "/var/backups"],
  // Caches and backup copies of the package tools.
  ...["/var/cache/debconf", "/var/cache/ldconfig", "/var/lib/dpkg/*-old", "/var/lib/ucf/*.[0-9]", "/etc/*-"],
  // Records of removed packages.
  ...["/var/lib/apt/extended_states", "/var/lib/php/modules/*/disabled_by_maint"],
  "/var/lib/apache2/module/disabled_by_*",
  ...["/archive", "/opt/ha-cluster"],
];

const FIND = `find / -xdev ${IGNORED_PATHS.map((path) => `-path '${path}' -prune -o`).join(" ")}`;

const SNAPSHOT_SCRIPT = `${FIND} -printf '%p %y %m %U:%G %l\\n'
${FIND} -type f -print0 | xargs -0 cksum
cat /etc/passwd /etc/group
dpkg-query -W -f='\${db:Status-Abbrev} \${Package} \${Version}\\n'
apt-mark showmanual | sed 's/^/manual /'
systemctl list-units --no-legend --plain --state=running,listening,waiting,failed --type=service,socket,timer | awk '{ print $1, $3 }'
nft list ruleset`;

/**
 * Records the machines' files, packages and running units. Returns a function that asserts that nothing has changed
 * since, and otherwise lists the removed (-) and added (+) lines.
 */
export async function snapshotHosts(machines: Machine[]): Promise<() => Promise<void>> {
  const lines = async (machine: Machine): Promise<string[]> =>
    (await machine.output(SNAPSHOT_SCRIPT)).split("\n").map((line) => `${machine.name} ${line}`);
  const takeSnapshot = async (): Promise<Set<string>> => new Set((await Promise.all(machines.map(lines))).flat());
  const diffLines = (sign: string, one: Set<string>, other: Set<string>): string[] =>
    [...other].filter((line) => !one.has(line)).map((line) => `${sign} ${line}`);
  const before = await takeSnapshot();
  return async () => {
    const now = await takeSnapshot();
    const changes = [...diffLines("-", now, before), ...diffLines("+", before, now)];
    assert.ok(changes.length === 0, `the hosts differ from their original state:\n${changes.join("\n")}`);
  };
}
