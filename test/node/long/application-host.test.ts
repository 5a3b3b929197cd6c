import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { readNodeFiles } from "../../../node/files";
import { RELEASE } from "../harness/image";
import { plan, type PlannedAppServer } from "../../../plan/plan";
import { bundle } from "../../../render/bundle";
import { renderAppAdoption } from "../../../render/existing";
import { appServerFiles, appServerSecretFiles } from "../../../render/files";
import { appHost, existing, specOf } from "../../support/specs";
import { letServeSample } from "../harness/apps";
import { assertDone } from "../harness/load-balancers";
import type { Machine } from "../harness/machine";
import { repacked } from "../harness/repository";
import { must, run } from "../harness/shell";
import { Site } from "../harness/site";

const SECRET = "a secret of the application";
/** Of a machine that is no neighbour. */
const STRANGER = "198.51.100.240";

const planned = plan(
  specOf(
    existing(RELEASE, {
      appServers: {
        app: {
          hosts: { web1: { ...appHost(221), release: RELEASE }, web2: { ...appHost(222), release: RELEASE } },
          environment: { DATABASE_HOST: "db.example.com" },
          secrets: { DATABASE_PASSWORD: SECRET },
        },
        shop: { hosts: { shop1: { ...appHost(223), release: RELEASE } }, runtime: "php" },
      },
    }),
  ),
);
const [SECOND, FIRST, SHOP] = ["app-web1", "app-web2", "shop-shop1"].map((id) =>
  planned.appServers.find((node) => node.id === id)!,
) as [PlannedAppServer, PlannedAppServer, PlannedAppServer];

let site: Site;
let stranger: string;
const hosts = new Map<PlannedAppServer, Machine>();
let found: Map<PlannedAppServer, string>;

/** All that somebody else may call theirs; a package's own files but for what it makes of them in /etc. */
const FOOTPRINT = [
  "cd /",
  "find etc opt srv var/lib/ha-cluster -xdev ! -type d -print0 2>/dev/null | sort -z | xargs -0 stat -c '%n %a %U:%G %s'",
  "find etc srv -xdev -type f -print0 | sort -z | xargs -0 sha256sum",
  "find etc srv -xdev -type d -printf '%p %m %u:%g\\n' | sort",
  "dpkg-query -W -f='${db:Status-Abbrev} ${Package} ${Version}\\n'",
  "systemctl list-unit-files --no-legend | sort",
  "systemctl list-units --no-legend --plain --state=active,failed --type=service,socket | awk '{ print $1, $3 }' | sort",
].join("; ");

async function footprints(): Promise<Map<PlannedAppServer, string>> {
  const seen = await Promise.all(
    [...hosts].map(async ([node, machine]) => [node, await machine.output(FOOTPRINT)] as const),
  );
  // The harness puts scripts there that Pulumi brings otherwise.
  return new Map(seen.map(([node, text]) => [node, text.replace(/^opt\/ha-cluster\/.*\n/gm, "")]));
}

const files = (node: PlannedAppServer) => appServerFiles(planned, node, readNodeFiles().samples);

const adopt = (node: PlannedAppServer, facts = renderAppAdoption(node, files(node))) =>
  hosts.get(node)!.run("/opt/ha-cluster/adopt.sh", facts);

/** As components/push.ts does it. */
async function push(node: PlannedAppServer): Promise<string> {
  const machine = hosts.get(node)!;
  const adopted = await adopt(node);
  assert.equal(adopted.code, 0, adopted.text);
  const secrets = appServerSecretFiles(undefined, node.hasSecrets ? { DATABASE_PASSWORD: SECRET } : {});
  assertDone(await machine.push("app-server", "secrets", bundle(secrets)));
  const result = await machine.push("app-server", "files", bundle(files(node)));
  assertDone(result);
  return result.text;
}

