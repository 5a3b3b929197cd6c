import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { listInternalServers, type PlannedServer } from "../../../core/plan/plan.ts";
import { renderDatabaseCertificates } from "../../../core/tiers/database/render/tls.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderServerFiles } from "../../../core/push/render/serverFiles.ts";
import { renderServerSecrets } from "../../../core/push/render/secrets.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { APP_DATABASE_CREDENTIALS_FILE } from "../../../core/tiers/app/render/environment.ts";
import { getDatabaseEngine } from "../../../core/tiers/database/engines.ts";
import { renderAcceptedDatabasePasswords } from "../../../core/tiers/database/render/renderAcceptedDatabasePasswords.ts";
import { selectLatestBackups } from "../../../commands/backup/list.ts";
import { requireNodeWithRole, runBackupCommand } from "../../../commands/backup/nodes.ts";
import { restorePhysicalBackup } from "../../../commands/restore/restorePhysical.ts";
import { selectRestoreSource } from "../../../commands/restore/selectRestoreSource.ts";
import { allowSampleApp, bootApp } from "../harness/apps.ts";
import { assertDone } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { Site } from "../harness/site.ts";
import { ImportSite } from "../imports/importSite.ts";
import { passwordOf } from "./backupSite.ts";

const DENIED = /Access denied for user .* to database|command denied|permission denied for database/;
const REFUSED = /Access denied for user|account is locked|password authentication failed/;

/** In MariaDB's GRANT, the pattern `a_p` also matches `app`. `order` is an SQL keyword. */
const [BLOG, SHOP] = ["a_p", "order"];

