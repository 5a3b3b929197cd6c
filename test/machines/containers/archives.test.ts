import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { buildImageArchive } from "../../support/container-images/buildImages.ts";
import type { RawStack } from "../../support/specs.ts";
import { addBalancerAddresses } from "../harness/apps.ts";
import { AppUnderTest, DEFAULT_HEALTH_CHECK } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { findImage } from "../harness/image.ts";
import { installFakeNfs } from "../harness/installFakeNfs.ts";
import { run, type ShellResult } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";
import { startLocalDatabase } from "../releases/localDatabase.ts";

const BUSYBOX = join(findImage("debian-13"), "bin/busybox");
const BASE = `FROM scratch
COPY busybox /bin/busybox
RUN ["/bin/busybox", "--install", "-s", "/bin"]`;

/** An image with a user, an entry point, a fixed port, and symlinks to paths that the server has too. */
const describeShop = (page: string, more = ""): string => `${BASE}
RUN mkdir -p /opt/shop/public /opt/shop/log /etc && ln -s /opt/shop /app && echo image >/etc/debian_version && \\
    echo shop:x:1000:1000::/home/shop:/bin/sh >/etc/passwd && ln -s /etc/debian_version /app/public/link.txt && \\
    printf '#!/bin/sh\\necho "$GREETING" >started && echo opened >/dev/stdout && exec "$@"\\n' >/app/enter && chmod +x /app/enter
RUN echo ${page} >/app/index.html && echo asset >/app/public/${page}.css
USER shop
WORKDIR /app
ENV GREETING="hello world" COLOR=image PATH=/app:/bin
EXPOSE 81 443
ENTRYPOINT ["enter"]
CMD ["httpd", "-f", "-p", "81"]
${more}`;

const SHOP_KEYS = {
  environment: { COLOR: "stack" },
  secrets: { TOKEN: "a secret value" },
  migrate: "echo $TOKEN >migrated",
  workers: { queue: "id -un >worked; exec sleep 9999" },
  static: { "/assets": "app/public" },
  writable: ["app/log"],
  keepReleases: 2,
};

let site: Site;
let app: AppUnderTest;

before(async () => {
  site = Site.open();
  app = await AppUnderTest.boot(site, "container");
  await startLocalDatabase(app.machine);
  app.stack = DEFAULT_HEALTH_CHECK;
});
after(() => site.close());

async function deploy(dockerfile: string, keys: RawStack = {}, options = {}): Promise<ShellResult> {
  return app.deploy({ ...keys, release: await buildImageArchive(dockerfile, BUSYBOX, options) }, {});
}

/** The application's folder in /proc. The service's main process only supervises it. */
const locateProcess = async (): Promise<string> =>
  `/proc/${await app.machine.output(`pgrep -n -P ${await app.readMainPid()}`)}`;

const execInImage = (script: string): Promise<string> =>
  app.machine.output(`/opt/ha-cluster/exec-over-ssh.sh $$ sh -c '${script}' </dev/null`);

test("an image runs with its own entry point, user, environment, folder and port", async () => {
  assertDone(await deploy(describeShop("v1"), SHOP_KEYS));
  assert.equal(await app.request(), "v1");
  assert.equal(await app.request("/started"), "hello world");
  assert.equal(await app.request("/migrated"), "a secret value");
  assert.equal(await app.request("/worked"), "shop");
  assert.equal(
    await execInImage("echo $(id -u) $HOME $COLOR $PATH $(pwd)"),
    "1000 /home/shop stack /app:/bin /opt/shop",
  );
  assert.match(await app.machine.output("journalctl -u app -o cat"), /^opened$/m);
  await execInImage("echo line >log/shop.log");
  assert.equal(await app.machine.output("cat /srv/app/current/app/log/shop.log"), "line");
});

