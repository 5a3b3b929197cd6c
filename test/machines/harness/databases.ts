import assert from "node:assert/strict";
import { until } from "../../../clients/process/poll.ts";
import { renderFixture } from "./bundles.ts";
import type { Machine } from "./machine.ts";
import type { ShellResult } from "./shell.ts";
import type { Site } from "./site.ts";

/** The last address octets of db1, db2 and db3. The last node bootstraps the cluster. */
export const DATABASE_OCTETS = [211, 212, 213] as const;

export const internalAddress = (host: number): string => `198.51.100.${host}`;

export const databaseFiles = (host: number): string => renderFixture("database.files", { HOST: `${host}` });

export const databaseSecrets = (password: string): string => renderFixture("database.secrets", { PASSWORD: password });

/** Boots a database server in the state in which the cloud creates it: it has an address, but has had no push. */
export async function bootDatabase(site: Site, name: string, host: number, enabled: string[] = []): Promise<Machine> {
  const machine = await site.boot(name, ["internal"], enabled);
  // cloud-init would set this address. The first push needs it to query the peers for a running cluster.
  await machine.output(`ip addr add ${internalAddress(host)}/26 dev eth0`);
  return machine;
}

export const bootDatabases = (site: Site): Promise<[Machine, Machine, Machine]> =>
  Promise.all([
    bootDatabase(site, "db1", DATABASE_OCTETS[0]),
    bootDatabase(site, "db2", DATABASE_OCTETS[1]),
    bootDatabase(site, "db3", DATABASE_OCTETS[2]),
  ]);

/** Runs the bootstrap step that a stack's first deployment runs on one node; see components/push.ts. */
export const allowBootstrap = (machine: Machine): Promise<string> =>
  machine.output("/opt/ha-cluster/galera-founding.sh");

export async function pushDatabase(machine: Machine, host: number): Promise<ShellResult> {
  const secrets = await machine.push("database", "secrets", databaseSecrets("a password of the tests"));
  assert.equal(secrets.code, 0, secrets.text);
  return machine.push("database", "files", databaseFiles(host));
}

export function assertDone(result: ShellResult): ShellResult {
  assert.equal(result.code, 0, result.text);
  return result;
}

/** Asserts that a push was refused before it changed anything, and that its error matches every pattern. */
export function assertRefused(result: ShellResult, ...patterns: RegExp[]): void {
  assert.notEqual(result.code, 0, result.text);
  assert.match(result.stderr, /nothing was touched/);
  for (const pattern of patterns) assert.match(result.stderr, pattern);
}

export const mainPid = (machine: Machine): Promise<string> =>
  machine.output("systemctl show -p MainPID --value mariadb");

export async function waitUntilSynced(machine: Machine, nodes: number, seconds = 60): Promise<void> {
  const script = `HERE=/opt/ha-cluster; . $HERE/common.sh; . $HERE/galera-history.sh
said() { mariadb -N -e "SHOW STATUS LIKE 'wsrep_$1'" | cut -f 2; }
state="$(said local_state_comment) $(said ready) $(said cluster_status)"
if galera_is_synced $state; then said cluster_size; else echo "not synced: $state"; fi`;
  await until(
    `${machine.name} is synced, with ${nodes} nodes`,
    () => machine.output(script),
    (output) => output === `${nodes}`,
    { seconds },
  );
}

/** Inserts rows, one transaction each, and asserts that all were acknowledged. */
export async function insertTestRows(machine: Machine, rows: number): Promise<void> {
  const inserts = "INSERT INTO app.rows_of_tests () VALUES ();\n".repeat(rows);
  const table = "CREATE TABLE IF NOT EXISTS app.rows_of_tests (i BIGINT AUTO_INCREMENT PRIMARY KEY);\n";
  const result = await machine.run("mariadb", table + inserts);
  assert.equal(result.code, 0, result.text);
}

export const countTestRows = async (machine: Machine): Promise<number> =>
  Number(
    await machine.output("mariadb -N -e 'SET SESSION wsrep_sync_wait = 1; SELECT COUNT(*) FROM app.rows_of_tests'"),
  );

/** UUID:SEQNO of a node that has stopped. */
export const readGaleraPosition = (machine: Machine): Promise<string> =>
  machine.output("sed -n 's/^uuid: *//p; s/^seqno: *//p' /var/lib/mysql/grastate.dat | paste -s -d :");

/** Runs the manual bootstrap from docs/recover-a-database.md. Use it on the node that has the newest data. */
export async function bootstrapManually(machine: Machine): Promise<void> {
  await machine.output(`systemctl stop mariadb; systemctl reset-failed mariadb || :; rm -f /var/lib/mysql/gvwstate.dat
sed -i 's/^safe_to_bootstrap:.*/safe_to_bootstrap: 1/' /var/lib/mysql/grastate.dat; galera_new_cluster`);
}

export const readUnitJournal = (machine: Machine, unit: string): Promise<string> =>
  machine.output(`journalctl -q -b -o cat -u ${unit}`);

/** Counts the rows of a node that could not join, by starting it standalone as in docs/recover-a-database.md. */
export async function countRowsStandalone(machine: Machine): Promise<number> {
  const dump = await machine.output(`socket=/run/mysqld/alone.sock
mariadbd --user=mysql --wsrep_on=OFF --wsrep_provider=none --skip-networking --socket=$socket >/dev/null 2>&1 &
for _ in $(seq 100); do mariadb-admin --socket=$socket ping >/dev/null 2>&1 && break; sleep 0.2; done
mariadb-dump --socket=$socket --all-databases --single-transaction --skip-extended-insert | grep '^INSERT INTO .rows_of_tests.'
mariadb-admin --socket=$socket shutdown
wait`);
  return dump.split("\n").length;
}
