import assert from "node:assert/strict";
import { after, before, test, type TestContext } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import type { ClusterStatus } from "../../../commands/status/status.ts";
import { groupFailures } from "../../../dev/harness/summarizeAttempts.ts";
import { withAppVariables } from "../../cloud/harness/application.ts";
import { installPackage, packTarball } from "../../daemons/pulumi/install.ts";
import { addIpv6 } from "../dedicated/addIpv6.ts";
import type { DedicatedSite } from "../harness/dedicatedSite.ts";
import { openCompactSite } from "../harness/openCompactSite.ts";
import { run } from "../harness/shell.ts";

/* Follows docs/compact.md with the installed package, on three bare hosts. The tests build on each other. */

const DATACENTERS = ["dc1", "dc2", "dc3"];
const DATABASE_ADDRESS = "198.51.100.22";
let site: DedicatedSite;

const hostOf = (server: string) => site.host(`host-${/dc\d/.exec(server)![0]}`);
const tryInGuest = (id: string, script: string) => hostOf(id).run(`incus exec ${id} -- bash -s`, script);
async function inGuest(id: string, script: string): Promise<string> {
  const { code, stdout, text } = await tryInGuest(id, `set -e\n${script}`);
  assert.equal(code, 0, text);
  return stdout.trim();
}
const readStatus = async () => JSON.parse((await site.tryCli("status", "--json")).stdout) as ClusterStatus;

/** Returns what all guests have logged around a time. */
async function readJournals(time: number): Promise<string> {
  const period = `--since @${Math.floor(time / 1000) - 4} --until @${Math.floor(time / 1000) + 14}`;
  const script = `for id in $(incus list -f csv -c n); do incus exec $id -- journalctl -q -o short-precise ${period}; done`;
  const journals = await Promise.all(DATACENTERS.map(async (each) => (await hostOf(each).run(script)).stdout));
  return journals.join("").split("\n").sort().join("\n");
}

async function assertVerified(): Promise<void> {
  await until(
    "`verify` to pass",
    () => site.tryCli("verify"),
    ({ code }) => code === 0,
    { seconds: 120 },
  );
}

async function withoutFailedRequests(t: TestContext, change: () => Promise<unknown>): Promise<void> {
  const traffic = site.startTraffic();
  await change().finally(() => traffic.stop());
  assert.ok(traffic.attempts.length > 10);
  assert.deepEqual(groupFailures(traffic.attempts), []);
  t.diagnostic(`${traffic.attempts.length} requests`);
}

/** Prints which of its arguments appear in the packets on an interface, until its input ends. */
const CAPTURE = `import select, socket, sys
tap = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
tap.bind((sys.argv[1], 0))
seen = b""
while sys.stdin not in select.select([tap, sys.stdin], [], [])[0]:
    seen += tap.recv(65536)
print(len(seen), sys.argv[2].encode() in seen)`;

before(async () => {
  site = await openCompactSite();
  await installPackage(await packTarball(site.site.directory), site.project);
});
after(() => site.close());

test("the tutorial builds a cluster with Redis on three hosts", async () => {
  await site.init("--compact");
  site.configure({ stores: { redis: {} }, "appServers.app.uses": ["redis"] });
  await site.install();
  await site.cli("hosts", "trust", "--yes");
  await site.up();
  assert.equal(await site.request("/rows/first", "PUT"), 201);
  await assertVerified();
  await site.pulumi("preview", "--expect-no-changes");
});

test("IPv6 is added with no failed request", async (t) => {
  t.diagnostic(`${await addIpv6(site)} requests`);
});

