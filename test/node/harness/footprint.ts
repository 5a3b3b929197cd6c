import type { Machine } from "./machine";

/** What changes on any host that runs, or asks apt for something; and the scripts, which the harness brings in Pulumi's place. */
const PASSING = [
  ...["/var/log", "/var/tmp", "/tmp", "/var/cache/apt", "/var/lib/apt/lists", "/var/backups"],
  ...["/archive", "/opt/ha-cluster"],
];

const FIND = `find / -xdev ${PASSING.map((path) => `-path '${path}' -prune -o`).join(" ")}`;

const LOOK = `${FIND} -printf '%p %y %m %U:%G %l\\n'
${FIND} -type f -print0 | xargs -0 cksum
cat /etc/passwd /etc/group
dpkg-query -W -f='\${db:Status-Abbrev} \${Package} \${Version}\\n'
apt-mark showmanual | sed 's/^/manual /'
systemctl list-units --no-legend --plain --state=active,failed --type=service,socket,timer | awk '{ print $1, $3 }'
nft list ruleset`;

/** Notes a machine's whole disk, its packages and what runs. The function gives the lines that are gone (-) or new (+) since. */
export async function noteFootprint(machine: Machine): Promise<() => Promise<string[]>> {
  const look = async (): Promise<Set<string>> => new Set((await machine.output(LOOK)).split("\n"));
  const lacks = (sign: string, one: Set<string>, other: Set<string>): string[] =>
    [...other].filter((line) => !one.has(line)).map((line) => `${machine.name} ${sign} ${line}`);
  const before = await look();
  return async () => {
    const now = await look();
    return [...lacks("-", now, before), ...lacks("+", before, now)];
  };
}
