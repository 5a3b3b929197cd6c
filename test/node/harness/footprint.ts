import assert from "node:assert/strict";
import type { Machine } from "./machine";

/** What changes on any host that runs, or asks apt for something; and the scripts, which the harness brings in Pulumi's place. */
const PASSING = [
  ...["/var/log", "/var/tmp", "/tmp", "/var/cache/apt", "/var/lib/apt/lists", "/var/backups"],
  // Caches of the packages' tools, and their copies of what was before.
  ...["/var/cache/debconf", "/var/cache/ldconfig", "/var/lib/dpkg/*-old", "/var/lib/ucf/*.[0-9]", "/etc/*-"],
  // Their notes on packages that are gone.
  ...["/var/lib/apt/extended_states", "/var/lib/php/modules/*/disabled_by_maint"],
  ...["/archive", "/opt/ha-cluster"],
];

const FIND = `find / -xdev ${PASSING.map((path) => `-path '${path}' -prune -o`).join(" ")}`;

const LOOK = `${FIND} -printf '%p %y %m %U:%G %l\\n'
${FIND} -type f -print0 | xargs -0 cksum
cat /etc/passwd /etc/group
dpkg-query -W -f='\${db:Status-Abbrev} \${Package} \${Version}\\n'
apt-mark showmanual | sed 's/^/manual /'
systemctl list-units --no-legend --plain --state=running,listening,waiting,failed --type=service,socket,timer | awk '{ print $1, $3 }'
nft list ruleset`;

/** Notes the machines' whole disks, their packages and what runs. The function fails with the lines that are gone (-) or new (+) since. */
export async function noteFootprint(machines: Machine[]): Promise<() => Promise<void>> {
  const lines = async (machine: Machine): Promise<string[]> =>
    (await machine.output(LOOK)).split("\n").map((line) => `${machine.name} ${line}`);
  const look = async (): Promise<Set<string>> => new Set((await Promise.all(machines.map(lines))).flat());
  const lacks = (sign: string, one: Set<string>, other: Set<string>): string[] =>
    [...other].filter((line) => !one.has(line)).map((line) => `${sign} ${line}`);
  const before = await look();
  return async () => {
    const now = await look();
    const changes = [...lacks("-", now, before), ...lacks("+", before, now)];
    assert.ok(changes.length === 0, `not as they were:\n${changes.join("\n")}`);
  };
}
