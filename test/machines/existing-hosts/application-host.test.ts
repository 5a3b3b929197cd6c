import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { snapshotHosts } from "../harness/footprint.ts";
import { until } from "../../../clients/process/poll.ts";
import { bareImage, HOST_RELEASE } from "../harness/image.ts";
import { createPlan, type PlannedAppServer } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderAppHostAdoptionSettings } from "../../../core/tiers/app/render/adoption.ts";
import { renderAppServerFiles, renderAppServerSecretFiles } from "../../../core/tiers/app/render/server.ts";
import { appHost, stackOnExistingHosts, specOf } from "../../support/specs.ts";
import { allowSampleApp } from "../harness/apps.ts";
import { assertDone } from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { runSyncOrThrow, type ShellResult, run } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";

const SECRET = "a secret of the application";
/** The address of a machine outside the group. */
const NON_PEER_ADDRESS = "198.51.100.240";

const OTHER_RUNTIMES = { blog: "php", api: "java" };

const planned = createPlan(
  specOf(
    stackOnExistingHosts(HOST_RELEASE, {
      appServers: {
        app: {
          hosts: { web1: { ...appHost(221), release: HOST_RELEASE }, web2: { ...appHost(222), release: HOST_RELEASE } },
          environment: { DATABASE_HOST: "db.example.com" },
          secrets: { DATABASE_PASSWORD: SECRET },
        },
        ...Object.fromEntries(
          Object.entries({ shop: "php", ...OTHER_RUNTIMES }).map(([group, runtime], at) => [
            group,
            { hosts: { [`${group}1`]: { ...appHost(223 + at), release: HOST_RELEASE } }, runtime },
          ]),
        ),
      },
    }),
  ),
);
const [SECOND, FIRST, SHOP] = ["app-web1", "app-web2", "shop-shop1"].map((id) =>
  planned.appServers.find((node) => node.id === id)!,
) as [PlannedAppServer, PlannedAppServer, PlannedAppServer];

const INSTALL_EXISTING_SITE = `set -e
apt-get update
DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends apache2 php-fpm
a2enmod proxy_fcgi
a2enconf 'php*-fpm'
echo '<?php echo "their", "s";' >/var/www/html/index.php
echo 'FallbackResource /index.php' >/etc/apache2/conf-enabled/theirs.conf
systemctl restart apache2`;

let site: Site;
let nonPeerNamespace: string;
const hosts = new Map<PlannedAppServer, Machine>();
let assertHostsRestored: () => Promise<void>;

const files = (node: PlannedAppServer) => renderAppServerFiles(planned, node, readNodeFiles().samples);

const adopt = (node: PlannedAppServer, facts = renderAppHostAdoptionSettings(node, files(node))) =>
  hosts.get(node)!.run("/opt/ha-cluster/adopt.sh", facts);

/** Adopts the host and pushes both bundles, like components/push.ts. */
async function push(node: PlannedAppServer): Promise<string> {
  const machine = hosts.get(node)!;
  const adopted = await adopt(node);
  assert.equal(adopted.code, 0, adopted.text);
  const secrets = renderAppServerSecretFiles(undefined, node.hasSecrets ? { DATABASE_PASSWORD: SECRET } : {});
  assertDone(await machine.push("app-server", "secrets", bundleFiles(secrets)));
  const result = await machine.push("app-server", "files", bundleFiles(files(node)));
  assertDone(result);
  return result.text;
}

function requestHealth(from: string, { internal, runtime }: PlannedAppServer, port: number): Promise<ShellResult> {
  const curl = ["curl", "-sSi", "--connect-timeout", "3", "--max-time", runtime === "java" ? "30" : "3"];
  return run(["ip", "netns", "exec", from, ...curl, `http://${internal}:${port}/healthz`]);
}

before(async () => {
  site = Site.open();
  site.image = await bareImage();
  const booted = await Promise.all(
    planned.appServers.map(async (node) => {
      const machine = await site.boot(node.hostname, ["internal"]);
      machine.installScripts(node.runtime);
      await machine.output(`ip addr add ${node.internal}/26 dev eth0`);
      return [node, machine] as const;
    }),
  );
  for (const [node, machine] of booted) hosts.set(node, machine);
  await hosts.get(SHOP)!.output(INSTALL_EXISTING_SITE);
  nonPeerNamespace = site.addNamespace("other", ["internal"]);
  runSyncOrThrow("ip", "-n", nonPeerNamespace, "addr", "add", `${NON_PEER_ADDRESS}/26`, "dev", "eth0");
  assertHostsRestored = await snapshotHosts([...hosts.values()]);
});
after(() => site.close());

test("an unsuitable host is refused, and the error explains the fix", async () => {
  const machine = hosts.get(FIRST)!;
  const refused = async (why: RegExp, facts?: string): Promise<void> => {
    const { code, stderr } = await adopt(FIRST, facts);
    assert.notEqual(code, 0);
    assert.match(stderr, why);
  };
  const facts = renderAppHostAdoptionSettings(FIRST, files(FIRST));
  await refused(new RegExp(`Set \`release: ${HOST_RELEASE}\``), facts.replace(HOST_RELEASE, "debian-11"));
  await refused(/does not have the address 198\.51\.100\.99/, facts.replace(/^ADDRESS=.*/m, "ADDRESS=198.51.100.99"));
  await machine.output("mkdir /srv/app");
  await refused(/this host already has \/srv\/app/);
  await machine.output("rmdir /srv/app; systemd-run -q --unit=theirs python3 -m http.server 8080");
  await machine.output("for _ in $(seq 100); do ss -Hltn 'sport = :8080' | grep -q . && exit; sleep 0.1; done; exit 1");
  await refused(/another process listens[^]*:8080[^]*choose another `port`/);
  await machine.output("systemctl stop theirs; rm -rf /var/lib/ha-cluster");
});