test("a site that does not fit is refused, and one that fits needs no machine", async (t) => {
  site.configure({
    "appServers.blog": { runtime: "python", database: "blog", guest: { memory: 512, disk: 500 } },
    "services.blog": { http: 80, servers: "blog", hosts: ["blog.example.com"] },
  });
  assert.match((await site.tryUp()).text, /has room for[^]*appServers\.blog\.guest/);
  site.configure({ "appServers.blog.guest.disk": 2 });
  await withoutFailedRequests(t, () => site.up());
  const curl = ["curl", "-fsS", "--noproxy", "*", "-H", "Host: blog.example.com", "http://203.0.113.100/"];
  assert.match((await run(site.fromOutside(...curl).flat())).text, /acme-blog-dc/);
});

test("guests that fill their disk and memory affect no other site", async (t) => {
  await withoutFailedRequests(t, () =>
    Promise.all(
      DATACENTERS.map(async (datacenter) => {
        const id = `blog-${datacenter}-1`;
        assert.match(await inGuest(id, "head -1 /proc/meminfo"), / 524288 kB/);
        const { text } = await tryInGuest(id, "cat /dev/zero >/var/tmp/fill; rm /var/tmp/fill");
        assert.match(text, /No space left/);
        assert.equal(await inGuest(id, "head -c 2G /dev/zero | tail -n 1 >/dev/null || echo $?"), "137");
      }),
    ),
  );
  await assertVerified();
});

test("a guest cannot send from a database server's addresses", async () => {
  const [forger, target] = ["blog-dc1-1", "redis-dc3"];
  const address = await inGuest(target, "hostname -I | cut -d ' ' -f 1");
  const own = await inGuest(forger, "cat /sys/class/net/eth0/address");
  const [targetMac, databaseMac] = await Promise.all(
    [target, "db-dc2"].map((id) => inGuest(id, "cat /sys/class/net/eth0/address")),
  );
  const countArrivals = async (mac: string, source: string) => {
    const count = "chain input { type filter hook input priority -500; udp dport 9 counter; }";
    await inGuest(target, `nft 'table ip probe { ${count}; }'`);
    await inGuest(
      forger,
      `ip link set eth0 address ${mac}; ip addr add ${DATABASE_ADDRESS}/32 dev lo
      ip neigh replace ${address} lladdr ${targetMac!} dev eth0
      python3 -c 'import socket; s = socket.socket(2, 2); s.bind(("${source}", 0)); s.sendto(b"", ("${address}", 9))'
      ip addr del ${DATABASE_ADDRESS}/32 dev lo; ip link set eth0 address ${own}; ip neigh del ${address} dev eth0 || :
      ping -q -c 1 ${address} || :`,
    );
    return /packets (\d+)/.exec(await inGuest(target, "nft list table ip probe; nft delete table ip probe"))![1];
  };
  assert.equal(await countArrivals(own, DATABASE_ADDRESS), "0");
  assert.equal(await countArrivals(databaseMac!, DATABASE_ADDRESS), "0");
  assert.equal(await countArrivals(own, ""), "1");
});

test("what guests send in plain text is encrypted between the hosts", async () => {
  const marker = "a-value-in-plain-text";
  const setValue = withAppVariables(
    `exec 3<>/dev/tcp/$REDIS_HOST/$REDIS_PORT; echo "AUTH $REDIS_PASSWORD" >&3
    for n in 1 2 3; do sleep 1; echo "SET key ${marker}" >&3; done`,
  );
  const capture = (device: string) =>
    site.host("host-dc1").run(`sleep 6 | python3 -c '${CAPTURE}' ${device} ${marker}`);
  const [inside, outside] = await Promise.all([capture("ha-vx"), capture("eth0"), inGuest("app-dc1-1", setValue)]);
  assert.match(inside.text, /^\d+ True$/m);
  assert.match(outside.text, /^\d{4,} False$/m);
});

test("a group gets more memory, and keeps its files", async () => {
  await inGuest("blog-dc2-1", "echo kept >/var/tmp/note");
  site.configure({ "appServers.blog.guest.memory": 768 });
  await site.up();
  const facts = await inGuest("blog-dc2-1", "head -1 /proc/meminfo; cat /var/tmp/note");
  assert.match(facts, / 786432 kB\nkept/);
});