test("the image has no privileges, and cannot reach the server's files", async () => {
  const status = await app.machine.output(`cat ${await locateProcess()}/status`);
  assert.match(status, /^Uid:\t33\t33\t33\t33$[^]*^CapEff:\t0+$[^]*^CapBnd:\t0+$/m);
  const attempts = [
    "ls /proc/*/root/srv/app /proc/*/fd/*/srv/app 2>&1 | grep releases",
    "ls /srv/app",
    "ls /.ha-cluster/etc/ha-cluster/secrets",
    "unshare -U true",
  ];
  for (const attempt of attempts)
    assert.equal(await execInImage(`${attempt} >/dev/null 2>&1 || echo no`), "no", attempt);
  assert.match(await app.request("/assets/v1.css", "-I"), /^server: nginx/im);
  // nginx passes the request on, and the application has no such path.
  assert.match(await app.request("/assets/link.txt", "-i"), /^HTTP\S+ 404/);
  assert.equal(await app.request("/public/link.txt"), "image");
});

test("other machines cannot reach the image on a low port", async () => {
  const namespace = site.addNamespace("peer", ["internal"]);
  const address = await app.machine.output("sed -n s/^LISTEN_ADDRESS=//p /etc/ha-cluster/app.env");
  const request = async (): Promise<string> =>
    (await run(["ip", "netns", "exec", namespace, "curl", "-sm", "3", `http://${address}:81/`])).stdout;
  await run(["ip", "-n", namespace, "address", "add", "198.51.100.240/26", "dev", "eth0"]);
  await app.machine.output("nft insert rule inet ha_cluster input tcp dport 81 accept");
  assert.equal(await request(), "");
  await app.machine.output("systemctl stop app-ports");
  assert.equal(await request(), "v1\n");
  assert.equal(await app.machine.output("cat /proc/sys/net/ipv4/ip_unprivileged_port_start"), "1024");
});

test("a rotated password and CA are visible without a restart", async () => {
  const read = `cat ${await locateProcess()}/root/.ha-cluster/etc/app-database-ca.pem`;
  for (const text of ["first", "second"]) {
    await app.machine.output(`cd /etc && echo ${text} | tee app-database-ca.pem.new >app-database-password &&
      mv app-database-ca.pem.new app-database-ca.pem`);
    assert.equal(await app.machine.output(read), text);
    assert.equal(await execInImage("cat /etc/app-database-ca.pem /etc/app-database-password"), `${text}\n${text}`);
  }
});

test("the next archive is uploaded without the layers that the server has, and old assets stay", async () => {
  const size = app.uploadedKib;
  assertDone(await deploy(describeShop("v2"), SHOP_KEYS));
  assert.ok(app.uploadedKib < size / 10, `${app.uploadedKib} of ${size} KiB`);
  assert.equal(await app.request(), "v2");
  assert.equal(await app.request("/assets/v1.css"), "asset");
});

const REFUSED: Record<string, [dockerfile: string, message: RegExp]> = {
  "is for another architecture": [
    'FROM --platform=linux/s390x scratch\nCOPY busybox /busybox\nCMD ["/busybox"]',
    /is for linux\/s390x, but this server is linux\/\w+\. Build it with --platform/,
  ],
  "has no command": [BASE, /neither ENTRYPOINT nor CMD/],
  "lacks its command": [`${BASE}\nCMD ["puma"]`, /puma is missing from the image/],
  "lacks its user": [`${BASE}\nUSER rails\nCMD ["sh"]`, /user rails is not in its \/etc\/passwd/],
  "has an unknown stop signal": [`${BASE}\nSTOPSIGNAL 99\nCMD ["sh"]`, /STOPSIGNAL/],
  "wants the agent's port": [`${BASE}\nEXPOSE 920\nCMD ["sh"]`, /port 920, which the server reserves/],
};
for (const [name, [dockerfile, message]] of Object.entries(REFUSED))
  test(`an image that ${name} is refused before the switch`, async () => {
    const pid = await app.readMainPid();
    const { code, text } = await deploy(dockerfile, SHOP_KEYS);
    assert.equal(code, 1);
    assert.match(text, message);
    assert.equal(await app.readMainPid(), pid);
  });

