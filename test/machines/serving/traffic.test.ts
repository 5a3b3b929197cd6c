import assert from "node:assert/strict";
import { after, before, beforeEach, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../clients/process/poll.ts";
import { UPLOAD_SPOOL_FOLDER } from "../../../core/tiers/app/proxy/proxySettings.ts";
import { installFakeNfs } from "../harness/installFakeNfs.ts";
import type { Machine } from "../harness/machine.ts";
import { APPLICATIONS, UNHEALTHY_FILE } from "./harness/applications.ts";
import type { ClientPlan } from "./harness/clients.ts";
import { renderCluster } from "./harness/renderCluster.ts";
import { buildServingStack, ServingCluster, SITE_URL, WORKERS } from "./harness/servingCluster.ts";

// A single server takes the traffic that a default cluster spreads over three.

const SERVICES = {
  web: { http: 80, errorPages: { 503: "busy" } },
  second: { http: 81 },
  limited: { http: 82, maxConnectionsPerServer: 5 },
};

/** Longer than the load balancer needs to mark a server down whose health checks hang. */
const BUSY_MS = 12_000;

let cluster: ServingCluster;
let app: Machine;

const visitors = (count: number, path: string, options = {}): ClientPlan => ({
  kind: "visit",
  url: SITE_URL + path,
  count,
  ...options,
});
const uploads = (count: number): ClientPlan => ({ kind: "upload", url: SITE_URL, count });

const waitForOutput = (command: string, expected: string): Promise<string> =>
  until(
    `${command} to print ${expected}`,
    () => app.output(command),
    (output) => output === expected,
    { seconds: 20 },
  );

const readProxyColumn = (row: string, column: number): string =>
  `/opt/ha-cluster/ask.sh unix /run/app-static/admin.sock 'show stat' | grep ^${row}, | cut -d , -f ${column}`;
const waitForQueue = (length: number) => waitForOutput(readProxyColumn("workers,BACKEND", 3), String(length));

async function assertSiteAnswers(): Promise<void> {
  assert.equal(await cluster.get("/"), "page");
  assert.equal((await cluster.get("/files/site.css")).length, 10_000);
}

async function assertStaysUp(action: () => Promise<unknown>): Promise<void> {
  const downs = await cluster.readStatistic("chkdown");
  await action();
  assert.deepEqual(await cluster.readStatistic("chkdown"), downs, "the server was marked down");
}

/** Puts the shared storage on a FUSE mount, which blocks while its process is stopped. */
async function mountPausableStorage(machine: Machine): Promise<void> {
  await installFakeNfs(machine);
  await machine.output(`set -e; [ -e /dev/fuse ] || mknod /dev/fuse c 10 229
install -d -o www-data -g www-data /stored
bindfs -f /stored /export >/root/bindfs.log 2>&1 </dev/null &
echo $! >/run/bindfs.pid
timeout 10 sh -c 'until mountpoint -q /export; do sleep 0.1; done' || { cat /root/bindfs.log; exit 1; }`);
}

function testSlowClients(folder: string): void {
  test("pages answer during 500 stalled downloads and 100 stalled uploads, which then arrive intact", async () => {
    const checksum = await app.output(`md5sum </srv/app/current/${folder}/large.bin | cut -c 1-32`);
    const downloads = await cluster.withClients(
      { kind: "download", url: `${SITE_URL}/files/large.bin`, count: 500 },
      async () => {
        const outcomes = await cluster.withClients(uploads(100), async () => {
          await waitForOutput(`ls ${UPLOAD_SPOOL_FOLDER} | wc -l`, "100");
          await assertSiteAnswers();
        });
        assert.deepEqual(outcomes, { intact: 100 });
      },
    );
    assert.deepEqual(downloads, { 200: 450, [checksum]: 50 });
  });
}

function testBusyWorkers(): void {
  test("the server stays up while all workers are busy, and the group's services share one queue", () =>
    assertStaysUp(async () => {
      const slow = await cluster.withClients(visitors(WORKERS, `/?${BUSY_MS}`), async () => {
        await waitForOutput(readProxyColumn("workers,app", 5), String(WORKERS));
        assert.equal(await cluster.get(":82/"), "page", "maxConnectionsPerServer must replace the queue");
        void cluster.get(":81/");
        await waitForQueue(1);
        assert.equal((await cluster.get("/files/site.css")).length, 10_000);
      });
      assert.deepEqual(slow, { 200: WORKERS });
    }));
}

function testStoragePause(folder: string, seconds: number): void {
  test(`at five times the capacity, with the storage paused for ${seconds} s, no page fails`, () =>
    assertStaysUp(async () => {
      await app.output(`printf image >/export/${folder}/media/a.png; kill -STOP $(cat /run/bindfs.pid)`);
      try {
        const images = await cluster.withClients(visitors(10, "/files/media/a.png", { timeoutMs: 1000 }), async () => {
          const pages = await cluster.withClients(visitors(5 * WORKERS, "/?200"), () => sleep(seconds * 1000));
          assert.deepEqual(Object.keys(pages), ["200"]);
          await assertSiteAnswers();
          assert.deepEqual(await cluster.withClients(uploads(2), assertSiteAnswers), { intact: 2 });
        });
        assert.deepEqual(Object.keys(images), ["ABORT_ERR"]);
      } finally {
        await app.output("kill -CONT $(cat /run/bindfs.pid)");
      }
      assert.equal(await cluster.get("/files/media/a.png"), "image");
    }));
}

function testFailures(unit: string): void {
  test("under load, a failing health endpoint or frozen workers take the server out of rotation", async () => {
    await cluster.withClients(visitors(2 * WORKERS, "/?200"), async () => {
      for (const [inject, revert] of [
        [`touch ${UNHEALTHY_FILE}`, `rm ${UNHEALTHY_FILE}`],
        [`systemctl kill -s STOP ${unit}`, `systemctl kill -s CONT ${unit}`],
      ] as const) {
        await app.output(inject);
        await cluster.waitForStatus("DOWN").finally(() => app.output(revert));
        await cluster.waitForStatus("UP");
      }
    });
  });
}

function testProxyLimits(): void {
  test("a script that looks like a file is sent back with the status on which the asking proxy retries", async () => {
    assert.equal(await cluster.get("/report.pdf"), "page");
    const ask = `curl -so /dev/null -w '%{http_code} ' -H "X-Files-Only: $value" $LISTEN_ADDRESS:$LISTEN_PORT/report.pdf`;
    // The proxy of 0.3.0 sends 1.
    assert.equal(await app.output(`. /etc/ha-cluster/app.env; for value in 1 504; do ${ask}; done`), "501 504");
  });

  test("impatient clients fill the queue and get the service's 503 page, but leave the server up", () =>
    assertStaysUp(async () => {
      // The path looks like that of a file, but leads to a script.
      await cluster.withClients(visitors(300, "/report.pdf?200", { timeoutMs: 500 }), async () => {
        await sleep(BUSY_MS);
        const ask = () => cluster.client.get(SITE_URL, 5);
        await until("the error page", ask, (body) => body === "busy\n");
      });
      await waitForQueue(0);
      await assertSiteAnswers();
    }));

  test("a full spool fails only uploads, and never fills the disk", async () => {
    await app.output(`mount -t tmpfs -o size=20m spool ${UPLOAD_SPOOL_FOLDER} && systemctl restart app-static`);
    await cluster.waitUntilServing();
    const admitted = await cluster.withClients(uploads(13), async () => {
      await waitForOutput(readProxyColumn("uploads,nginx", 18), "DRAIN");
      assert.equal((await cluster.withClients(uploads(2), assertSiteAnswers))["intact"], undefined);
      await app.output(`fallocate -l 10m ${UPLOAD_SPOOL_FOLDER}/.other`);
      await waitForOutput(`ls ${UPLOAD_SPOOL_FOLDER} | wc -l`, "0");
    });
    assert.equal(admitted["intact"], undefined);
    await waitForOutput(readProxyColumn("uploads,nginx", 18), "no check");
    assert.deepEqual(await cluster.withClients(uploads(1), assertSiteAnswers), { intact: 1 });
    const large = "/srv/app/current/files/large.bin";
    assert.equal(
      await app.output(`. /etc/ha-cluster/app.env; curl -sT ${large} http://$LISTEN_ADDRESS:$LISTEN_PORT/upload`),
      await app.output(`md5sum <${large} | cut -c 1-32`),
      "an upload that is larger than the spool must be streamed",
    );
    await app.run(`cat /dev/zero >${UPLOAD_SPOOL_FOLDER}/.other`);
    const upload = `curl -s -o /dev/null -w '%{http_code} ' -X PUT --data-binary @- http://$LISTEN_ADDRESS:$LISTEN_PORT/upload`;
    assert.equal(
      await app.output(`. /etc/ha-cluster/app.env; for size in 20k 2M; do head -c $size ${large} | ${upload}; done`),
      "503 503",
      "uploads to a disk that something else has filled",
    );
    await app.output(`rm ${UPLOAD_SPOOL_FOLDER}/.other`);
  });
}

for (const [runtime, { folder }] of Object.entries(APPLICATIONS))
  describe(runtime, () => {
    before(async () => {
      const stack = buildServingStack(runtime, { services: SERVICES });
      const rendered = renderCluster({ stack, serverCount: 1, shared: [`${folder}/media`] });
      cluster = await ServingCluster.deploy(rendered, { prepare: mountPausableStorage });
      app = cluster.apps[0]!;
    });
    beforeEach(() => cluster.waitUntilServing());
    after(() => cluster.site.close());

    testSlowClients(folder);
    testBusyWorkers();
    // Apache has enough threads to survive a short pause by itself. The other runtimes share Python's path.
    testStoragePause(folder, ["php", "python"].includes(runtime) ? 60 : 5);
    if (runtime === "python") testFailures("app");
    if (runtime !== "php") return;
    testFailures("app-php");
    testProxyLimits();
  });