test("a removed site leaves nothing on the hosts", async () => {
  site.configure({ "appServers.blog": undefined, "services.blog": undefined });
  await site.up();
  for (const datacenter of DATACENTERS) {
    const traces = "incus list; ls /var/lib/ha-cluster-guests /etc/ha-cluster-guests";
    assert.doesNotMatch(await hostOf(datacenter).output(traces), /blog/);
  }
});

test("`patch` reboots all hosts, and only the writer's switch fails requests", async (t) => {
  const readStarts = () =>
    Promise.all(DATACENTERS.map((each) => hostOf(each).output("systemctl show -P InvocationID incus")));
  const earlier = await readStarts();
  const traffic = site.startTraffic();
  const hosts = DATACENTERS.map((each) => `host-${each}`);
  await site.cli("patch", "--reboot", "always", "--yes", "--only", ...hosts).finally(() => traffic.stop());
  assert.equal(new Set([...earlier, ...(await readStarts())]).size, 6);
  t.diagnostic(`${traffic.attempts.length} requests`);
  const failures = groupFailures(traffic.attempts);
  assert.deepEqual(
    failures,
    [],
    failures[0] && `${JSON.stringify(failures)}\n${await readJournals(failures[0].first)}`,
  );
  await assertVerified();
});

test("the writer's host is lost with no acknowledged write, and rejoins after a reinstallation", async (t) => {
  const writer = (await readStatus()).databases.find(({ role }) => role === "writer")!.server;
  const lost = hostOf(writer);
  const acknowledged: string[] = [];
  const deadline = Date.now() + 120_000;
  let isOff = false;
  const writeRows = async (client: number) => {
    while (acknowledged.length < 200) {
      assert.ok(Date.now() < deadline, `only ${acknowledged.length} writes were acknowledged`);
      const path = `/rows/outage-${client}-${Date.now()}`;
      if ((await site.request(path, "PUT")) === 201) acknowledged.push(path);
      if (acknowledged.length < 60 || isOff) continue;
      isOff = true;
      lost.powerOff();
    }
  };
  await Promise.all([1, 2, 3].map(writeRows));
  assert.match((await site.tryCli("status")).text, /dc\d is down/);

  await site.install(lost.name);
  await site.cli("replace", lost.name, "--yes");
  await assertVerified();
  const rows = await inGuest(writer.replace("acme-", ""), "mariadb-dump --no-create-info app");
  assert.deepEqual(
    acknowledged.filter((path) => !rows.includes(`'${path.slice("/rows/".length)}'`)),
    [],
  );
  t.diagnostic(`${acknowledged.length} acknowledged writes`);
});

test("`replace` recreates one guest", async (t) => {
  await inGuest("app-dc2-1", "touch /var/tmp/old");
  await withoutFailedRequests(t, () => site.cli("replace", "app-dc2-1", "--yes"));
  await inGuest("app-dc2-1", "test ! -e /var/tmp/old; systemctl is-active app");
});

test("Pulumi deletes no data without `mayDestroy`", async () => {
  await assert.rejects(
    site.pulumi("up", "--yes", "--skip-preview", "--replace", "**::db-dc2-guest"),
    /was not deleted/,
  );
  await inGuest("db-dc2", "systemctl is-active mariadb");
  await assert.rejects(site.pulumi("destroy", "--yes", "--skip-preview"), /protect/);
  await site.pulumi("preview", "--expect-no-changes");
  assert.equal(await site.request("/rows/first"), 200);
  site.configure({ mayDestroy: "acme" });
  await site.up();
  await site.pulumi("destroy", "--yes", "--skip-preview");
  assert.equal(await site.request("/"), 0);
  assert.equal(await site.host("host-dc1").output("ls /var/lib/ha-cluster-guests"), "");
});
