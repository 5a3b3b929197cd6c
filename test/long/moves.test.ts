import assert from "node:assert/strict";
import { after, describe, test } from "node:test";
import { LabCluster } from "../../harness/cluster";
import type { StackFile } from "../../harness/stackFile";
import { temporaryFolder } from "../support/folder";
import { servers } from "../lab/deployedResources";
import { cluster, INTERNAL_VIP, lab, open, stackFile, VIPS } from "../lab/support";
import { unnoticed } from "../lab/withoutFailedRequests";

const VIP = "198.51.100.130";

interface Way {
  what: string;
  there: (file: StackFile) => StackFile;
  /** The cluster after the change, if its VIPs differ. */
  then?: LabCluster;
  /** Asserts that the servers use the new setting. */
  look: () => Promise<void>;
  back: () => Promise<void>;
}

const WAYS: Way[] = [
  {
    what: "changing the application port",
    there: (file) => file.set("appServers.app.port", 9000),
    look: () => applicationsListen(9000, 8080),
    back: () => applicationsListen(8080, 9000),
  },
  {
    what: "changing the database port",
    there: (file) => file.set("database.port", 3307),
    look: () => databaseAt(`${INTERNAL_VIP}:3307`),
    back: () => databaseAt(`${INTERNAL_VIP}:3306`),
  },
  {
    what: "adding a database read port",
    there: (file) => file.set("database.readPort", 3316),
    look: async () => {
      const ask = `. /etc/ha-cluster/app.env; . /etc/ha-cluster/secrets/app.env; for _ in 1 2 3 4 5 6; do
MYSQL_PWD=$DATABASE_PASSWORD mariadb -N -h $DATABASE_HOST -P $DATABASE_READ_PORT -u app -e 'SELECT @@hostname'; done | sort -u`;
      assert.deepEqual((await lab.sshOrThrow("test-app-dc1-1", ask)).trim().split("\n"), cluster.databases);
    },
    back: async () => {
      for (const name of cluster.loadBalancers) assert.doesNotMatch(await lab.sshOrThrow(name, "ss -Hltn"), /:3316 /);
    },
  },
  {
    what: "changing the internal VIP",
    there: (file) => file.set("internal.vip", VIP),
    then: new LabCluster({ ...cluster.facts, internalVip: VIP }),
    look: async () => {
      await databaseAt(`${VIP}:3306`);
      await gatewayIs(VIP, INTERNAL_VIP);
    },
    back: async () => {
      await databaseAt(`${INTERNAL_VIP}:3306`);
      await gatewayIs(INTERNAL_VIP, VIP);
    },
  },
  {
    what: "changing all VRRP router IDs",
    there: (file) => file.set("vrrp.routerIds", { ipv4: 61, ipv6: 62, internal: 63 }),
    look: () => routerIds("61 62 63"),
    back: () => routerIds("51 52 53"),
  },
  {
    what: "changing the primary VIP",
    there: (file) => file.set("vips", { www: VIPS.www, api: { ...VIPS.api, primary: true } }),
    look: () => advertised(VIPS.api.ipv4),
    back: () => advertised(VIPS.www.ipv4),
  },
];

describe("settings that must change on several servers together", () => {
  const folder = temporaryFolder();

  after(() => folder.remove());

  for (const { what, there, then = cluster, look, back } of WAYS) {
    for (const [title, file, of, see] of [
      [what, there(stackFile()), cluster, look],
      [`${what}, reverted`, stackFile(), then, back],
    ] as const) {
      test(`${title}: takes one run, recreates no server and fails no request`, async (t) => {
        const stack = await open(file, folder.path);
        const standing = await servers();
        const { mastership } = await unnoticed(t, () => stack.up(), { path: "/", of });
        t.diagnostic(`${mastership.handovers} handovers, two masters for ${Math.round(mastership.twoMasters)} ms`);
        assert.deepEqual(await servers(), standing);
        await see();
        await stack.up(["--expect-no-changes"]);
      });
    }
  }
});

test("renaming an application group with `serversNamed` changes nothing", async () => {
  const folder = temporaryFolder();
  try {
    const file = stackFile().set("services.web.servers", "web");
    file.set("appServers", { web: { runtime: "python", perDatacenter: 1, serversNamed: "app" } });
    await (await open(file, folder.path)).up(["--expect-no-changes"]);
  } finally {
    folder.remove();
  }
});

async function applicationsListen(port: number, old: number): Promise<void> {
  for (const name of cluster.appServers) {
    const rules = await lab.sshOrThrow(name, "ss -Hltn; nft list table inet ha_cluster");
    assert.match(rules, new RegExp(`:${port} `));
    assert.doesNotMatch(rules, new RegExp(`\\b${old}\\b`));
  }
  const groups = await lab.openstack<{ "Port Range": string }[]>("security", "group", "rule", "list");
  const ranges = groups.map((each) => each["Port Range"]);
  assert.deepEqual([ranges.includes(`${port}:${port}`), ranges.includes(`${old}:${old}`)], [true, false]);
}

/** Asserts that the load balancers accept database connections only at this endpoint. */
async function databaseAt(endpoint: string): Promise<void> {
  for (const name of cluster.loadBalancers) {
    const listening = await lab.sshOrThrow(name, "ss -Hltn");
    const found = [...listening.matchAll(/ (198\.51\.100\.\d+:330\d) /g)].map(([, each]) => each);
    assert.deepEqual([...new Set(found)], [endpoint], name);
  }
}

async function gatewayIs(vip: string, old: string): Promise<void> {
  for (const name of [...cluster.appServers, ...cluster.databases]) {
    assert.match(
      await lab.sshOrThrow(name, "ip route show default; cat /etc/network/interfaces"),
      new RegExp(`via ${vip} [^]*gateway ${vip}\n`),
    );
  }
  const holders = await cluster.findVipHolders([vip, old]);
  assert.deepEqual(
    holders.map(({ length }) => length),
    [1, 0],
  );
}

async function routerIds(ids: string): Promise<void> {
  for (const name of cluster.loadBalancers) {
    const found = await lab.sshOrThrow(
      name,
      "awk '$1 == \"virtual_router_id\" { print $2 }' /etc/keepalived/keepalived.conf",
    );
    assert.equal(found.trim().replaceAll("\n", " "), ids, name);
  }
}

async function advertised(vip: string): Promise<void> {
  for (const name of cluster.loadBalancers) {
    const text = await lab.sshOrThrow(name, "cat /etc/keepalived/keepalived.conf");
    assert.match(text, new RegExp(`vrrp_instance EXTERN \\{[^}]*\\}[^}]*virtual_ipaddress \\{\\s+${vip}/32`), name);
  }
}
