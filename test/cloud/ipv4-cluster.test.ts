import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test, describe } from "node:test";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { tlsOptionsForUrl } from "../../dev/harness/cluster.ts";
import { requestFromClient } from "../../dev/harness/http.ts";
import { temporaryFolder } from "../support/folder.ts";
import { CERTIFICATE } from "../support/specs.ts";
import { listNovaServers } from "./harness/deployedResources.ts";
import { createExternalPort, findPort } from "./harness/ports.ts";
import { CLIENT, cluster, INTERNAL_VIP, lab, openTestStack, stackFile, VIPS } from "./harness/support.ts";

describe("a running cluster on IPv4", () => {
  const folder = temporaryFolder();
  const caFile = join(folder.path, "ca.pem");
  let stack: Stack;

  before(async () => {
    writeFileSync(caFile, CERTIFICATE);
    stack = await openTestStack(stackFile().withoutIpv6(), folder.path);
  });
  after(() => folder.remove());

  test("one load balancer, one database and one application server in each zone", async () => {
    const servers = await listNovaServers();
    assert.deepEqual(
      servers.map((each) => `${each["OS-EXT-AZ:availability_zone"]} ${each.name} ${each.status}`).sort(),
      ["dc1", "dc2", "dc3"].flatMap((zone) =>
        ["app", "db", "lb"].map((role) => `${zone} test-${role}-${zone}${role === "app" ? "-1" : ""} ACTIVE`),
      ),
    );
  });

  for (const { url, family } of cluster.urls(["ipv4"])) {
    test(`${url} reaches every application server and passes on the client's address`, () =>
      cluster.assertAllServersRespond(url, family, caFile));
  }

  test("HTTPS supports HTTP/2 and requires TLS 1.2 or newer", async () => {
    const url = `https://${VIPS.www.ipv4}/healthz`;
    const host = [
      "--silent",
      "--cacert",
      caFile,
      "--resolve",
      `www.example.com:443:${VIPS.www.ipv4}`,
      "--output",
      "/dev/null",
    ];
    const { stdout } = await lab.runInClientNamespace(
      "curl",
      ...host,
      "--write-out",
      "%{http_version}",
      "https://www.example.com/healthz",
    );
    assert.equal(stdout, "2");
    const old = await lab.runInClientNamespace(
      "curl",
      ...host,
      "--tlsv1.1",
      "--tls-max",
      "1.1",
      "https://www.example.com/healthz",
    );
    assert.notEqual(old.code, 0);
    assert.equal((await requestFromClient(lab, url, tlsOptionsForUrl(url, caFile))).status, 200);
  });

  test("an application server reaches the cluster's own URL, as an ordinary client", async () => {
    const command = `curl --fail --silent --max-time 10 --header 'X-Real-IP: 192.0.2.1' http://${VIPS.www.ipv4}/`;
    const { client } = JSON.parse(await lab.sshOrThrow("test-app-dc1-1", command)) as { client: { realIp: string } };
    assert.equal(client.realIp, "198.51.100.159");
  });

  test("a row written through one datacenter is read through another", async () => {
    await cluster.writeAndReadAcrossDatacenters("e2e");
  });

  test("a Neutron port reserves each VIP, so no other port can use it", async () => {
    for (const { ipv4 } of Object.values(VIPS)) {
      const { device_id: device, status } = await findPort(`test-vip-${ipv4}`);
      assert.deepEqual([device, status], ["", "DOWN"]);
      await assert.rejects(createExternalPort("other", ipv4), /HTTP 409: .*already allocated/);
    }
  });

  test("the stack outputs list HAProxy's listeners", async () => {
    const { listeners } = await stack.outputs<{ listeners: Record<string, string[]> }>();
    for (const name of cluster.loadBalancers) {
      for (const endpoint of [`${VIPS.www.ipv4}:80`, `${VIPS.api.ipv4}:443`, `${INTERNAL_VIP}:3306`]) {
        assert.ok(listeners[name]!.includes(endpoint), `${endpoint} of ${name}`);
      }
    }
  });

  test("every service runs sandboxed, with a systemd exposure score of at most 5", async () => {
    const services = {
      lb: ["haproxy", "keepalived", "ha-cluster-drain", "ha-cluster-checker"],
      db: ["mariadb", "galera-boot", "galera-status@all"],
      app: ["app", "app-agent", "app-static", "app-release@1", "ha-cluster-tickle"],
    };
    for (const [role, units] of Object.entries(services)) {
      const server = `test-${role}-dc1${role === "app" ? "-1" : ""}`;
      const judged = await lab.sshOrThrow(server, `systemd-analyze security --no-pager ${units.join(" ")} | grep '^→'`);
      const exposure = [...judged.matchAll(/ (\S+)\.service: ([0-9.]+) /g)].map(([, unit, points]) => [unit, points]);
      assert.deepEqual(
        exposure.map(([unit]) => unit),
        units,
      );
      for (const [unit, points] of exposure) assert.ok(Number(points) <= 5, `${unit!}: ${points!} of 10`);
      const first = `/proc/$(systemctl show --property MainPID --value ${units[0]!})/status`;
      assert.match(await lab.sshOrThrow(server, `grep NoNewPrivs ${first}`), /\t1$/m);
    }
  });

  test("internal servers use the internal VIP as their default gateway", async () => {
    for (const name of ["test-app-dc1-1", "test-db-dc2"]) {
      assert.match(await lab.sshOrThrow(name, "ip route show default"), new RegExp(`via ${INTERNAL_VIP} `));
      await lab.sshOrThrow(name, `ping -c 3 -i 0.2 -W 2 ${CLIENT.ipv4}`);
    }
  });

  test("an external client cannot connect directly to an application server", async () => {
    const direct = await lab.runInClientNamespace(
      "curl",
      "--silent",
      "--max-time",
      "2",
      "http://198.51.100.159:8080/healthz",
    );
    assert.notEqual(direct.code, 0);
  });

  test("the metrics exporter is reachable only from the internal network", async () => {
    const inside = await lab.sshOrThrow(
      "test-app-dc1-1",
      "curl --silent --max-time 5 http://198.51.100.139:8404/metrics | grep -c ^haproxy_",
    );
    assert.ok(Number(inside) > 10);
    const outside = await lab.runInClientNamespace(
      "curl",
      "--silent",
      "--max-time",
      "2",
      "http://203.0.113.203:8404/metrics",
    );
    assert.notEqual(outside.code, 0);
  });
});