test("a folder that is relative to the working directory is refused", async () => {
  const { text } = await deploy(describeShop("v2"), { ...SHOP_KEYS, writable: ["log"] });
  assert.match(text, /Write opt\/shop\/log in the stack file/);
});

test("with several servers, a new image is refused until its volume is shared or disposable", async () => {
  const dockerfile = describeShop("v3", "VOLUME /app/data /tmp");
  const pid = await app.readMainPid();
  assert.match((await deploy(dockerfile, SHOP_KEYS)).text, /keeps its data in opt\/shop\/data, so each server/);
  assert.equal(await app.readMainPid(), pid);
  assertDone(await deploy(dockerfile, { ...SHOP_KEYS, disposable: ["app/data"] }));
});

test("on a single server, a volume's files survive, and other written files are kept when they are pruned", async (t) => {
  app.hasPeers = false;
  t.after(() => (app.hasPeers = true));
  const deployVersion = async (page: string, migrate = "true") =>
    assertDone(await deploy(describeShop(page, "VOLUME /app/data"), { ...SHOP_KEYS, migrate }));
  await deployVersion("v4");
  await execInImage("mkdir -p data/a data/cache && echo upload | tee data/a/file data/cache/page stray log/file");
  await deployVersion("v5", "echo migrated >>data/a/file");
  assert.equal(await execInImage("cat data/*/* log/file; test ! -e stray"), "upload\nmigrated\nupload");
  await deployVersion("v6");
  assert.equal(await app.request("/data/a/file"), "upload\nmigrated");
  assert.equal(await app.machine.output("grep -rl ^upload$ /srv/app/kept | cut -d / -f 6-"), "opt/shop/stray");
});

test("a folder that becomes shared keeps its files, sees a late mount, and can be unshared", async () => {
  await installFakeNfs(app.machine);
  const keys = { static: { "/uploads": "app/uploads" }, keepReleases: 2 };
  const dockerfile = describeShop("v2", "USER 0\nRUN mkdir uploads && echo seed >uploads/seed.txt");
  assertDone(await deploy(dockerfile));
  await execInImage("echo early >uploads/early.txt");
  app.stack = { ...DEFAULT_HEALTH_CHECK, storage: { size: 1, datacenters: ["dc2", "dc3"] } };
  assertDone(await deploy(dockerfile, { ...keys, shared: ["app/uploads"] }));
  await execInImage("echo late >uploads/late.txt");
  assert.equal(
    await app.machine.output("cd /export/app/uploads && cat seed.txt early.txt late.txt"),
    "seed\nearly\nlate",
  );
  assert.match(await app.request("/uploads/late.txt", "-i"), /^server: nginx[^]*late$/im);

  const readInApp = async (): Promise<string> =>
    (await app.machine.run(`cat ${await locateProcess()}/root/opt/shop/uploads/late.txt`)).stdout;
  await app.machine.output("systemctl stop srv-app_shared.timer srv-app_shared.mount && systemctl restart app");
  await until(
    "the application",
    () => app.request().catch(String),
    (page) => page === "v2",
  );
  assert.equal(await readInApp(), "");
  assert.equal(await execInImage("touch uploads/lost.txt 2>/dev/null || echo refused"), "refused");
  await app.machine.output("systemctl start srv-app_shared.mount");
  await until("the mount", readInApp, (text) => text === "late\n");
  await app.machine.output("cd /export/app && mv uploads old && cp -a old uploads && echo restored >uploads/late.txt");
  await until("the replaced folder", readInApp, (text) => text === "restored\n");
  await app.machine.output("cd /export/app && rm -r uploads && ln -s ../../.. uploads");
  assert.equal(await execInImage("ls uploads"), "");

  app.stack = DEFAULT_HEALTH_CHECK;
  assertDone(await deploy(dockerfile));
  assert.equal(await execInImage("echo uploads/*"), "uploads/early.txt uploads/seed.txt");
});

