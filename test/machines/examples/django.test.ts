import assert from "node:assert/strict";
import { appendFileSync, cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { parse } from "yaml";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import { readReleases } from "../../../clients/releases/readReleases.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderAppSecrets, renderAppServerFiles } from "../../../core/tiers/app/render/server.ts";
import { databaseCredentialsOf } from "../../../core/tiers/database/engines.ts";
import { buildAptArchive, buildWheelIndex, EXAMPLES_RELEASE } from "../../cloud/examples/downloads.ts";
import { mountAptArchive } from "../../cloud/examples/packageMirror.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { SAMPLES } from "../../support/samples.ts";
import type { RawStack } from "../../support/specs.ts";
import { allowSampleApp, bootApp } from "../harness/apps.ts";
import { assertDone } from "../harness/databases.ts";
import { findImage } from "../harness/image.ts";
import type { Machine } from "../harness/machine.ts";
import { RedisCluster } from "../harness/redis.ts";
import { uploadRelease } from "../harness/releases.ts";
import { testNetworkSpec } from "../harness/rendered.ts";
import type { ShellResult } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";
import { TEST_SECRETS } from "../harness/stores.ts";

const EXAMPLES = join(ROOT, "docs", "examples");
const DATABASE_PASSWORD = "a-password-of-the-tests";

const { config } = parse(readFileSync(join(EXAMPLES, "Pulumi.django.yaml"), "utf8")) as {
  config: Record<string, Record<string, RawStack>>;
};
const secrets = { SECRET_KEY: "a key of the tests" };
const stack = {
  appServers: {
    django: { ...config["ha-cluster:appServers"]!["django"], secrets, packageIndex: "http://127.0.0.1:8099/" },
  },
  services: { django: { ...config["ha-cluster:services"]!["django"], hosts: ["www.example.com"] } },
  database: config["ha-cluster:database"],
  stores: config["ha-cluster:stores"],
};
const spec = testNetworkSpec(stack);
const plan = createPlan(spec);

const folder = temporaryFolder();
const apps: Machine[] = [];
let site: Site;
let balancer: Machine;

before(async () => {
  cpSync(join(EXAMPLES, "django"), join(folder.path, "django"), { recursive: true });
  const index = await buildWheelIndex([join(EXAMPLES, "django", "requirements.txt")]);
  const archive = await buildAptArchive(["python3-venv"], findImage(EXAMPLES_RELEASE));
  site = Site.open({ image: EXAMPLES_RELEASE });
  const redis = new RedisCluster(site, "redis");
  redis.otherKeys = stack;
  ({ balancer } = await redis.build());
  await redis.waitForWriter();
  await startDatabase();
  for (const { internal } of plan.loadBalancers) await balancer.output(`ip addr replace ${internal}/26 dev eth0`);
  for (const node of plan.appServers) {
    const app = await bootApp(site, `app${apps.length + 1}`, node);
    await mountAptArchive(app, archive);
    await app.mount(index, "/index");
    await app.output("systemd-run -q python3 -m http.server -b 127.0.0.1 -d /index 8099");
    apps.push(app);
  }
  await allowSampleApp(apps[0]!);
});
after(() => {
  site.close();
  folder.remove();
});

/** Starts a standalone PostgreSQL at the internal VIP. */
async function startDatabase(): Promise<void> {
  const { address, port, database } = plan.database!;
  const user = databaseCredentialsOf(plan.database!, DATABASE_PASSWORD).user!;
  await balancer.output(`runuser -u postgres -- sh -ec 'cd; PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
    initdb --no-sync -E UTF8 -D test
    echo host all all samenet scram-sha-256 >>test/pg_hba.conf
    pg_ctl start -D test -l log -o "-h ${address} -p ${port} -k /tmp" || { cat log; false; }'`);
  const sql = `CREATE USER ${user} PASSWORD '${DATABASE_PASSWORD}'; CREATE DATABASE ${database} OWNER ${user};`;
  assertDone(await balancer.run(`runuser -u postgres -- psql -h /tmp -p ${port} -v ON_ERROR_STOP=1`, sql));
}

/** Deploys the release folder to one server, as `pulumi up` does. */
async function deploy(app: Machine): Promise<ShellResult> {
  const nothingDeployed = { servers: [], releases: {}, uploadedReleases: {} };
  const release = (await readReleases(spec, { appServers: [] }, folder.path, nothingDeployed)).releases["django"]!;
  const node = { ...plan.appServers[apps.indexOf(app)]!, release: release.path };
  const secretFiles = renderAppSecrets(plan, node, {
    database: DATABASE_PASSWORD,
    storePassword: (name, account) => TEST_SECRETS.storePassword(name, account, 1),
    environments: { django: secrets },
  });
  assertDone(await uploadRelease(app, release));
  assertDone(await app.push("app-server", "secrets", bundleFiles(secretFiles)));
  return app.push("app-server", "files", bundleFiles(renderAppServerFiles(plan, node, SAMPLES)));
}

/** Asks Django which server's beat scheduled each task that a worker has run, newest first. */
async function readSchedulers(app: Machine): Promise<string[]> {
  const { internal, port } = plan.appServers[apps.indexOf(app)]!;
  const page = await balancer.output(`curl -fsS -m 30 -H Host:www.example.com http://${internal}:${port}/`);
  return (JSON.parse(page) as { ticks: { scheduled_by: string }[] }).ticks.map((tick) => tick.scheduled_by);
}

async function listServersWithBeat(running: Machine[]): Promise<Machine[]> {
  const results = await Promise.all(running.map((app) => app.run("pgrep -u www-data -f 'celery -A mysite beat'")));
  return running.filter((_, index) => results[index]!.code === 0);
}

const getHostname = (app: Machine): string => plan.appServers[apps.indexOf(app)]!.hostname;

test("Django runs on three servers, whose Celery workers get their tasks from one beat", async () => {
  for (const app of apps) assert.doesNotMatch(assertDone(await deploy(app)).stdout, /warning/);
  const [holder, ...others] = await listServersWithBeat(apps);
  assert.deepEqual(others, []);
  const { length } = await readSchedulers(apps[2]!);
  const schedulers = await until(
    "two more tasks",
    () => readSchedulers(apps[2]!),
    (all) => all.length >= length + 2,
    { seconds: 90, intervalMs: 2000 },
  );
  assert.deepEqual([...new Set(schedulers)], [getHostname(holder!)]);
});

test("a release whose tasks don't load is rolled back, with Celery's traceback", async () => {
  appendFileSync(join(folder.path, "django/mysite/tasks.py"), "\nimport missing_module\n");
  const { code, stderr } = await deploy(apps[0]!);
  assert.equal(code, 1);
  assert.match(stderr, /worker (beat|celery) failed.*No module named 'missing_module'.*restored and applied/s);
  assert.match(await apps[0]!.output("/opt/ha-cluster/switch-release.sh --list"), /^failed django-\w+$/m);
});

test("beat moves when its server dies", async () => {
  const [lost] = await listServersWithBeat(apps);
  const survivors = apps.filter((app) => app !== lost);
  lost!.powerOff();
  const schedulers = await until(
    "two tasks from another server's beat",
    () => readSchedulers(survivors[0]!),
    (all) => all.indexOf(getHostname(lost!)) >= 2,
    { seconds: 180, intervalMs: 2000 },
  );
  const holders = await listServersWithBeat(survivors);
  assert.equal(holders.length, 1);
  assert.deepEqual([...new Set(schedulers)], [holders[0]!, lost!].map(getHostname));
});