const ask = (from: string, { internal }: PlannedAppServer, port: number): Promise<{ stdout: string }> =>
  run(["ip", "netns", "exec", from, "curl", "-s", "--max-time", "3", "-i", `http://${internal}:${port}/healthz`]);

before(async () => {
  site = Site.open();
  const booted = await Promise.all(
    [FIRST, SECOND, SHOP].map(async (node) => {
      const machine = await site.boot(node.hostname, ["internal"]);
      await machine.output(`ip addr add ${node.internal}/26 dev eth0`);
      return [node, machine] as const;
    }),
  );
  for (const [node, machine] of booted) hosts.set(node, machine);
  await Promise.all([FIRST, SECOND].map((node) => hosts.get(node)!.output(repacked("gunicorn", "python3-gunicorn"))));
  stranger = site.addNamespace("other", ["internal"]);
  must("ip", "-n", stranger, "addr", "add", `${STRANGER}/26`, "dev", "eth0");
  found = await footprints();
});
after(() => site.close());

test("a host that does not suit is left alone, and the reason says what to do", async () => {
  const machine = hosts.get(FIRST)!;
  const refused = async (why: RegExp, facts?: string): Promise<void> => {
    const { code, stderr } = await adopt(FIRST, facts);
    assert.notEqual(code, 0);
    assert.match(stderr, why);
  };
  const facts = renderAppAdoption(FIRST, files(FIRST));
  await refused(new RegExp(`write \`release: ${RELEASE}\``), facts.replace(RELEASE, "debian-11"));
  await refused(/does not have the address 198\.51\.100\.99/, facts.replace(/^ADDRESS=.*/m, "ADDRESS=198.51.100.99"));
  await machine.output("mkdir /srv/app");
  await refused(/this host has \/srv\/app/);
  await machine.output("rmdir /srv/app; systemd-run -q --unit=theirs python3 -m http.server 8080");
  await machine.output("for _ in $(seq 100); do ss -Hltn 'sport = :8080' | grep -q . && exit; sleep 0.1; done; exit 1");
  await refused(/somebody else listens[^]*:8080[^]*choose another `port`/);
  await machine.output("systemctl stop theirs; rm -rf /var/lib/ha-cluster");
});

test("packages come, the application answers, and neighbours give each other its release", async () => {
  const first = hosts.get(FIRST)!;
  await first.output("/opt/ha-cluster/adopt.sh <<END\n" + renderAppAdoption(FIRST, files(FIRST)) + "END");
  await letServeSample(first);
  assert.match(await push(FIRST), /installed gunicorn/);
  assert.match(await push(SECOND), /release: the sample, as on 198\.51\.100\.222/);
  for (const node of [FIRST, SECOND]) assert.match((await ask(stranger, node, 8080)).stdout, /^HTTP\/1\.1 200/);
  assert.match(
    await first.output("tr '\\0' '\\n' </proc/$(systemctl show -p MainPID --value app)/environ"),
    /^DATABASE_HOST=db\.example\.com$/m,
  );
  assert.doesNotMatch((await ask(stranger, FIRST, 9201)).stdout, /200 OK/);
  for (const node of [FIRST, SECOND]) assert.match(await push(node), /files: nothing to change/);
});

test("beside a service of theirs that the runtime needs as well", async () => {
  const shop = hosts.get(SHOP)!;
  await shop.output("/opt/ha-cluster/adopt.sh <<END\n" + renderAppAdoption(SHOP, files(SHOP)) + "END");
  await letServeSample(shop);
  await push(SHOP);
  assert.match((await ask(stranger, SHOP, 8080)).stdout, /^HTTP\/1\.1 200/);
});

test("given back file by file, with the packages that it had and no other", async (t) => {
  for (const machine of hosts.values()) {
    const left = await machine.run("/opt/ha-cluster/leave.sh");
    assert.equal(left.code, 0, left.text);
    t.diagnostic(left.text.trim());
  }
  const now = await footprints();
  for (const [node, text] of found) assert.equal(now.get(node), text, node.id);
});
