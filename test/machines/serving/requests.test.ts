import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { run } from "../harness/shell.ts";
import { PRIVATE_FILE, PROBE_APPLICATIONS } from "./harness/probeApplications.ts";
import { renderCluster } from "./harness/renderCluster.ts";
import { buildServingStack, ServingCluster, SITE_URL } from "./harness/servingCluster.ts";

// What a client sees of unusual requests and responses, through the load balancer and the server's proxy.

const IMAGE = process.env["HA_CLUSTER_IMAGE"] ?? "debian-13";
const HTTPS_URL = SITE_URL.replace("http", "https");
const REPORT_PATH = "/srv/app/current/private/report.txt";

let cluster: ServingCluster;

function useCluster(name: string, images = { balancer: IMAGE, apps: IMAGE }): void {
  before(async () => {
    const { group, files } = PROBE_APPLICATIONS[name]!;
    const stack = buildServingStack(String(group["runtime"]), {
      appServers: { app: group },
      haproxy: { maxHeaderSize: 32_768 },
    });
    const options = { files: { ...files, ...PRIVATE_FILE }, images };
    cluster = await ServingCluster.deploy(renderCluster({ stack, serverCount: 1 }), options);
  });
  after(() => cluster.site.close());
}

async function runAsClient(script: string): Promise<string> {
  const [file, args] = cluster.client.wrapCommand("sh", "-c", script);
  return (await run([file, ...args])).stdout;
}

/** Returns the body and the status. */
const ask = (path: string, options = ""): Promise<string> =>
  runAsClient(`curl -sk -m 15 -w ' %{http_code}' ${options} '${HTTPS_URL}${path}'`);

const readLog = (): Promise<string> => cluster.apps[0]!.output("journalctl -o cat");
const waitForLog = (text: string): Promise<string> => until(text, readLog, (log) => log.includes(text));

/** The earlier requests leave connections that the last one could reuse. */
async function assertRunsOnce(id: string, version: string, options: string): Promise<void> {
  await cluster.waitUntilServing();
  const common = `-sk -m 30 --${version} -o /dev/null`;
  const earlier = [`${common} -d a ${HTTPS_URL}`, `${common} ${HTTPS_URL}`, `${common} ${HTTPS_URL}`];
  const last = `${common} -w '%{http_code}' ${options} '${HTTPS_URL}/pay?${id}'`;
  const status = await runAsClient(`seq 20000 | curl ${[...earlier, last].join(" --next ")}`);
  const runs = (await waitForLog(`paid ${id}`)).split(`paid ${id}`).length - 1;
  assert.deepEqual({ id, status, runs }, { id, status: "502", runs: 1 });
  // The load balancer may not have noticed yet that the application is restarting.
  await until(
    "a page",
    () => cluster.get("/"),
    (body) => body === "page",
    { seconds: 90 },
  );
}

function testCrashes(): void {
  test("a request that changes something runs once if the process dies, and gets a 502", async () => {
    await assertRunsOnce("h1", "http1.1", "-d amount=5");
    await assertRunsOnce("h2", "http2", "-d amount=5");
    await assertRunsOnce("upload", "http2", "-X PUT --data-binary @-");
  });
}

async function assertRefusesFile(header: string, path: string): Promise<void> {
  const response = await ask(`/send?${header}=${path}`, "-i");
  assert.match(response, / 502$/, path);
  assert.ok(!response.includes(path), response);
  await waitForLog(path);
}

function testHeaders(): void {
  test("a response may have 300 headers or one of 20 kB, and a request 300 headers", async () => {
    assert.equal((await ask("/headers?300", "-i")).match(/^x-big-\d+: a/gm)?.length, 300);
    assert.equal(/^x-big: (a*)\r$.*page 200$/ms.exec(await ask("/long?20000", "-i"))?.[1]?.length, 20_000);
    assert.equal(await ask("/", "$(seq -f '-H X-%g:a' 300)"), "page 200");
  });
}

function testUnsupportedFileHeaders(...headers: string[]): void {
  test(`${headers.join(" or ")} gives a 502 and a log line`, async () => {
    for (const header of headers) await assertRefusesFile(header, `/files/${header}.bin`);
  });
}

function testAccelRedirect(): void {
  test("X-Accel-Redirect sends a static or private file, and nothing outside the application's folders", async () => {
    assert.equal(await ask(`/send?X-Accel-Redirect=${REPORT_PATH}`), "report 200");
    assert.equal(await ask(`/send?X-Accel-Redirect=${REPORT_PATH}`, "-r 0-2"), "rep 206");
    assert.match(await ask("/send?X-Accel-Redirect=/files/site.css"), /^x{10000} 200$/);
    for (const path of ["/etc/passwd", "/missing.bin", "/srv/app/current/private"])
      await assertRefusesFile("X-Accel-Redirect", path);
    assert.doesNotMatch(await ask("/send?X-Accel-Redirect=/srv/app/../../etc/passwd"), /root:/);
    for (const path of [REPORT_PATH, `/.accel-redirect${REPORT_PATH}`]) assert.doesNotMatch(await ask(path), /^report/);
  });
}