/** Tests the key `database` of application groups on a running cluster. The tests build on each other. */
export function registerGroupDatabaseTests(engine: string): void {
  let site: Site;
  let databases: ImportSite;
  /** The server of the group `blog`, which runs the sample application. The group `shop` has only credentials. */
  let blog: Machine;
  let version = 1;

  const derive = (): DerivedSecrets =>
    new DerivedSecrets("of the tests", { ...databases.cluster.plan.secretVersions, databasePassword: version });
  const findServer = (group: string) => databases.cluster.plan.appServers.find((node) => node.group === group)!;
  const renderSecrets = (node: PlannedServer) => {
    const { plan, backup, userPasswords } = databases.cluster;
    const configured = { root: "", certificateKeys: {}, backup, userPasswords };
    return renderServerSecrets(plan, node, configured, derive());
  };
  const readCredentials = (group: string): string =>
    renderSecrets(findServer(group)).find(({ path }) => path === APP_DATABASE_CREDENTIALS_FILE)!.text;
  const queryWith = (credentials: string, database: string, sql: string): Promise<string> =>
    databases.cluster.runAsClient(`${credentials}${databases.dialect.client(database)} 2>&1 <<'SQL' || :\n${sql}\nSQL`);
  const query = (group: string, database: string, sql: string) => queryWith(readCredentials(group), database, sql);
  const requestBlog = (path: string, method = "GET"): Promise<string> => {
    const { internal, port } = findServer("blog");
    return blog.output(`curl -sS -o /dev/null -w '%{http_code}' -X ${method} http://${internal}:${port}${path}`);
  };

  function configureGroups(blogDatabase: string | undefined): void {
    const appServers = {
      blog: { perDatacenter: { dc1: 1 }, database: blogDatabase },
      shop: { perDatacenter: { dc1: 1 }, database: SHOP },
    };
    const services = { web: { http: 80, servers: "blog" } };
    databases.cluster.otherKeys = { ...databases.cluster.otherKeys, appServers, services };
  }

  async function push(machine: Machine, node: PlannedServer, between?: () => Promise<void>): Promise<void> {
    assertDone(await machine.push(node.role, "secrets", bundleFiles(renderSecrets(node))));
    await between?.();
    const files = renderServerFiles(databases.cluster.plan, node, readNodeFiles().samples);
    assertDone(await machine.push(node.role, "files", bundleFiles(files)));
  }

  async function pushDatabases(between?: () => Promise<void>): Promise<void> {
    const { cluster } = databases;
    for (const [index, machine] of cluster.servers.entries())
      await push(machine, listInternalServers(cluster.plan)[index]!, between);
    await databases.stopTimers();
  }

  async function acceptPasswords(...versions: number[]): Promise<void> {
    const variables = renderAcceptedDatabasePasswords(databases.cluster.plan.database!, derive(), versions);
    assertDone(await databases.cluster.runOnDemandScript(1, "passwords.sh", variables));
    // The certificates between the servers are rotated with the password.
    const certificates = renderDatabaseCertificates(databases.cluster.plan.database!, derive(), versions);
    for (const server of databases.cluster.servers)
      assertDone(await server.run(`/opt/ha-cluster/${engine}-certificates.sh`, `${certificates}end\n`));
  }

  const lockFormerAccounts = () =>
    databases.cluster.servers[1]!.output(`/opt/ha-cluster/lock-former-accounts.sh ${engine}`);

  /** Each account can use its own database, and cannot even read the catalog of another. */
  async function assertSeparated(): Promise<void> {
    const accounts = { app: "", [BLOG]: readCredentials("blog"), [SHOP]: readCredentials("shop") };
    for (const [own, credentials] of Object.entries(accounts))
      for (const database of Object.keys(accounts)) {
        const output = await queryWith(credentials, database, "SELECT name FROM site");
        if (database === own) assert.equal(output, own);
        else assert.match(output, DENIED, `${own} in ${database}`);
      }
    assert.deepEqual((await databases.cluster.readStatus(2)).drift, []);
  }

  const createSiteSql = (name: string): string =>
    `CREATE TABLE site (name VARCHAR(9) PRIMARY KEY);\nINSERT INTO site VALUES ('${name}');\n`;

  before(async () => {
    site = Site.open();
    databases = new ImportSite(site, engine);
    databases.cluster.password = derive().databasePassword("app");
    await databases.build();
    await databases.configureBackup();
    configureGroups(undefined);
    blog = await bootApp(site, "blog", findServer("blog"));
    await allowSampleApp(blog);
    await push(blog, findServer("blog"));
    assert.equal(await databases.query(createSiteSql("app")), "");
  });
  after(() => site.close());

  test("a running group switches to its own database in one step, and its previous data stays", async () => {
    assert.equal(await requestBlog("/rows/before", "POST"), "201");
    configureGroups(BLOG);
    databases.configureUsers([], { reports: { reads: [BLOG] } });
    await pushDatabases();
    await databases.useFastKey();
    assert.equal(await requestBlog("/rows/before"), "200");
    await push(blog, findServer("blog"), async () => assert.equal(await requestBlog("/rows/after", "POST"), "201"));
    assert.equal(await query("blog", BLOG, "SELECT token FROM ha_cluster_rows"), "after");
    assert.equal(await databases.query("SELECT token FROM ha_cluster_rows"), "before");
    const environment = await blog.output("tr '\\0' '\\n' </proc/$(systemctl show --value -p MainPID app)/environ");
    assert.match(environment, /^DATABASE_URL=\w+:\/\/a_p_owner\w*:\w{32}@198\.51\.100\.200:\d+\/a_p$/m);
  });

  test("one group's credentials cannot read another group's database", async () => {
    assert.equal(await query("blog", BLOG, createSiteSql(BLOG)), "");
    assert.equal(await query("shop", SHOP, createSiteSql(SHOP)), "");
    await assertSeparated();
    if (engine === "galera") assert.match(await query("blog", BLOG, "SELECT * FROM app.site"), DENIED);
    else assert.match(await query("blog", BLOG, "SET ROLE app"), /permission denied to set role/);
    assert.equal(await databases.queryAs("reports", BLOG, "SELECT name FROM site"), BLOG);
  });

  test("the group's server has no other password, and no login without one", async () => {
    const search = (password: string) =>
      blog.output(`grep -rlaFs -D skip -f - /etc /opt /srv /root /home /run /var/lib/ha-cluster /var/log \\
        /var/tmp /proc/[0-9]*/environ <<'END' || :\n${password}\nEND`);
    assert.match(await search(derive().databasePassword(`${BLOG}_owner`)), /secrets\/app\.env/);
    for (const other of [
      ...["app", `${SHOP}_owner`].map((user) => derive().databasePassword(user)),
      passwordOf("reports"),
    ])
      assert.equal(await search(other), "");
    const { address, nodes } = databases.cluster.plan.database!;
    for (const user of ["root", "mysql", "postgres", "replicator", "app", `${SHOP}_owner`]) {
      const login = `DATABASE_HOST=${address} DATABASE_USER=${user} DATABASE_PASSWORD=\n${databases.dialect.client("app")}`;
      assert.match((await blog.run(login, "SELECT 1")).text, /Access denied|pg_hba.conf rejects|no password supplied/);
    }
    const { clients, status, nodes: peers } = getDatabaseEngine({ engine }).ports;
    const probes = nodes.flatMap((node) =>
      [clients, status, ...peers].map(({ port }) => `/opt/ha-cluster/ask.sh tcp ${node.address} ${port} 2 &`),
    );
    assert.equal(await blog.output(`{ ${probes.join("\n")}\nwait; } | sort -u`), "silent");
  });

  test("`import` and `restore` keep the group's access, and keep the others out", async () => {
    const view = "CREATE VIEW names AS SELECT name FROM site;\n";
    await databases.import(`${createSiteSql(BLOG)}${view}`, { skipEndCheck: true }, BLOG);
    await assertSeparated();
    assert.equal(await query("blog", BLOG, `SELECT * FROM names; DROP VIEW names; ${view}`), BLOG);
    assert.equal(await requestBlog("/rows/imported", "POST"), "201");

    await runBackupCommand(requireNodeWithRole("taker", await databases.nodes()), "now");
    assert.equal(await query("blog", BLOG, "DELETE FROM site"), "");
    for (const { id, database } of selectLatestBackups(await databases.snapshots()))
      if (database !== SHOP) await databases.restore(id, { database, skipTestRestore: database !== BLOG });
    await assertSeparated();
    assert.equal(await databases.queryAs("reports", BLOG, "SELECT * FROM names"), BLOG);
    assert.equal(await requestBlog("/rows/imported"), "200");
  });

  test("a rotation accepts both passwords until the group has the new one, and a physical restore revives neither", async () => {
    const old = readCredentials("blog");
    const logIn = (credentials: string) => queryWith(credentials, BLOG, "SELECT 1");
    version = 2;
    databases.cluster.password = derive().databasePassword("app");
    await acceptPasswords(1, 2);
    const { appServers, services } = databases.cluster.otherKeys;
    await databases.configureBackup({ method: "physical" });
    Object.assign(databases.cluster.otherKeys, { appServers, services });
    await pushDatabases(async () =>
      assert.deepEqual([await logIn(old), await logIn(readCredentials("blog"))], ["1", "1"]),
    );
    await runBackupCommand(requireNodeWithRole("taker", await databases.nodes()), "now");
    await push(blog, findServer("blog"));
    await acceptPasswords(2);
    assert.match(await logIn(old), REFUSED);
    assert.equal(await requestBlog("/rows/rotated", "POST"), "201");

    const nodes = await databases.nodes();
    const { id } = (await databases.snapshots()).findLast(({ isPhysical }) => isPhysical)!;
    const source = await selectRestoreSource(nodes, engine, { from: id, allDatabases: true }, () => undefined);
    const settings = { skipTestRestore: false, discard: false, log: () => undefined };
    await restorePhysicalBackup(nodes, source, { ...settings, signal: new AbortController().signal });
    await databases.waitForRunningBackups();
    await databases.waitUntilServing();
    assert.match(await logIn(old), REFUSED);
    await assertSeparated();
  });

  test("an account that no group uses works until the rollout ends, and its data survives", async () => {
    const former = readCredentials("blog");
    configureGroups("app");
    databases.configureUsers([], {});
    await pushDatabases();
    assert.equal(await queryWith(former, BLOG, "SELECT name FROM site"), BLOG);
    await push(blog, findServer("blog"), async () => assert.equal(await requestBlog("/rows/before"), "200"));
    assert.equal(await lockFormerAccounts(), `users: locked ${BLOG}_owner`);
    assert.match(await queryWith(former, BLOG, "SELECT 1"), REFUSED);
    assert.equal(await lockFormerAccounts(), "");

    configureGroups(BLOG);
    await pushDatabases();
    await until(
      "the account to be unlocked",
      () => query("blog", BLOG, "SELECT 1"),
      (output) => output === "1",
    );
    await assertSeparated();
  });
}
