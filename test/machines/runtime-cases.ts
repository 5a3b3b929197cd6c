import assert from "node:assert/strict";
import { totalmem } from "node:os";
import { dirname } from "node:path";
import { after, before, describe, test } from "node:test";
import { HAPROXY_AGENT_DAEMON } from "../../core/tiers/app/agent.ts";
import { CATCH_UP_DAEMON } from "../../core/tiers/app/catchUp.ts";
import { readNodeFiles } from "../../core/push/readNodeFiles.ts";
import { until } from "../../clients/process/poll.ts";
import { createPlan, type PlannedAppServer } from "../../core/plan/plan.ts";
import { bundleFiles } from "../../core/push/render/bundle.ts";
import { renderAppServerFiles, renderAppServerSecretFiles } from "../../core/tiers/app/render/server.ts";
import { DATABASE_PASSWORD_FILE } from "../../core/tiers/app/render/environment.ts";
import { PROXY_UNIT } from "../../core/tiers/app/proxy/proxyFiles.ts";
import { RUNTIMES } from "../../core/tiers/app/runtimes.ts";
import { FOLDER_RUNTIMES } from "../support/samples.ts";
import { RELEASES } from "../support/sampleReleases.ts";
import { dualStack, specOf } from "../support/specs.ts";
import { bootApp, allowSampleApp } from "./harness/apps.ts";
import { assertDone } from "./harness/databases.ts";
import type { Machine } from "./harness/machine.ts";
import type { ShellResult } from "./harness/shell.ts";
import { Site } from "./harness/site.ts";
import { assertScalesWithServer } from "./harness/runtime-scaling.ts";
import { withPostTraffic } from "./harness/postTraffic.ts";

/** Contains every character that is special in a quoted value of an environment file. */
const GREETING = `it's "so" \\ $HOME \`x\` #1`;
const TOKEN = `a "secret" \\$1`;
const PASSWORD = "a password of the tests";
const DATABASE = "198.51.100.200";
/** The firewall lets only load balancers reach applications. */
const BALANCER = "198.51.100.203";
const CLIENT = "192.0.2.7";

let site: Site;
let database: Machine;

/** The runtime with which CI also runs the slow tests, and the tests of code that all runtimes share. */
const DEFAULT_RUNTIME = "python";

/** Declares the tests of every runtime, each on its own machine. `long` has the slow tests that `ci` leaves out. */
export function testRuntimes(suite: "ci" | "long"): void {
  before(startDatabase);
  after(() => site.close());
  if (suite === "ci")
    test("every runtime has test releases", () => {
      assert.deepEqual(Object.keys(RELEASES).sort(), FOLDER_RUNTIMES.toSorted());
    });
  FOLDER_RUNTIMES.forEach((runtime, index) => {
    if (suite === "ci" || runtime !== DEFAULT_RUNTIME) testRuntime(runtime, index, suite === "ci");
  });
}

async function startDatabase(): Promise<void> {
  site = Site.open();
  database = await site.boot("db1", ["internal"]);
  await database.output(`ip addr add ${DATABASE}/26 dev eth0 && ip addr add ${BALANCER}/26 dev eth0
printf '[mysqld]\\nbind-address = 0.0.0.0\\n' >/etc/mysql/mariadb.conf.d/99-test.cnf
systemctl start mariadb
mariadb -e "CREATE DATABASE app; GRANT ALL ON app.* TO app@'%' IDENTIFIED BY '${PASSWORD}'"`);
}

