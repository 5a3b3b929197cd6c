import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { buildAptArchive } from "../../cloud/examples/downloads.ts";
import { AppUnderTest } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";

const FILES = {
  "main.py": `async def app(scope, receive, send):
    if scope["type"] == "websocket":
        await receive()
        await send({"type": "websocket.accept"})
        return await receive()
    assert scope["type"] == "http"
    size, event = 0, {"more_body": True}
    while event.get("more_body"):
        event = await receive()
        size += len(event["body"])
    await send({"type": "http.response.start", "status": 200, "headers": [(b"content-type", b"text/plain")]})
    await send({"type": "http.response.body", "body": f"app {scope['scheme']} {scope['raw_path'].decode()} {size}".encode()})
`,
  "assets/site.css": "one",
  "public/robots.txt": "robots",
  "public/intro.md": "",
  "public/page.html": "",
  "public/.well-known/apple-app-site-association": "",
  "public/.env": "secret",
};
const KEYS = { asgi: "main:app", static: { "/static": "assets", "/": "./public/" } };

const WEBSOCKET_HEADERS = [
  "Connection: upgrade",
  "Upgrade: websocket",
  "Sec-WebSocket-Version: 13",
  "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==",
];

let site: Site;
let app: AppUnderTest;

before(async () => {
  const archive = await buildAptArchive(["python3-uvicorn"]);
  site = Site.open();
  app = await AppUnderTest.boot(site, "python", archive);
  assertDone(await app.deploy(KEYS, FILES));
});
after(() => site.close());

test("static files are served while the application is frozen", async () => {
  await app.machine.output("systemctl kill -s STOP app");
  try {
    assert.equal(await app.request("/static/site.css?v=1", "-w ' %{content_type}'"), "one text/css; charset=utf-8");
    assert.equal(await app.request("/robots.txt"), "robots");
  } finally {
    await app.machine.output("systemctl kill -s CONT app");
  }
});

test("text files are sent as UTF-8, but pages and the application's responses keep their own encoding", async () => {
  const types = {
    "/intro.md": "text/markdown; charset=utf-8",
    "/.well-known/apple-app-site-association": "application/json; charset=utf-8",
    "/page.html": "text/html",
    "/static/missing.txt": "text/plain",
  };
  for (const [path, type] of Object.entries(types))
    assert.equal(await app.request(path, "-o /dev/null -w %{content_type}"), type);
});

test("all other requests reach the application unchanged", async () => {
  for (const path of [
    "/",
    "/static",
    "/static/",
    "/static/no",
    "/.env",
    "/static../main.py",
    "/static/../main.py",
    "/a%2Fb//c",
  ])
    assert.equal(await app.request(path), `app http ${path} 0`);
  await app.machine.output("head -c 20000000 /dev/zero >/root/upload");
  const upload = "-H 'X-Forwarded-Proto: https' --data-binary @/root/upload";
  assert.equal(await app.request("/upload", upload), "app https /upload 20000000");
});

test("100 WebSockets do not count as concurrent requests", async () => {
  const handshake = ["GET /hold HTTP/1.1", "Host: www", "X-Forwarded-For: 192.0.2.7", ...WEBSOCKET_HEADERS, "", ""];
  const script = `. /etc/ha-cluster/app.env
for _ in $(seq 100); do
  exec {fd}<>/dev/tcp/$LISTEN_ADDRESS/$LISTEN_PORT
  printf '${handshake.join("\\r\\n")}' >&$fd
  read -r -t 10 _ status _ <&$fd && echo $status || break
done`;
  assert.equal((await app.machine.run("bash", script)).text, "101\n".repeat(100));
});

test("a client of a TCP service cannot keep its connection open, which would delay a restart", async () => {
  assert.match(await app.request("/", "-i"), /^connection: close/im);
});

test("the port is closed while the application is down, and serves again after a crash or a reboot", async () => {
  const waitForResponse = (pattern: RegExp) =>
    until(
      String(pattern),
      () => app.request().catch(String),
      (text) => pattern.test(text),
      { seconds: 60 },
    );
  await app.machine.output("systemctl kill -s KILL app");
  await waitForResponse(/Failed to connect/);
  await waitForResponse(/^app/);
  app.machine.powerOff();
  await app.machine.powerOn();
  await waitForResponse(/^app/);
  assert.equal(await app.machine.output("systemctl is-active nginx || :"), "inactive");
});

test("a new release serves its own files, and `static` can be removed", async () => {
  const files = { ...FILES, "assets/site.css": "two" };
  assertDone(await app.deploy(KEYS, files));
  assert.equal(await app.request("/static/site.css"), "two");
  assertDone(await app.deploy({ asgi: KEYS.asgi }, files));
  assert.equal(await app.request("/robots.txt"), "app http /robots.txt 0");
});

test("a `command` that keeps exiting is rolled back with its error, and so are the added static folders", async () => {
  const { stderr } = await app.deploy(
    { command: "echo no config; seq 99; sleep 1; exit 1", static: KEYS.static },
    FILES,
  );
  assert.match(stderr, /keeps exiting.*\n +no config\n.*restored and applied/s);
  assert.equal(await app.request("/robots.txt"), "app http /robots.txt 0");
});

test("a `command` that ignores $PORT and listens on the group's port still serves", async () => {
  assertDone(await app.deploy({ command: "python3 -m uvicorn main:app --host 0.0.0.0 --port 8080" }, FILES));
  assert.equal(await app.request(), "app http / 0");
  assert.match(await app.machine.output("journalctl -u app-static"), /listens on port 8080 itself/);
});