describe("php", () => {
  useCluster("php");
  testHeaders();
  testUnsupportedFileHeaders("X-Accel-Redirect");

  test("X-Sendfile sends a file of the release, and no other", async () => {
    assert.equal(await ask(`/send?X-Sendfile=${REPORT_PATH}`), "report 200");
    assert.equal(await ask(`/send?X-Sendfile=${REPORT_PATH}`, "-r 0-2"), "rep 206");
    for (const path of ["/etc/passwd", "/srv/app/../../etc/group"]) await assertRefusesFile("X-Sendfile", path);
  });

  test("many concurrent responses may have a long header", async () => {
    const requests = `-sk -Z --parallel-max 100 -w '%{http_code} ' '${HTTPS_URL}/long?[9000-10999]'`;
    assert.equal((await runAsClient(`curl ${requests}`)).match(/200 /g)?.length, 2000);
  });

  test("the application's own 404 and 503 reach the client", async () => {
    for (const status of [404, 503]) {
      const response = await ask(`/status?${status}`, "-i");
      assert.match(response, new RegExp(`page ${status}$`));
      assert.doesNotMatch(response, /x-no-response/);
    }
  });

  testCrashes();
});

describe("python", () => {
  useCluster("python");
  testHeaders();
  testUnsupportedFileHeaders("X-Accel-Redirect", "X-Sendfile");
  testCrashes();

  test("a POST gets a 502 if the server's proxy dies", async () => {
    const app = cluster.apps[0]!;
    await app.output("systemctl kill -s STOP app");
    const killed = until(
      "the request to reach the proxy",
      () => app.output("/opt/ha-cluster/ask.sh unix /run/app-static/admin.sock 'show sess'"),
      (sessions) => sessions.includes("be=once"),
    ).finally(() => app.output("systemctl kill -s KILL app-static; systemctl kill -s CONT app"));
    const file = `-sk -o /dev/null ${HTTPS_URL}/files/site.css`;
    const post = `-sk -o /dev/null -w '%{http_code}' -d a ${HTTPS_URL}`;
    assert.equal(await runAsClient(`curl ${file} --next ${file} --next ${post}`), "502");
    await killed;
  });
});

describe("rails", () => {
  useCluster("rails");
  testHeaders();
  testAccelRedirect();
  testCrashes();
});

describe("java", () => {
  useCluster("java");
  testHeaders();
  testCrashes();
});

describe("command", () => {
  useCluster("command");
  testHeaders();
  testUnsupportedFileHeaders("X-Sendfile");

  test("each event of a stream is passed on by itself", async () => {
    // Held back, the events of 200 ms would arrive together.
    const script = `curl -sN --raw --trace-ascii - -o /dev/null '${SITE_URL}/stream?40' | grep -c '^<= Recv data'`;
    await until(
      "a stream in many parts",
      () => runAsClient(script),
      (count) => Number(count) > 30,
      { seconds: 20 },
    );
  });

  test("pages answer while 200 streams are open", async () => {
    const streams = await cluster.withClients(
      { kind: "download", url: `${SITE_URL}/stream?200`, count: 200 },
      async () => {
        assert.equal(await ask("/"), "page 200");
        const readOpenStreams = "ss -Htn state established 'sport = :9202' | wc -l";
        assert.ok(Number(await cluster.apps[0]!.output(readOpenStreams)) >= 200);
      },
    );
    assert.equal(streams["200"], 180);
  });

  test("103 Early Hints holds up neither its own request nor the next", async () => {
    for (const options of ["", "--http1.1", "-d @/etc/services -d @/etc/services"]) {
      assert.match(await ask("/hints", `-i ${options}`), /^HTTP\S+ 103 .*rel=preload.*page 200$/s);
      assert.equal(await ask("/next", options), "page 200");
    }
    assert.match(await ask("/hints", "-I"), / 200$/);
  });

  testCrashes();
});

// Each HAProxy version decides differently when to close a connection without a response.
for (const [balancer, apps] of [
  ["debian-12", "debian-12"],
  ["debian-12", "debian-13"],
] as const)
  describe(`a load balancer on ${balancer}, and servers on ${apps}`, () => {
    useCluster("python", { balancer, apps });
    testCrashes();
  });
