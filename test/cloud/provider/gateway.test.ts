import "../../../dev/harness/isolateEnvironment.ts";
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { after, before, describe, test } from "node:test";
import type { CloudSession } from "../../../clients/openstack/session.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import type { ClusterSummary } from "../../../core/plan/describe.ts";
import { StackFile } from "../../../dev/harness/stackFile.ts";
import { MemberProject } from "../harness/memberProject.ts";

const NAME = "gateway";
const [VIP, GATEWAY] = ["198.51.100.1", "198.51.100.126"];
/** The lab host's address on the network `public`. */
const OUTSIDE = "203.0.113.1";
const APP = `${NAME}-app-dc1-1`;
const BALANCERS = ["dc1", "dc2", "dc3"].map((datacenter) => `${NAME}-lb-${datacenter}`);

describe("a routed cluster with internal.gateway", () => {
  const project = new MemberProject(NAME);
  const { lab, configFile } = project;
  let stack: Stack;
  let session: CloudSession;

  before(async () => {
    ({ stack, session } = await project.open());
    await project.generateStackFile();
    StackFile.read(configFile)
      .set("internal", { cidr: "198.51.100.0/25", vip: VIP, gateway: GATEWAY })
      .write(configFile);
    await stack.runOrThrow(["up", "--yes", "--stack", NAME, "--config-file", configFile]);
  });

  after(() => project.close());

  test("an application reaches the cluster's own site, with single addresses as address pairs", async () => {
    const { urls } = await stack.outputs<ClusterSummary>();
    assert.match(await lab.sshOrThrow(APP, "ip route show default"), new RegExp(`via ${GATEWAY} `));
    await lab.sshOrThrow(APP, `curl -fsS -m 10 --noproxy '*' ${urls[0]!}`);
    for (const balancer of BALANCERS) {
      const { ports } = await session.read<{ ports: { allowed_address_pairs: { ip_address: string }[] }[] }>(
        "network",
        `v2.0/ports?name=${balancer}-internal`,
      );
      assert.deepEqual(
        ports.flatMap((port) => port.allowed_address_pairs.map((pair) => pair.ip_address)),
        [VIP],
      );
    }
  });

  test("`verify` finds no drift", async () => {
    const { code, stdout, stderr } = await project.tryCli("verify");
    assert.equal(code, 0, stdout + stderr);
  });

  test("an outgoing connection survives a failover, and new ones have the same source address", async (context) => {
    const sockets: Socket[] = [];
    const server = createServer((socket) => sockets.push(socket.on("error", () => undefined))).listen(0, OUTSIDE);
    context.after(() => server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const connect = async (): Promise<() => Promise<string>> => {
      const accepted = once(server, "connection", { signal: AbortSignal.timeout(60_000) });
      const output = lab.sshOrThrow(APP, `timeout 120 bash -c 'cat </dev/tcp/${OUTSIDE}/${port}'`);
      const [socket] = (await accepted) as [Socket];
      return () => (socket.end("received"), output);
    };
    const findHolder = async (): Promise<string | undefined> => {
      const addresses = await Promise.all(BALANCERS.map((each) => lab.sshOrThrow(each, "ip -o -4 address")));
      return BALANCERS.find((_, index) => addresses[index]!.includes(` ${VIP}/`));
    };

    const finishFirst = await connect();
    const holder = (await findHolder())!;
    await lab.sshOrThrow(holder, "systemctl stop keepalived");
    await until("another holder of the VIP", findHolder, (each) => each !== undefined && each !== holder);
    const finishSecond = await connect();
    assert.deepEqual([await finishFirst(), await finishSecond()], ["received", "received"]);
    assert.equal(sockets[0]!.remoteAddress, sockets[1]!.remoteAddress);
  });
});
