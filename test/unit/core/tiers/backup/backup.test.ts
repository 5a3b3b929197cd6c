import assert from "node:assert/strict";
import { test } from "node:test";
import { renderConfigTextByServer } from "../../../../../core/diff/files.ts";
import { validate } from "../../../../../core/config/validate.ts";
import { createPlan, listServers } from "../../../../../core/plan/plan.ts";
import { renderRoleSecretFiles } from "../../../../../core/push/render/serverFiles.ts";
import { SAMPLES } from "../../../../support/samples.ts";
import { BACKUP, dualStack, stackOnExistingHosts, specOf } from "../../../../support/specs.ts";
import { galera } from "../../../../../core/tiers/database/galera/galera.ts";
import { changedFiles } from "../../../../../core/push/render/bundle.ts";

const planWithBackup = (keys: object = {}) => createPlan(specOf(dualStack({ backup: { ...BACKUP, ...keys } })));
const SECRETS = { password: "hidden password", privateKey: "hidden key" };

function renderBackupSecrets(keys: object = {}): Record<string, string> {
  const all = planWithBackup(keys);
  const passwords = { vrrp: "", database: "", storePassword: () => "", certificateKeys: {}, backup: SECRETS };
  const files = listServers(all).flatMap((node) =>
    renderRoleSecretFiles(all, node, passwords).map(
      ({ path, mode, text }) => [`${node.id} ${path} ${mode}`, text] as const,
    ),
  );
  return Object.fromEntries(files.filter(([name]) => name.includes("backup")));
}

test("`backup` changes files only on database servers, and only root can read its secrets", () => {
  const [without, now] = [
    renderConfigTextByServer(createPlan(specOf(dualStack())), SAMPLES),
    renderConfigTextByServer(planWithBackup(), SAMPLES),
  ];
  assert.deepEqual(
    Object.keys(now)
      .filter((id) => now[id] !== without[id])
      .sort(),
    ["db-dc1", "db-dc2", "db-dc3"],
  );
  const secrets = renderBackupSecrets();
  for (const name of Object.keys(secrets)) assert.match(name, /^db-dc\d \/etc\/ha-cluster\/secrets\/\S+ 0600$/);
  assert.equal(secrets["db-dc2 /etc/ha-cluster/secrets/backup-password 0600"], "PASSWORD=hidden password\n");
  assert.equal(secrets["db-dc2 /etc/ha-cluster/secrets/backup-key 0600"], "hidden key\n");
});

test("a mounted repository needs no SSH settings, and a remote one needs all of them", () => {
  const none = { host: undefined, user: undefined, hostKey: undefined, privateKey: undefined, path: "/mnt/acme" };
  const files = renderConfigTextByServer(planWithBackup(none), SAMPLES)["db-dc1"]!;
  assert.match(files, /^FOLDER=\/mnt\/acme$/m);
  assert.doesNotMatch(files + Object.keys(renderBackupSecrets(none)).join(), /^HOST=|backup-(host-)?key/m);
  assert.throws(() => planWithBackup({ ...none, path: "/usr/local/backups" }), /not allowed to write/);
  for (const key of ["host", "user", "hostKey", "privateKey"])
    assert.throws(
      () => planWithBackup({ [key]: undefined }),
      new RegExp(`1 problem.*backup\\.${key}\\s+is missing`, "s"),
    );
});

test("every backup setting reaches the servers, and only destination settings change the PLACE fingerprint", () => {
  const place = { host: "203.0.113.8", port: 23, user: "other", path: "elsewhere", appendOnly: true };
  const hostKey = BACKUP.hostKey.replace(/f$/, "g");
  const time = { hour: 4, everyHours: 6, keepDays: 7, logDays: 5 };
  const placeIn = (text: string): string => /^PLACE=\w+$/m.exec(text)![0];
  for (const [key, value] of Object.entries({ ...place, hostKey, ...time })) {
    const files = renderConfigTextByServer(planWithBackup({ [key]: value }), SAMPLES)["db-dc1"]!;
    assert.match(files, new RegExp(`^(\\w+=|backup )${String(value)}$`, "m"), key);
    const [before, now] = [renderBackupSecrets(), renderBackupSecrets({ [key]: value })].map((each) =>
      placeIn(Object.values(each).join("")),
    );
    assert.equal(now, placeIn(files));
    assert.equal(now === before, key in time, key);
  }
});

