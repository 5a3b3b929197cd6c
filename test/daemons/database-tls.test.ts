import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { INITIAL_SECRET_VERSIONS } from "../../core/config/spec.ts";
import { DerivedSecrets } from "../../core/secrets/derive.ts";
import { databaseUrlTemplates } from "../../core/tiers/app/connectionUrls.ts";
import { findImage } from "../machines/harness/image.ts";
import { run } from "../machines/harness/shell.ts";
import type { Daemon } from "./harness/daemon.ts";
import { OverlayRoot } from "./harness/overlayRoot.ts";

const VIP = "198.51.100.200";
const ACCOUNT = { engine: "galera", database: "information_schema", user: "app", password: "secret" };
const secrets = new DerivedSecrets("of the tests", INITIAL_SECRET_VERSIONS);

const READ_CIPHER = "SHOW STATUS LIKE 'Ssl_cipher'";

/** Programs that connect to `DATABASE_URL` with the runtime's usual library, and print the session's cipher. */
const CLIENTS = {
  rails: [
    ...["ruby", "-ractive_record", "-e"],
    `ActiveRecord::Base.establish_connection
p ActiveRecord::Base.connection.select_rows("${READ_CIPHER}")`,
  ],
  python: [
    ...["python3", "-c"],
    `import os, pymysql, urllib.parse
url = urllib.parse.urlsplit(os.environ["DATABASE_URL"])
options = dict(urllib.parse.parse_qsl(url.query))
cursor = pymysql.connect(host=url.hostname, user=url.username, password=url.password, **options).cursor()
cursor.execute("${READ_CIPHER}")
print(cursor.fetchall())`,
  ],
};

for (const release of ["debian-12", "debian-13"])
  describe(`${release}: DATABASE_URL with database TLS`, () => {
    let tree: OverlayRoot;
    let daemon: Daemon;

    before(async () => {
      tree = new OverlayRoot(findImage(release));
      tree.write("/trusted.pem", secrets.databaseCaCertificate(1));
      tree.write("/other.pem", secrets.databaseCaCertificate(2));
      tree.write("/node.pem", secrets.databaseCertificates(VIP).replace(secrets.databaseCaCertificate(1), ""));
      tree.write("/data/.keep", "");
      daemon = tree.start(
        `/usr/sbin/mariadbd --no-defaults --user=root --datadir=/data --socket=/data/socket --skip-grant-tables \
          --skip-innodb --default-storage-engine=Aria --ssl-cert=/node.pem --ssl-key=/node.pem`,
        `ip addr add ${VIP} dev lo`,
      );
      await until(
        "MariaDB to start",
        () => Promise.resolve(daemon.output),
        (text) => text.includes("ready for connections"),
        { seconds: 60 },
      );
    });
    after(async () => {
      await daemon.stop();
      tree.remove();
    });

    for (const [runtime, client] of Object.entries(CLIENTS))
      test(`${runtime} connects with the cluster's CA, and with no other`, async () => {
        const connect = async (caFile: string): Promise<string> => {
          const template = databaseUrlTemplates(runtime, { ...ACCOUNT, caFile })["DATABASE_URL"]!;
          const url = template.replace("{vip}", VIP).replace("{port}", "3306");
          const enter = ["nsenter", `--net=/proc/${daemon.pid}/ns/net`, "chroot", tree.hostPath("/")];
          return (await run([...enter, "env", "-i", "PATH=/usr/bin", `DATABASE_URL=${url}`, ...client])).text;
        };
        assert.match(await connect("/trusted.pem"), /Ssl_cipher\W+TLS_/);
        assert.match(await connect("/other.pem"), /TLS\/SSL error|SSL connection error|certificate verify failed/);
      });
  });
