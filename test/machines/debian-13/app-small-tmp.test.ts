import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { AppUnderTest } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let app: AppUnderTest;

before(async () => {
  site = Site.open({ image: "debian-13" });
  app = await AppUnderTest.boot(site, "php");
  await app.machine.output("mount -o remount,size=1M /tmp && head -c 8M /dev/urandom >/root/upload");
  site.image = "debian-12";
  const database = await site.boot("db1", ["internal"]);
  await database.output(`set -e; ip address add 198.51.100.200/26 dev eth0
    printf '%s\\n' [mysqld] bind-address=198.51.100.200 skip-name-resolve >/etc/mysql/mariadb.conf.d/99-test.cnf
    systemctl start mariadb; mariadb -e "CREATE USER app IDENTIFIED BY 'secret'"`);
});
after(() => site.close());

test("a build, a migration and an upload can be larger than /tmp", async () => {
  const fill = 'head -c 8M /dev/zero >"$(mktemp)" && head -c 8M /dev/zero >"$HOME/cache"';
  const keys = { build: fill, migrate: fill, phpSettings: { upload_max_filesize: "16M" } };
  const files = { "index.php": '<?php echo $_FILES["file"]["size"] ?? "none";', healthz: "ok" };
  assertDone(await app.deploy(keys, files));
  for (const options of ["", "-H Transfer-Encoding:chunked"])
    assert.equal(await app.request("/", `-F file=@/root/upload ${options}`), `${8 * 2 ** 20}`);
});

test("the mariadb command reaches a Debian 12 database without TLS", async () => {
  const query = "MYSQL_PWD=secret runuser -u www-data -- mariadb -h 198.51.100.200 -u app -Ne 'SELECT VERSION()'";
  assert.match(await app.machine.output(query), /^10\.11/);
});