function testRuntime(runtime: string, index: number, isCi: boolean): void {
  const fullSuite = !isCi || runtime === DEFAULT_RUNTIME;
  describe(`an application in ${runtime}`, () => {
    const { responding, broken } = RELEASES[runtime]!;
    const spec = specOf(
      dualStack({
        internal: { cidr: "198.51.100.0/24", vip: DATABASE },
        haproxy: { maxHeaderSize: 32_768 },
        appServers: { app: { runtime, environment: { GREETING }, secrets: { TOKEN } } },
      }),
    );
    // Set after validation, because the test network is smaller than a stack file allows.
    spec.internal = { ...spec.internal, cidr: "198.51.100.192/26", builtAs: "198.51.100.192/26" };
    const planned = createPlan(spec);
    const node: PlannedAppServer = { ...planned.appServers[0]!, internal: `198.51.100.${220 + index}`, neighbours: [] };
    // A server's health checks are looked up by its address.
    for (const { servers } of planned.loadBalancers[0]!.haproxy.backends)
      for (const server of servers) if (server.name === node.hostname) server.address = node.internal;
    const url = `http://${node.internal}:${node.port}`;
    let app: Machine;

    const push = (capacity = node.capacity): Promise<ShellResult> =>
      app.push(
        "app-server",
        "files",
        bundleFiles(renderAppServerFiles(planned, { ...node, capacity }, readNodeFiles().samples)),
      );
    const request = (path: string, options = ""): Promise<string> =>
      database.output(
        `curl -s --interface ${BALANCER} --max-time 20 -w ' %{http_code}' -H 'X-Real-IP: ${CLIENT}' ${options} ${url}${path}`,
      );
    const installRelease = (name: string, files: Record<string, string>): Promise<string> =>
      app.output(
        Object.entries(files)
          .map(([path, text]) => {
            const file = `/srv/app/releases/${name}/${path}`;
            return `mkdir -p ${dirname(file)}\ncat >${file} <<'END'\n${text}END\n`;
          })
          .join(""),
      );

    const switchRelease = (name: string): Promise<ShellResult> => app.run(`/opt/ha-cluster/switch-release.sh ${name}`);

    before(async () => {
      app = await bootApp(site, `app-${runtime}`, node);
      assertDone(
        await app.push(
          "app-server",
          "secrets",
          bundleFiles(renderAppServerSecretFiles({ password: PASSWORD }, { TOKEN })),
        ),
      );
      await allowSampleApp(app);
      assertDone(await push());
    });

    if (isCi)
      test("the sample reports the client's address and stores rows in the database", async () => {
        assert.match(await request("/healthz"), /"server":"dev-app-dc3-1".* 200$/s);
        const [, answer] = /^(.*) 200$/s.exec(await request("/"))!;
        const visit = JSON.parse(answer!) as {
          client: { realIp: string };
          database: { written: string; read: string };
        };
        assert.equal(visit.client.realIp, CLIENT);
        assert.match(visit.database.written, /^visit-/);
        assert.equal(visit.database.read, visit.database.written);
        assert.match(await request(`/rows/${runtime}`), /no such row.* 404$/s);
        assert.match(
          await request(`/rows/${runtime}`, "-X POST"),
          /"writtenBy":\{[^}]*"server":"dev-app-dc3-1".* 201$/s,
        );
        assert.match(await request(`/rows/${runtime}`), /"token":"\w+".* 200$/s);
        assert.match(await request("/rows/a%20row"), / 400$/);
        await database.output("systemctl stop mariadb");
        assert.match(await request(`/rows/${runtime}`), /the database does not answer.* 503$/s);
        await database.output("systemctl start mariadb");
        assert.match(await request(`/rows/${runtime}`), / 200$/);
      });

    if (isCi)
      test("the sample keeps only the newest 100,000 rows", async () => {
        const sql = (statement: string): Promise<string> => database.output(`mariadb -N app -e "${statement}"`);
        await sql(
          "INSERT INTO ha_cluster_rows (token, server, datacenter, written) SELECT seq, '', '', NOW() - INTERVAL 1 DAY - INTERVAL seq SECOND FROM seq_1_to_100500",
        );
        const writes = async (): Promise<string> => {
          assert.equal((await request("/rows/more[1-25]", "-X POST")).match(/\s201/g)?.length, 25);
          return sql("SELECT COUNT(*), SUM(token = '1'), SUM(token = '100500') FROM ha_cluster_rows");
        };
        await until("the oldest rows to be deleted", writes, (found) => found === "100000\t1\t0", { seconds: 120 });
        await sql("TRUNCATE ha_cluster_rows");
      });

    if (fullSuite)
      test("scales to the cores and memory that the server has at startup", () =>
        assertScalesWithServer(app, runtime, () => request("/")));

    if (runtime === DEFAULT_RUNTIME)
      test("restarts for a new share of database connections only if that changes its workers", async () => {
        const pushShare = async (databaseShare: number): Promise<string> => {
          const files = renderAppServerFiles(planned, { ...node, databaseShare }, readNodeFiles().samples);
          return assertDone(await app.push("app-server", "files", bundleFiles(files))).text;
        };
        await pushShare(30);
        assert.equal(await app.output("cat /run/app-workers/total"), "26");
        assert.doesNotMatch(await pushShare(10), /restarted/);
      });

    if (fullSuite)
      test("reads a rotated password from a file without a restart, and can switch back to the variable", async () => {
        const reading = { ...node, readsPasswordFile: true as const };
        const pushPassword = async (password: string, as: PlannedAppServer): Promise<string> => {
          await database.output(`mariadb -e "ALTER USER app@'%' IDENTIFIED BY '${password}'; KILL USER app"`);
          return assertDone(
            await app.push(
              "app-server",
              "secrets",
              bundleFiles(renderAppServerSecretFiles({ password }, { TOKEN }, as)),
            ),
          ).stdout;
        };
        const files = bundleFiles(renderAppServerFiles(planned, reading, readNodeFiles().samples));
        const main = (): Promise<string> => app.output("systemctl show -p MainPID --value app");
        await pushPassword(PASSWORD, reading);
        assertDone(await app.push("app-server", "files", files));
        const before = await main();
        assert.doesNotMatch(await app.output(`cat /proc/${before}/environ`), /DATABASE_PASSWORD=/);
        assert.match((await app.run(`runuser -u nobody cat ${DATABASE_PASSWORD_FILE}`)).stderr, /Permission denied/);
        await pushPassword("the next one", reading);
        assert.match(await request("/"), / 200$/);
        assertDone(await app.push("app-server", "files", files));
        assert.equal(await main(), before);

        await pushPassword(PASSWORD, node);
        await app.output(`test -e ${DATABASE_PASSWORD_FILE}`);
        assertDone(await push());
        await app.output(`test ! -e ${DATABASE_PASSWORD_FILE}`);
        assert.match(await request("/"), / 200$/);
      });

    if (isCi)
      test("receives custom environment variables and secrets verbatim", async () => {
        const pid = await app.output("systemctl show -p MainPID --value app");
        const variables = (await app.output(`tr '\\0' '\\n' </proc/${pid}/environ`)).split("\n");
        assert.ok(
          variables.includes(`GREETING=${GREETING}`) && variables.includes(`TOKEN=${TOKEN}`),
          variables.join("\n"),
        );
        if (runtime !== "php") return;
        // php-fpm is a separate service, and its process title overwrites /proc/PID/environ.
        const script = "/srv/app/releases/sample/variables.php";
        await app.output(`cat >${script} <<'END'\n<?php echo getenv("GREETING"), "\\n", getenv("TOKEN");\nEND\n`);
        assert.equal(await request("/variables.php"), `${GREETING}\n${TOKEN} 200`);
        await app.output(`rm ${script}`);
      });

    if (isCi)
      test("a repeated push changes nothing, and the services are sandboxed and resource-limited", async (t) => {
        assert.match(assertDone(await push()).stdout, /nothing to change/);
        const units = await app.output("systemctl list-units --plain --no-legend 'app*.service' | cut -d ' ' -f 1");
        assert.match(units, /^app\.service$/m);
        for (const unit of units.split("\n").filter((name) => !name.includes("@"))) {
          const exposure = /Overall exposure level for .*: (\S+)/.exec(
            await app.output(`systemd-analyze security ${unit}`),
          )!;
          assert.ok(Number(exposure[1]) <= 5, `${unit}: ${exposure[1]!}`);
          t.diagnostic(`${unit}: exposure ${exposure[1]!}`);
          // These run no application code.
          if ([HAPROXY_AGENT_DAEMON.unit, CATCH_UP_DAEMON.unit, PROXY_UNIT].includes(unit)) continue;
          const [memoryMax, pid] = await Promise.all(
            ["MemoryMax", "MainPID"].map((name) => app.output(`systemctl show -p ${name} --value ${unit}`)),
          );
          assert.ok(Number(memoryMax) < totalmem(), `${unit} has MemoryMax=${memoryMax!}`);
          assert.match(await app.output(`cat /proc/${pid!}/limits`), /^Max open files +\d{5}/m);
        }
      });

    if (isCi)
      test("accepts request headers up to haproxy.maxHeaderSize", async () => {
        assert.match(await request("/healthz", `-H 'Cookie: a=${"x".repeat(30_000)}'`), / 200$/);
      });

    if (fullSuite)
      test("a release fails no POST request while HAProxy reuses its connections", async () => {
        await installRelease("two", responding({ word: "two" }));
        assertDone(await switchRelease("two"));
        await withPostTraffic(database, BALANCER, planned.loadBalancers[0]!.haproxy, node.hostname, async () => {
          assert.doesNotMatch(assertDone(await switchRelease("two")).text, /drain timed out/);
        });
      });

    if (isCi)
      test("finishes open requests before switching releases, and serves the new release after a reboot", async () => {
        await installRelease("one", responding({ word: "one", slow: 4 }));
        await installRelease("two", responding({ word: "two" }));
        assertDone(await switchRelease("one"));
        assert.equal(await request("/"), "one 200");
        const slow = request("/slow");
        await until(
          "the slow request to connect",
          () => app.output(`ss -Htn state established 'sport = :${node.port}'`),
          (output) => output !== "",
        );
        assert.match(assertDone(await switchRelease("two")).stdout, /switched from releases\/one to releases\/two/);
        assert.equal(await slow, "one 200");
        assert.equal(await request("/"), "two 200");

        app.powerOff();
        await app.powerOn();
        await until(
          "the application to respond after the reboot",
          () => request("/").catch(String),
          (output) => output === "two 200",
          { seconds: 120 }, // APP_START_TIMEOUT_SECONDS; Tomcat needs over 20 s on a busy host
        );
      });

    if (runtime === DEFAULT_RUNTIME)
      test("never exposes clients to a release that fails its health check", async () => {
        await installRelease("bad", responding({ word: "bad", status: 500 }));
        const requestLoop = database.output(
          `rm -f /run/enough; until [ -e /run/enough ]; do
curl -s --interface ${BALANCER} --max-time 2 ${url}/ || :; echo; sleep 0.05; done | sort | uniq -c`,
        );
        const refused = await switchRelease("bad");
        await database.output("touch /run/enough");
        assert.match(
          refused.stderr,
          /fails its health check: 500 (.*\n)*.*rolled back to releases\/two, which is serving again/,
        );
        const answers = (await requestLoop).split("\n").map((line) => line.trim().replace(/^\d+ ?/, ""));
        assert.deepEqual(answers.sort(), ["", "two"]);
      });

    // This test is slow for Java, because only starting Tomcat reveals the error.
    if (runtime === "java" ? !isCi : isCi) {
      test("reports why a release does not load, and keeps serving the previous one", async () => {
        await installRelease("broken", broken);
        const refused = await switchRelease("broken");
        assert.equal(refused.code, 1, refused.text);
        assert.match(
          refused.stderr,
          /(the release does not load:\n|fails its health check: 404 ).*(no_such|parse error).*rolled back to releases\/two, which is serving again/is,
        );
        assert.equal(await request("/"), "two 200");
        assert.match(assertDone(await push()).stdout, /nothing to change/);
      });
    }

    if (fullSuite)
      test("handles the configured number of concurrent requests", async () => {
        const { fixedCapacitySetting } = RUNTIMES[runtime]!;
        const [processes, threads] =
          fixedCapacitySetting === "threads" ? [30, 1] : fixedCapacitySetting === "processes" ? [1, 30] : [5, 6];
        assertDone(await push({ processes, threads }));
        await installRelease("wide", responding({ word: "wide", slow: 60 }));
        assertDone(await switchRelease("wide"));
        await database.output(
          `for each in $(seq 29); do curl -s --interface ${BALANCER} ${url}/slow >/dev/null 2>&1 & done`,
        );
        await until(
          "all workers but one to be busy",
          () => app.output(`ss -Htn state established 'sport = :${node.port}' | wc -l`),
          (output) => output === "29",
        );
        assert.equal(await request("/"), "wide 200");
      });
  });
}