test("a shared folder inside a writable one is a mount too, and nginx serves it", async () => {
  const dockerfile = describeShop(
    "v2",
    "USER 0\nRUN mkdir public/media && echo seed >public/media/seed.txt\nUSER shop",
  );
  const keys = { static: { "/assets": "app/public" }, writable: ["app/public"], keepReleases: 2 };
  app.stack = { ...DEFAULT_HEALTH_CHECK, storage: { size: 1, datacenters: ["dc2", "dc3"] } };
  assertDone(await deploy(dockerfile, { ...keys, shared: ["app/public/media"] }));
  await execInImage("rm public/media; mkdir -p public/media && echo new >public/media/new.txt");
  assert.equal(await app.machine.output("cat /export/app/public/media/new.txt"), "new");
  assert.match(await app.request("/assets/media/new.txt", "-i"), /^server: nginx[^]*new$/im);
  const pid = await app.readMainPid();
  assertDone(await deploy(dockerfile, { ...keys, shared: ["app/public/media"] }));
  assert.equal(await app.readMainPid(), pid);

  app.stack = DEFAULT_HEALTH_CHECK;
  assertDone(await deploy(dockerfile, keys));
  assert.equal(await execInImage("ls -A public/media"), "seed.txt");
});

test("a scheduled job runs inside the image", async () => {
  // A server that reaches no load balancer leaves the job to its peers.
  addBalancerAddresses(site);
  assertDone(
    await deploy(describeShop("v2"), { jobs: { tick: { schedule: "* * * * *", command: "id -un >ticked" } } }),
  );
  await until(
    "the job",
    () => app.request("/ticked"),
    (page) => page === "shop",
    { seconds: 150 },
  );
});

test("an image without a shell runs as an OCI archive, and unused images and layers are pruned", async () => {
  const dockerfile = `FROM scratch\nCOPY busybox /site/httpd\nEXPOSE 8080\nCMD ["/site/httpd", "-f", "-p", "8080", "-h", "/site"]`;
  const keys = { migrate: "echo plain >/site/index.html", keepReleases: 2 };
  assertDone(await deploy(dockerfile, keys, { format: "oci-archive" }));
  assert.equal(await app.request(), "plain");
  const releases = await app.machine.output("ls /srv/app/releases | grep -v sample");
  for (const image of (await app.machine.output("ls /srv/app/images")).split("\n")) assert.ok(releases.includes(image));
  assert.equal(await app.machine.output("find /srv/app/layers -type f -links 1"), "");
  assert.equal(await app.machine.output("grep -lrs ^v1$ /srv/app/images/*/root/opt/shop/index.html || :"), "");
});

test("nginx starts from an entry point that changes owners and drops privileges", async () => {
  const dockerfile = `FROM localhost/web-servers
    RUN ln -sf /dev/stdout /var/log/nginx/access.log && echo nginx >/var/www/html/index.html
    EXPOSE 80
    CMD chown -R www-data /var/lib/nginx && sed -i s/auto/1/ /etc/nginx/nginx.conf && gosu www-data true && exec nginx -g 'daemon off;'`;
  assertDone(await deploy(dockerfile, {}, { base: "web-servers" }));
  assert.equal(await app.request("/?logged"), "nginx");
  await until(
    "the access log",
    () => app.machine.output("journalctl -u app -o cat"),
    (log) => log.includes("GET /?logged"),
  );
});

test("with USER root, supervisord starts Apache, and the server still sees no root", async () => {
  const dockerfile = `FROM localhost/web-servers
    RUN printf '[supervisord]\\nuser=root\\n[program:apache]\\ncommand=apache2ctl -D FOREGROUND\\n' >/etc/supervisor/conf.d/shop.conf && \\
        echo supervised >/var/www/html/index.html
    USER root
    EXPOSE 80
    CMD ["supervisord", "-n", "-c", "/etc/supervisor/supervisord.conf"]`;
  assertDone(await deploy(dockerfile, {}, { base: "web-servers" }));
  assert.equal(await app.request(), "supervised");
  assert.equal(await app.machine.output("ps -o user= -C apache2,supervisord | sort -u"), "www-data");
  assert.match(await app.machine.output(`cat ${await locateProcess()}/status`), /^CapEff:\t0+$/m);
});