test("the backup password loses its trailing newline and never appears in validation errors", () => {
  const read = (password: string) => validate(dualStack({ backup: { ...BACKUP, password } }), "dev");
  assert.equal(read("twenty characters, 1\n").secrets?.backup?.password, "twenty characters, 1");
  for (const bad of ["hidden, and short", "hidden, and long enough\nin two lines"]) {
    assert.deepEqual(
      read(bad).problems.map(({ path }) => path),
      ["backup.password"],
    );
    assert.doesNotMatch(JSON.stringify(read(bad).problems), /hidden/);
  }
});

test("`backup` is refused if ha-cluster does not manage the databases", () => {
  const { problems } = validate(stackOnExistingHosts("debian-12", { backup: BACKUP }), "dev");
  assert.deepEqual(
    problems.map(({ path }) => path),
    ["backup"],
  );
});

test("Galera syncs the binary log on each commit, and restarts only when logDays turns the log on or off", () => {
  const [none, one, two] = [0, 1, 2].map(
    (logDays) => renderConfigTextByServer(planWithBackup({ logDays }), SAMPLES)["db-dc1"]!,
  ) as [string, string, string];
  assert.doesNotMatch(none, /^(log_bin |LOG_DAYS)/m);
  assert.match(one, /^log_bin = .*\nlog_slave_updates = ON\nsync_binlog = 1$/m);
  assert.deepEqual(
    [none, two].map((other) => changedFiles(one, other).some(galera.needsRestartForFile)),
    [true, false],
  );
});

test("a destination alone gives physical backups, point-in-time recovery and a weekly test restore", () => {
  const files = renderConfigTextByServer(planWithBackup(), SAMPLES)["db-dc1"]!;
  assert.match(files, /^TEST_DAYS=7\nLOG_DAYS=7\nMETHOD=physical$/m);
  assert.doesNotMatch(files, /restic-proxy/);
});

test("the storage and every store but a cache back up through the proxy, without the repository's credentials", () => {
  const listClients = (keys: object) => {
    const plan = createPlan(specOf(dualStack({ backup: BACKUP, ...keys })));
    const files = renderConfigTextByServer(plan, SAMPLES);
    const passwords = {
      vrrp: "",
      corosync: "",
      database: "",
      storePassword: () => "",
      certificateKeys: {},
      backup: SECRETS,
    };
    const others = listServers(plan).filter(({ role }) => role !== "database");
    assert.doesNotMatch(JSON.stringify(others.map((node) => renderRoleSecretFiles(plan, node, passwords))), /hidden/);
    return {
      clients: others
        .map(({ id }) => id)
        .filter((id) => /^PROXIES=/m.test(files[id]!))
        .toSorted(),
      zones: plan.firewall.flows.database.filter(({ port }) => port === 922).map(({ fromZone }) => fromZone),
    };
  };
  const redis = { clients: ["redis-dc1", "redis-dc2", "redis-dc3"], zones: ["store-redis"] };
  const none = { clients: [], zones: [] };
  assert.deepEqual(listClients({ stores: { redis: {} } }), redis);
  assert.deepEqual(listClients({ stores: { redis: { cache: true } } }), none);
  assert.deepEqual(listClients({ stores: { redis: { cache: true, backup: true } } }), redis);
  assert.deepEqual(listClients({ stores: { redis: { backup: false } }, storage: { size: 1, backup: false } }), none);
  assert.deepEqual(listClients({ storage: { size: 1 } }), {
    clients: ["storage-dc1", "storage-dc2"],
    zones: ["storage"],
  });
});

test("store backups require a `backup` section, and an invalid section is reported only once", () => {
  const paths = (keys: object) =>
    validate(dualStack({ ...keys, stores: { redis: { backup: true } } }), "dev").problems.map(({ path }) => path);
  assert.deepEqual(
    [paths({}), paths({ backup: 7 }), paths({ backup: BACKUP })],
    [["stores.redis.backup"], ["backup"], []],
  );
});
