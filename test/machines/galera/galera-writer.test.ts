import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  parseServerStatuses,
  SHOW_BACKENDS_COMMAND,
  buildShowDatabaseWriterCommand,
} from "../../../clients/ssh/balancers/haproxyStats.ts";
import { until } from "../../../clients/process/poll.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderLoadBalancerFiles } from "../../../core/tiers/balancer/render/balancerFiles.ts";
import { SlowAppServer } from "../harness/app.ts";
import { assertDone } from "../harness/databases.ts";
import {
  ensureInitialMaster,
  generateCertificate,
  balancerSecretsBundle,
  listHeldVips,
} from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { RENDERED_APP_ADDRESS, RENDERED_VIPS } from "../harness/rendered.ts";
import { TestDatabaseCluster } from "../harness/rendered-databases.ts";
import { Site } from "../harness/site.ts";
import { bootClient, sqlCommand, SqlSession } from "../harness/sql-sessions.ts";

/** Positions in a rollout. */
const [DC3, DC2, DC1] = [0, 1, 2];
const TRY_LOCK = "SELECT @@wsrep_node_name, GET_LOCK('job', 0)";

let site: Site;
let app: SlowAppServer;
let cluster: TestDatabaseCluster;
let client: Machine;
let secrets: string;
let pooled: SqlSession;
const balancers: Machine[] = [];

/** @param sticky false renders the haproxy.cfg of a release that always prefers the first healthy node */
function balancerFiles(index: number, sticky = true): string {
  const { plan } = cluster;
  const node = plan.loadBalancers.find(({ id }) => id === `lb-dc${index + 1}`)!;
  if (!sticky) {
    delete node.haproxy.peers;
    for (const backend of node.haproxy.backends) {
      delete backend.stickyWriter;
      delete backend.waitsFor;
    }
  }
  return bundleFiles(renderLoadBalancerFiles(plan, node));
}

async function createBalancer(index: number, name: string, sticky = true): Promise<void> {
  const machine = (balancers[index] = await site.boot(name, ["external", "internal"]));
  secrets ??= balancerSecretsBundle(await generateCertificate(machine, "www"));
  assertDone(await machine.push("load-balancer", "secrets", secrets));
  assertDone(await machine.push("load-balancer", "files", balancerFiles(index, sticky)));
}

async function untilUp(...names: string[]): Promise<void> {
  for (const machine of balancers) {
    const read = async () =>
      parseServerStatuses(await machine.output(SHOW_BACKENDS_COMMAND))
        .filter(({ backend, status }) => backend === "database" && status.startsWith("UP"))
        .map(({ server }) => server.slice(-3));
    await until(`${names.join()} to be up`, read, (up) => up.join() === names.join(), { seconds: 120 });
  }
}

const untilAllUp = () => untilUp("dc1", "dc2", "dc3");

async function untilActive(machine: Machine): Promise<void> {
  const read = () => listHeldVips(machine, RENDERED_VIPS);
  await until("the VIPs to move", read, (held) => held.length === RENDERED_VIPS.length, { seconds: 60 });
}

async function roles(): Promise<[active: Machine, passive: Machine]> {
  const [first, second] = balancers as [Machine, Machine];
  return (await listHeldVips(first, RENDERED_VIPS)).length > 0 ? [first, second] : [second, first];
}

const queryOnce = (statement: string) => client.output(`${sqlCommand(cluster)} -e "${statement}"`);

/** Opens connections in four loops during `action`. Returns the distinct results and error messages. */
async function resultsDuring(statement: string, action: () => Promise<unknown>): Promise<string[]> {
  await client.output("rm -f /run/stop");
  const loop = `until [ -e /run/stop ]; do ${sqlCommand(cluster)} -e "${statement}" 2>&1 || :; done`;
  const results = client.output(`for _ in 1 2 3 4; do (${loop}) & done | sort -u`);
  await action().finally(() => client.output("touch /run/stop"));
  return (await results).split("\n");
}

async function takeLock(): Promise<void> {
  pooled = await SqlSession.open(client, cluster);
  assert.match(await pooled.query("SELECT @@wsrep_node_name, GET_LOCK('job', 0)"), /db-dc2\t1$/);
}

before(async () => {
  site = Site.open({ image: "debian-12" });
  app = await SlowAppServer.start(site, RENDERED_APP_ADDRESS);
  cluster = new TestDatabaseCluster(site, "galera");
  await createBalancer(0, "lb1", false);
  await Promise.all([createBalancer(1, "lb2", false), cluster.bootstrapOnNewMachines()]);
  client = await bootClient(site, cluster, 1);
  await ensureInitialMaster(balancers[0]!, [balancers[1]!], RENDERED_VIPS);
  await untilAllUp();
});
after(() => {
  app.stop();
  site.close();
});

