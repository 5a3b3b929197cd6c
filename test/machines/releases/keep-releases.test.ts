import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { bootApp, APP_GROUP, allowSampleApp, pushApp } from "../harness/apps.ts";
import { assertDone } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { requestApp, wsgiAppReturning } from "../harness/releases.ts";
import { Site } from "../harness/site.ts";

const [NODE] = APP_GROUP;

let site: Site;
let app: Machine;

async function installRelease(name: string, text = wsgiAppReturning(name)): Promise<void> {
  const script = `cd && cat >wsgi.py && tar -czf release wsgi.py &&
/opt/ha-cluster/bring-release.sh ${name} tar $(sha256sum <release | cut -c1-64) 8 release`;
  assertDone(await app.run(script, text));
}

before(async () => {
  site = Site.open();
  app = await bootApp(site, "app1", NODE);
  await allowSampleApp(app);
  assertDone(await pushApp(app, NODE));
});
after(() => site.close());

test("pruning keeps `keepReleases` releases and the running one, without a restart", async () => {
  const kept = async (told: { keepReleases?: number }): Promise<string> => {
    assertDone(await pushApp(app, { ...NODE, ...told, release: "releases/a" }));
    return app.output("cd /srv/app/releases && echo *");
  };
  const main = (): Promise<string> => app.output("systemctl show -p MainPID --value app");
  for (const name of "abcdefghi") await installRelease(name);
  assert.equal(await kept({ keepReleases: 7 }), "a c d e f g h i sample");
  const before = await main();
  assert.equal(await kept({}), "a e f g h i sample");
  assert.equal(await kept({ keepReleases: 2 }), "a h i sample");
  assert.deepEqual([await requestApp(app, NODE), await main()], ["a", before]);
});

test("the journal drops its oldest lines when an application logs three times the size limit", async () => {
  // The lab image limits the journal to 32 MiB. Long lines keep the test below journald's limit of 10,000 lines in 30 s.
  const loud = `import os
def application(environ, start):
    if environ["PATH_INFO"] != "/healthz":
        for _ in range(500):
            print(os.urandom(20000).hex())
        print("said", environ["PATH_INFO"], flush=True)
    start("200 OK", [])
    return [b"loud"]
`;
  await installRelease("loud", loud);
  assertDone(await pushApp(app, { ...NODE, release: "releases/loud" }));
  const said = (): Promise<string> => app.output("journalctl -u app -o cat | grep ^said || :");
  for (const round of "0123456789") {
    assert.equal(await requestApp(app, NODE, `/${round}`), "loud");
    await until("the request's log line to appear in the journal", said, (lines) => lines.endsWith(`said /${round}`));
  }
  assert.doesNotMatch(await said(), /said \/0/);
  assert.ok(parseInt(await app.output("du -sm /var/log")) < 64);
});
