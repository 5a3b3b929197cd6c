import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { until } from "../../clients/poll";
import { createPlan } from "../../core/plan/plan";
import { findImage } from "../node/harness/image";
import { dualStack, specOf } from "../support/specs";
import { gunicorn } from "./releases/gunicorn";
import { Passage, VIP } from "./releases/passage";

/** Leads whoever came by HTTP to HTTPS, as many frameworks do; says how the others came, and how many health checks it has answered. */
const WSGI = `import os

def application(environ, start_response):
    environ["wsgi.input"].read()
    checks = os.open("/tmp/checks", os.O_CREAT | os.O_APPEND | os.O_WRONLY)
    if environ["PATH_INFO"] == "/healthz":
        os.write(checks, b".")
    elif environ["wsgi.url_scheme"] == "http":
        start_response("302 Found", [("Location", "https://" + environ["HTTP_HOST"] + environ["PATH_INFO"])])
        return []
    answer = "%s %d" % (environ["wsgi.url_scheme"], os.fstat(checks).st_size)
    os.close(checks)
    start_response("200 OK", [("Content-Type", "text/plain")])
    return [answer.encode()]
`;

/** More uploads than there are threads. Each sends the first part of its body, then a letter a second. */
const SLOW = 90;
const TRICKLE = `for fd in $(seq 11 ${10 + SLOW}); do
    eval "exec $fd<>/dev/tcp/${VIP}/80"
    printf "POST / HTTP/1.1\\r\\nHost: www\\r\\nContent-Length: 100000\\r\\n\\r\\n" >&$fd
    head -c 40000 /dev/zero >&$fd
done
trap "" PIPE # of those that are refused
while sleep 1; do for fd in $(seq 11 ${10 + SLOW}); do printf x >&$fd; done; done >/dev/null 2>&1 &
echo $!`;

const OTHER = "192.0.2.67";

describe("an application behind haproxy", () => {
  let passage: Passage;
  before(async () => {
    const web = { http: 80, https: 443, certificate: "www", maxUploadsPerClient: 16 };
    const planned = createPlan(specOf(dualStack({ services: { web } })));
    const release = { "wsgi.py": WSGI, "gunicorn.conf.py": "import errno as gthread\nlimit_request_line = 100\n" };
    passage = await Passage.open(planned, findImage(), gunicorn(planned, release));
  });
  after(() => passage.close());

  test("knows who came by HTTPS, and leads the others there once", () => {
    assert.match(passage.curl(`http://${VIP}/page`), new RegExp(`^location: https://${VIP}/page$`, "im"));
    assert.match(passage.curl(`https://${VIP}/page`), /^HTTP\/\S+ 200 (.*\n)*\nhttps \d+$/);
  });

  test("has the settings that its release brings", () => {
    assert.match(passage.curl(`https://${VIP}/${"x".repeat(50)}`), /^HTTP\/\S+ 200 /);
    assert.match(passage.curl(`https://${VIP}/${"x".repeat(150)}`), /^HTTP\/\S+ 400 /);
  });

  test("with maxUploadsPerClient, answers health checks and other clients while one sends uploads slowly, and everybody when they are over", async () => {
    passage.inside(`ip address add ${OTHER} dev lo`);
    const uploads = passage.inside(`bash -c '${TRICKLE}'`);
    const checks = (): number => Number(/\nhttp (\d+)$/.exec(passage.curl("http://198.51.100.31:8080/healthz"))?.[1]);
    const before = checks();
    await until(
      "more checks of every server",
      () => Promise.resolve(checks()),
      (count) => count >= before + 20,
    );
    assert.deepEqual(await passage.verdicts(), ["L7OK/200", "L7OK/200", "L7OK/200"]);
    for (const scheme of ["http", "https"])
      assert.match(passage.curl(`${scheme}://${VIP}/healthz`, `--interface ${OTHER}`), /^HTTP\/\S+ 200 /);
    assert.match(passage.curl(`https://${VIP}/`), /^HTTP\/\S+ 200 /, "it may ask for what needs no upload");
    // The head alone: a body that haproxy leaves unread resets the connection, at times before curl has read the answer (RFC 9112, 9.6).
    assert.match(passage.curl(`http://${VIP}/healthz`, "-X POST -H Content-Length:100000"), /^HTTP\/\S+ 429 /);
    const upload = "-H Expect: --data-binary @/usr/bin/perl";
    // The same race with a stream of HTTP/2, which curl mostly loses.
    for (const length of ["", "-H Content-Length:", "-X GET", "-X GET -H Content-Length:"])
      assert.match(passage.curl(`https://${VIP}/`, `${upload} ${length}`), /^$|^HTTP\/2 429 /);
    assert.match(passage.curl(`https://${VIP}/`, `--interface ${OTHER} ${upload}`), /^HTTP\/\S+ 200 /);
    passage.inside(`kill ${uploads}`);
    assert.match(passage.curl(`https://${VIP}/`), /^HTTP\/\S+ 200 /);
  });
});