test("adding the stick table to running load balancers fails no connection and keeps the writer", async () => {
  const results = await resultsDuring("SELECT @@wsrep_node_name", async () => {
    for (const index of [1, 0])
      assertDone(await balancers[index]!.push("load-balancer", "files", balancerFiles(index)));
  });
  assert.deepEqual(results, ["dev-db-dc1"]);
});

test("the writer stays on db-dc2 when db-dc1 returns, so a lock is granted only once", async () => {
  cluster.servers[DC1]!.powerOff();
  await untilUp("dc2", "dc3");
  await takeLock();
  await cluster.servers[DC1]!.powerOn();
  await untilAllUp();
  const donations = "journalctl -q -o cat -u mariadb | grep 'Shifting SYNCED -> DONOR' || :";
  assert.equal(await cluster.servers[DC2]!.output(donations), "");
  assert.equal(await pooled.query("SELECT IS_USED_LOCK('job') = CONNECTION_ID()"), "1");
  assert.equal(await queryOnce(TRY_LOCK), "dev-db-dc2\t0");
});

test("reloads of haproxy under load keep the writer", async () => {
  const [active] = await roles();
  const pid = () => active.output("/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show info' | grep ^Pid || :");
  const results = await resultsDuring(TRY_LOCK, async () => {
    for (let round = 0; round < 10; round++) {
      const previous = await pid();
      await active.output("systemctl reload haproxy");
      await until("a new worker", pid, (now) => now !== "" && now !== previous);
    }
  });
  assert.deepEqual(results, ["dev-db-dc2\t0"]);
});

test("a VIP handover keeps the writer", async () => {
  const [active, passive] = await roles();
  const stopped = active.output("systemctl stop keepalived");
  await untilActive(passive);
  assert.equal(await queryOnce(TRY_LOCK), "dev-db-dc2\t0");
  await stopped;
  await active.output("systemctl start keepalived");
});

test("a rebooted and a replaced load balancer learn the writer, and keep it after a failover", async () => {
  const learnsWriter = (machine: Machine) =>
    until("the writer to be known", () => machine.output(buildShowDatabaseWriterCommand("database")), Boolean, {
      seconds: 30,
    });
  const [first, second] = await roles();
  second.powerOff();
  await second.powerOn();
  await learnsWriter(second);
  first.powerOff();
  await untilActive(second);
  assert.equal(await queryOnce("SELECT @@wsrep_node_name"), "dev-db-dc2");

  const index = balancers.indexOf(first);
  await createBalancer(index, "lb-new");
  await learnsWriter(balancers[index]!);
  second.powerOff();
  await untilActive(balancers[index]!);
  assert.equal(await queryOnce("SELECT @@wsrep_node_name"), "dev-db-dc2");
  await second.powerOn();
  await learnsWriter(second);
});

test("the nodes know the writer: backups find it, and it is not the donor of a full state transfer", async () => {
  const findWriter = `HERE=/opt/ha-cluster WORK=/run ENGINE=galera FACTS=/etc/ha-cluster/galera; . $HERE/common.sh; . $HERE/backup-galera.sh; galera_find_writer`;
  assert.equal(await cluster.servers[DC3]!.output(findWriter), cluster.address(DC2));
  const results = await resultsDuring("SELECT @@wsrep_node_name", async () => {
    await cluster.servers[DC3]!.output(
      "/opt/ha-cluster/farewell.sh database && rm /var/lib/mysql/grastate.dat /run/ha-cluster/leaving -f && systemctl start mariadb",
    );
    await untilAllUp();
  });
  assert.deepEqual(results, ["dev-db-dc2"]);
  assert.equal(await cluster.servers[DC3]!.output("mariadb -Ne 'SELECT @@wsrep_sst_donor'"), "dev-db-dc2,dev-db-dc1,");
  assertDone(await cluster.push(DC3));
});

test("draining the writer under load moves all connections, and `ready` does not move them back", async () => {
  pooled = await SqlSession.open(client, cluster);
  assert.equal(await pooled.query("SELECT @@wsrep_node_name"), "dev-db-dc2");
  const rotate = (words: string) =>
    Promise.all(balancers.map((each) => each.output(`/opt/ha-cluster/rotation.sh ${words}`)));
  await resultsDuring("SELECT SLEEP(0.2)", () => rotate("drain dev-db-dc2 now ann -"));
  assert.match(await pooled.query("SELECT 1"), /ERROR 20(06|13)/);
  assert.equal(await queryOnce("SELECT @@wsrep_node_name"), "dev-db-dc1");
  await rotate("ready dev-db-dc2");
  await rotate("drain dev-db-dc1 now ann -");
  await untilUp("dc2", "dc3");
  assert.equal(await queryOnce("SELECT @@wsrep_node_name"), "dev-db-dc2");
  await rotate("ready dev-db-dc1");
  await untilAllUp();
  assert.equal(await queryOnce("SELECT @@wsrep_node_name"), "dev-db-dc2");
});
