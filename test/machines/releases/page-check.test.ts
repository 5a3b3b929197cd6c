import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import { checkPages } from "../../../commands/verify/checks/endpoints.ts";
import { parseMachineFacts } from "../../../commands/verify/gather/facts.ts";
import { buildInspectionScript } from "../../../commands/verify/gather/machine.ts";
import { AppUnderTest, DEFAULT_HEALTH_CHECK } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";
import { startLocalDatabase } from "./localDatabase.ts";

const SWITCH = "/opt/ha-cluster/switch-release.sh";
const KEYS = { build: "touch built", environment: { GREETING: "hello" }, migrate: "true" };
const SYNTAX_ERROR = "<?php echo (;";

/** A site that answers /healthz without PHP, and whose home page redirects to the page with the given source. */
const siteWith = (login: string) => ({
  ".htaccess": "RewriteEngine On\nRewriteRule ^healthz - [F]",
  "index.php": '<?php header("Location: login.php");',
  "login.php": login,
});

let site: Site;
let app: AppUnderTest;

async function verifyPages(): Promise<string[]> {
  const machine = { id: "app-dc1-1", name: "app1", role: "app-server", files: [] } as unknown as DeployedMachine;
  const { stdout } = await app.machine.run("sh", buildInspectionScript(machine));
  const facts = parseMachineFacts("app1", stdout, { before: 0, after: 0 });
  return checkPages({ machine, facts }).map(({ severity, found }) => `${severity} ${found}`);
}

before(async () => {
  site = Site.open();
  app = await AppUnderTest.boot(site, "php");
  app.stack = DEFAULT_HEALTH_CHECK;
  await app.machine.output("sed -i 's/^BAD_RESPONSE_SECONDS=20/BAD_RESPONSE_SECONDS=1/' /opt/ha-cluster/leaving.sh");
  await startLocalDatabase(app.machine);
});
after(() => site.close());

test("a first migration that fails with error 1290 gets a hint, is logged, and leaves `exec` usable", async () => {
  const migrate = "mariadb -h $DATABASE_HOST -u app app -e 'CREATE TABLE search (a INT) ENGINE=MyISAM'";
  const { stderr } = await app.deploy({ ...KEYS, migrate }, siteWith("login"));
  assert.match(stderr, /ERROR 1290.*Change that statement to ENGINE=InnoDB/s);
  assert.match(await app.machine.output("journalctl -u app -u 'app-*.service'"), /ERROR 1290/);
  const exec = "/opt/ha-cluster/exec-over-ssh.sh $$ sh -c 'echo $(id -un) $GREETING $DATABASE_NAME b*'";
  assert.equal(await app.machine.output(exec), "www-data hello app built");
});

test("a first release with a failing page gets a warning, and `verify` reports the page until it works", async () => {
  assert.match(assertDone(await app.deploy(KEYS, siteWith(SYNTAX_ERROR))).stdout, /^warning: .* fails \(500\)/m);
  assert.deepEqual(await verifyPages(), ["drift 500"]);
  assertDone(await app.deploy(KEYS, siteWith("login")));
  assert.deepEqual(await verifyPages(), []);
});

test("a release that breaks a page is rolled back", async () => {
  const { stderr } = await app.deploy(KEYS, siteWith(`${SYNTAX_ERROR} // again`));
  assert.match(stderr, /breaks a page:\n.*: 200 before, now 500.*restored and applied/s);
  assert.equal(await app.request("/login.php"), "login");
});

test("the steps of a deployment without Pulumi check the pages too, even after an interruption", async () => {
  await app.machine.output(`cd /srv/app/releases; mkdir bad good; touch good/index.php; cp ../current/.htaccess good
    echo '<?php http_response_code(404);' >bad/index.php`);
  await app.machine.output(`${SWITCH} --stage bad && ${SWITCH} --stage good && test -e /srv/app/releases/good/built`);
  assert.match(await app.machine.output(`${SWITCH} --migrate good`), /ran the migration/);
  await app.machine.output(`systemd-run -q --unit switch ${SWITCH} --deploy bad
    timeout 30 sh -c 'until [ -e /run/ha-cluster/leaving ]; do sleep 0.1; done'; systemctl kill -s KILL switch || :`);
  assert.match((await app.machine.run(`${SWITCH} --deploy bad`)).stderr, /now 404.*rolled back to releases\/shop/s);
  assert.match(
    await app.machine.output(`${SWITCH} --deploy good; ${SWITCH} --deploy good`),
    /switched.*\nalready runs/,
  );
});

test("the page check never blocks a return to an earlier release", async () => {
  assert.match(assertDone(await app.deploy(KEYS, siteWith(SYNTAX_ERROR))).stdout, /^warning: /m);
});
