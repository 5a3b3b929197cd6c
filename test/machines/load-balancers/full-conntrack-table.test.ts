import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../clients/process/poll.ts";
import { SlowAppServer } from "../harness/app.ts";
import { untilCheckFails } from "../harness/balancerTrio.ts";
import { type EchoStream, startEchoStream } from "../harness/handovers.ts";
import {
  ExternalClient,
  assertDone,
  generateCertificate,
  balancerSecretsBundle,
  untilMaster,
  listHeldVips,
} from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { EXTERNAL, RENDERED_APP_ADDRESS, RENDERED_VIPS, renderBalancerBundles } from "../harness/rendered.ts";
import { runSyncOrThrow, run } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";

const HOSTS = ["203.0.113.48", "[2001:db8:40:67bb::1]"];
const BALANCER_ADDRESSES = ["203.0.113.43", "2001:db8:40:b::1"];
const OPERATOR = ["203.0.113.58", "2001:db8:40::90"];
const INTERNAL_SERVER = "198.51.100.240";
/** A source without SSH access. It is also the gateway that the checker pings. */
const UNAUTHORIZED_SOURCE = "203.0.113.62";

/** Returns the start of the SSH banner, or an empty string if none arrives. */
async function readSshBanner(namespace: string, address: string, from = ""): Promise<string> {
  const script = `import socket; print(socket.create_connection(("${address}", 22), 5, ${from && `("${from}", 0)`}).recv(7).decode())`;
  return (await run(["ip", "netns", "exec", namespace, "python3", "-c", script])).stdout.trim();
}

describe("an active load balancer with a full conntrack table", () => {
  let site: Site;
  let lb1: Machine, lb2: Machine;
  let client: ExternalClient;
  let app: SlowAppServer;
  let filler: ChildProcess | undefined;
  let held: EchoStream[] = [];

  before(async () => {
    site = Site.open();
    client = ExternalClient.create(site);
    runSyncOrThrow("ip", "-n", `${site.name}-client`, "address", "add", `${UNAUTHORIZED_SOURCE}/27`, "dev", "eth0");
    runSyncOrThrow(
      "ip",
      "-n",
      `${site.name}-client`,
      "address",
      "add",
      `${EXTERNAL.ipv6.gateway}/48`,
      "dev",
      "eth0",
      "nodad",
    );
    app = await SlowAppServer.start(site, RENDERED_APP_ADDRESS);
    const boot = (name: string) => site.boot(name, ["external", "internal"]);
    [lb1, lb2] = await Promise.all([boot("lb1"), boot("lb2")]);
    const behind = await site.boot("app1", ["internal"]);
    await behind.output(`ip address add ${INTERNAL_SERVER}/26 dev eth0`);
    for (const each of [lb1, behind]) await each.output("ssh-keygen -qA && systemctl start ssh");
    const secrets = balancerSecretsBundle(await generateCertificate(lb1, "www"));
    const files = renderBalancerBundles({ ssh: { allowedFrom: [`${OPERATOR[0]!}/32`, `${OPERATOR[1]!}/128`] } });
    for (const [index, machine] of [lb1, lb2].entries()) {
      assertDone(await machine.push("load-balancer", "secrets", secrets));
      assertDone(await machine.push("load-balancer", "files", files[index]!));
      await untilMaster(lb1, RENDERED_VIPS);
    }
    held = HOSTS.map((host) => startEchoStream(host, (...command) => client.wrapCommand(...command)));
    await untilReceived(1);
    const fill = [
      "netns",
      "exec",
      lb1.namespace,
      "python3",
      join(import.meta.dirname, "..", "harness", "fill-table.py"),
    ];
    filler = spawn("ip", fill, { stdio: ["pipe", "pipe", "inherit"] });
    await once(filler.stdout!, "data", { signal: AbortSignal.timeout(120_000) });
  });
  after(() => {
    for (const { end } of held) end();
    filler?.stdin!.end();
    app.stop();
    site.close();
  });

  /** Returns the bytes that lb1 has received on each open connection. */
  async function received(): Promise<number[]> {
    const shown = await lb1.output("ss -Htni state established sport = :80");
    return [...shown.matchAll(/bytes_received:(\d+)/g)].map(([, bytes]) => Number(bytes));
  }

  const untilReceived = (bytes: number) =>
    until(
      "both connections to transfer more data",
      received,
      (each) => each.length === 2 && Math.min(...each) >= bytes,
      {
        seconds: 30,
      },
    );

  test("accepts no new clients", async () => {
    await until(
      "clients to get no answer",
      () => Promise.all(HOSTS.map((host) => client.get(`http://${host}/`))),
      (bodies) => bodies.join("") === "",
      { seconds: 30 },
    );
  });

  test("still allows SSH from operators only, and onward to internal servers", async () => {
    const outside = `${site.name}-client`;
    for (const [index, address] of BALANCER_ADDRESSES.entries())
      assert.equal(await readSshBanner(outside, address, OPERATOR[index]), "SSH-2.0", address);
    assert.equal(await readSshBanner(lb1.namespace, INTERNAL_SERVER), "SSH-2.0");
    assert.equal(await readSshBanner(outside, BALANCER_ADDRESSES[0]!, UNAUTHORIZED_SOURCE), "");
  });

  test("keeps the VIPs", async () => {
    await untilCheckFails(lb1, "backend:web");
    await sleep(3000);
    assert.deepEqual(
      [await listHeldVips(lb1, RENDERED_VIPS), await listHeldVips(lb2, RENDERED_VIPS)],
      [RENDERED_VIPS, []],
    );
  });

  test("can hand over, after which new clients are served and open connections continue", async () => {
    await lb1.output("touch /run/ha-cluster/maintenance");
    await untilMaster(lb2, RENDERED_VIPS);
    for (const host of HOSTS) assert.match(await client.get(`http://${host}/`, 10), /served/);
    await untilReceived(Math.max(...(await received())) + 1_000_000);
    for (const { end } of held) end();
    for (const { outcome } of held) assert.match(await outcome, /^\d+$/);
  });
});
