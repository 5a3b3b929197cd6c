import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { requestFromClient } from "../../../dev/harness/http.ts";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { parseServerAddresses, snapshotServers } from "../harness/deployedResources.ts";
import { cluster, INTERNAL_VIP, lab, openTestStack, stackFile, runCli, VIPS } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

const OLD = "198.51.100.128/25";
const LARGER = "198.51.100.0/24";
const ADDED = "198.51.100.0/25";
const PORT = 8082;

/** One of the three servers whose addresses are in the added half of the network. */
const NEW_SERVER = { name: "test-more-dc1-1", address: "198.51.100.25" };

const fileWithLargerNetwork = (): StackFile => stackFile().set("internal", { cidr: LARGER, vip: INTERNAL_VIP });
const withExtraGroup = (file: StackFile): StackFile =>
  file.set("appServers.more", { perDatacenter: 1, slots: [5], database: "app" });

describe("a larger internal network", () => {
  const folder = temporaryFolder();
  const everybody = [...cluster.loadBalancers, ...cluster.databases, ...cluster.appServers];
  const up = async (file: StackFile): Promise<string> => (await openTestStack(file, folder.path)).up();

  before(() => ensureDeployed(stackFile(), folder.path));
  after(() => folder.remove());

  test("one run enlarges the network and adds servers, with no server recreated and no failed request", async (t) => {
    const before = await snapshotServers();
    const galera = await listGaleraConnections();
    await Promise.all(everybody.map((name) => lab.sshOrThrow(name, START_ADDRESS_LOG)));
    const stack = await openTestStack(withExtraGroup(fileWithLargerNetwork()), folder.path);
    await withoutFailedRequests(t, () => stack.up());
    const now = await snapshotServers();
    assert.deepEqual([...now].filter(([name]) => before.has(name)).sort(), [...before].sort());
    assert.deepEqual(parseServerAddresses(now.get(NEW_SERVER.name)!), [NEW_SERVER.address]);
    for (const name of everybody) await assertAddressNeverLost(name, "25", "24");
    assert.deepEqual(await listGaleraConnections(), galera);
    assert.deepEqual(await subnets(), [ADDED, OLD]);
    await stack.up(["--expect-no-changes"]);
  });

  test("servers in the added range serve requests and reach the database", async (t) => {
    const stack = await openTestStack(
      withExtraGroup(fileWithLargerNetwork()).set("services.more", { http: PORT, servers: "more", vips: ["www"] }),
      folder.path,
    );
    await withoutFailedRequests(t, () => stack.up());
    const { status, body } = await requestFromClient(lab, `http://${VIPS.www.ipv4}:${PORT}/`);
    assert.equal(status, 200, body);
    assert.match(body, /test-more-dc\d-1/);
    for (const name of everybody) await lab.sshOrThrow(name, `ping -c 1 -W 2 ${NEW_SERVER.address}`);
    assert.match(
      await lab.sshOrThrow(NEW_SERVER.name, "ip -o -4 addr show; ip route"),
      new RegExp(`via ${INTERNAL_VIP} `),
    );
    const { code, stdout } = await runCli("verify", stack);
    assert.equal(code, 0, stdout);
  });

  test("shrinking is refused while servers use the added range, and fails no request once they are removed", async (t) => {
    const { code, stdout, stderr } = await (await openTestStack(stackFile(), folder.path)).preview();
    assert.notEqual(code, 0);
    assert.match(stdout + stderr, new RegExp(`more-dc1-1 has ${NEW_SERVER.address}, which is outside`));
    await up(fileWithLargerNetwork());
    const before = await snapshotServers();
    await Promise.all(everybody.map((name) => lab.sshOrThrow(name, START_ADDRESS_LOG)));
    await withoutFailedRequests(t, () => ensureDeployed(stackFile(), folder.path).then(() => ""));
    assert.deepEqual(await snapshotServers(), before);
    for (const name of everybody) await assertAddressNeverLost(name, "24", "25");
    assert.deepEqual(await subnets(), [OLD]);
  });
});

const START_ADDRESS_LOG =
  "systemctl stop watch 2>/dev/null; systemd-run -q --unit=watch sh -c 'exec ip -o -4 monitor address >/run/watched'";

/** Asserts that the address got its new prefix length before it lost the old one. Other events may only repeat these. */
async function assertAddressNeverLost(name: string, before: string, now: string): Promise<void> {
  const said = await lab.sshOrThrow(name, "systemctl stop watch; cat /run/watched");
  const own = [...said.matchAll(/^(Deleted )?.* inet (198\.51\.100\.\d+\/2\d) .*$/gm)].map(
    ([, gone = "", address]) => gone + address!.replace(/.*\//, "/"),
  );
  assert.deepEqual([...new Set(own)], [`/${now}`, `Deleted /${before}`], `${name}: ${said}`);
}

/** Lists both endpoints of each Galera connection. A reconnect shows up as a different source port. */
async function listGaleraConnections(): Promise<string[]> {
  const all = await Promise.all(
    cluster.databases.map((name) =>
      lab.sshOrThrow(name, "ss -Htn state established '( sport = :4567 or dport = :4567 )'"),
    ),
  );
  return all.flatMap((each) => [...each.matchAll(/(\S+:\d+) +(\S+:\d+)/g)].map(([, a, b]) => `${a} ${b}`)).sort();
}

async function subnets(): Promise<string[]> {
  const list = await lab.queryOpenStack<{ Name: string; Subnet: string }[]>("subnet", "list");
  return list
    .filter(({ Name }) => Name.includes("internal"))
    .map(({ Subnet }) => Subnet)
    .sort();
}