test("a push installs the packages and starts the application, and peers share the release", async () => {
  const first = hosts.get(FIRST)!;
  assert.match(await bootstrapGroup(FIRST), /installed .*gunicorn/);
  assert.match(await push(SECOND), /release: using the sample application, which 198\.51\.100\.222/);
  for (const node of [FIRST, SECOND])
    assert.match((await requestHealth(nonPeerNamespace, node, 8080)).stdout, /^HTTP\/1\.1 200/);
  assert.match(
    await first.output("tr '\\0' '\\n' </proc/$(systemctl show -p MainPID --value app)/environ"),
    /^DATABASE_HOST=db\.example\.com$/m,
  );
  assert.doesNotMatch((await requestHealth(nonPeerNamespace, FIRST, 9201)).stdout, /200 OK/);
  for (const node of [FIRST, SECOND]) assert.match(await push(node), /files: nothing to change/);
});

async function bootstrapGroup(node: PlannedAppServer): Promise<string> {
  assert.equal((await adopt(node)).code, 0);
  await allowSampleApp(hosts.get(node)!);
  const said = await push(node);
  assert.match((await requestHealth(nonPeerNamespace, node, 8080)).text, /^HTTP\/1\.1 200/);
  return said;
}

test("an existing Tomcat cache folder is refused, and an existing tomcat user survives releasing the host", async () => {
  const node = planned.appServers.find(({ runtime }) => runtime === "java")!;
  const machine = hosts.get(node)!;
  const leave = "set -e; cp -a /opt/ha-cluster /tmp; /opt/ha-cluster/leave.sh; mv /tmp/ha-cluster /opt";
  await machine.output("mkdir /var/cache/app; useradd --system tomcat");
  assert.match((await adopt(node)).stderr, /this host already has \/var\/cache\/app/);
  await machine.output(`${leave}; rmdir /var/cache/app`);
  await bootstrapGroup(node);
  await machine.output(`${leave}; userdel tomcat; rm -r /srv/app`);
});

for (const node of planned.appServers.filter(({ group }) => group in OTHER_RUNTIMES)) {
  test(`${node.runtime} is installed and serves, also after a boot`, async () => {
    const machine = hosts.get(node)!;
    assert.match(await bootstrapGroup(node), /installed /);
    machine.powerOff();
    await machine.powerOn();
    await machine.output(`ip link set eth0 up; ip addr add ${node.internal}/26 dev eth0`);
    await until(
      "the application to respond",
      () => requestHealth(nonPeerNamespace, node, 8080),
      ({ stdout }) => stdout.includes(`"${node.hostname}"`),
      { seconds: 90 },
    );
    const logged = (): Promise<string> => machine.output("journalctl -q -b _UID=$(id -u www-data)");
    await until("the application's output to appear in the journal", logged, Boolean);
    assert.equal(await machine.output("systemctl list-units --no-legend 'tomcat*' 'php*-fpm*' 'apache*'"), "");
  });
}

/** Asserts that the host's existing site responds, and returns its services' PIDs and unit file states. */
async function inspectExistingSite(): Promise<string> {
  assert.match((await requestHealth(nonPeerNamespace, SHOP, 80)).stdout, /theirs$/);
  return hosts.get(SHOP)!.output("systemctl show -p MainPID -p UnitFileState apache2 'php*-fpm.service'");
}

test("deploying next to an existing site that uses the same packages does not restart that site", async () => {
  const before = await inspectExistingSite();
  await bootstrapGroup(SHOP);
  assert.equal(await inspectExistingSite(), before);
});

test("a released host keeps the application's files, also when it is adopted again", async () => {
  const machine = hosts.get(SECOND)!;
  await machine.output(`set -e; echo photo >/srv/app/current/upload.txt
    cp -a /opt/ha-cluster /tmp; /opt/ha-cluster/leave.sh; mv /tmp/ha-cluster /opt`);
  assert.equal(await machine.output("cat /srv/app/current/upload.txt"), "photo");
  assert.match((await adopt(SECOND)).text, /moved the files .* to \/srv\/app\.\d/);
  assert.equal(await machine.output("test ! -e /srv/app && cat /srv/app.*/current/upload.txt"), "photo");
});

test("releasing a host restores its original files and packages, apart from the application's", async (t) => {
  const before = await inspectExistingSite();
  for (const machine of hosts.values()) {
    const left = await machine.run("/opt/ha-cluster/leave.sh");
    assert.equal(left.code, 0, left.text);
    t.diagnostic(left.text.trim());
    await machine.output("rm -rf /srv/app*");
  }
  await assertHostsRestored();
  assert.equal(await inspectExistingSite(), before);
});
