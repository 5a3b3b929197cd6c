import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { findImage } from "../machines/harness/image.ts";
import { dualStack, specOf } from "../support/specs.ts";
import { gunicornBackends } from "./harness/gunicorn.ts";
import { HaproxySandbox, VIP } from "./harness/haproxySandbox.ts";

/** Redirects HTTP to HTTPS, as many frameworks do. Other responses contain the scheme and the health check count. */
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

/** More uploads than there are threads. Each sends the first part of its body, then one byte per second. */
const SLOW_UPLOAD_COUNT = 90;
const SLOW_UPLOAD_SCRIPT = `for fd in $(seq 11 ${10 + SLOW_UPLOAD_COUNT}); do
    eval "exec $fd<>/dev/tcp/${VIP}/80"
    printf "POST / HTTP/1.1\\r\\nHost: www\\r\\nContent-Length: 100000\\r\\n\\r\\n" >&$fd
    head -c 40000 /dev/zero >&$fd
done
trap "" PIPE # writing to a rejected upload raises SIGPIPE
while sleep 1; do for fd in $(seq 11 ${10 + SLOW_UPLOAD_COUNT}); do printf x >&$fd; done; done >/dev/null 2>&1 &
echo $!`;

const OTHER_CLIENT = "192.0.2.67";

describe("an application behind haproxy", () => {
  let sandbox: HaproxySandbox;
  before(async () => {
    const web = { http: 80, https: 443, certificate: "www", maxUploadsPerClient: 16 };
    const planned = createPlan(specOf(dualStack({ services: { web } })));
    const release = { "wsgi.py": WSGI, "gunicorn.conf.py": "import errno as gthread\nlimit_request_line = 100\n" };
    sandbox = await HaproxySandbox.open(planned, findImage("debian-12"), gunicornBackends(planned, release));
  });
  after(() => sandbox.close());

  test("sees the client's scheme, so its redirect to HTTPS does not loop", () => {
    assert.match(sandbox.curl(`http://${VIP}/page`), new RegExp(`^location: https://${VIP}/page$`, "im"));
    assert.match(sandbox.curl(`https://${VIP}/page`), /^HTTP\/\S+ 200 (.*\n)*\nhttps \d+$/);
  });

  test("uses the gunicorn settings of its release", () => {
    assert.match(sandbox.curl(`https://${VIP}/${"x".repeat(50)}`), /^HTTP\/\S+ 200 /);
    assert.match(sandbox.curl(`https://${VIP}/${"x".repeat(150)}`), /^HTTP\/\S+ 400 /);
  });

  test("with maxUploadsPerClient, keeps serving health checks and other clients during one client's slow uploads", async () => {
    sandbox.run(`ip address add ${OTHER_CLIENT} dev lo`);
    const uploads = sandbox.run(`bash -c '${SLOW_UPLOAD_SCRIPT}'`);
    const checks = (): number => Number(/\nhttp (\d+)$/.exec(sandbox.curl("http://198.51.100.31:8080/healthz"))?.[1]);
    const before = checks();
    await until(
      "20 more health checks",
      () => Promise.resolve(checks()),
      (count) => count >= before + 20,
    );
    assert.deepEqual(await sandbox.healthCheckResults(), ["L7OK/200", "L7OK/200", "L7OK/200"]);
    for (const scheme of ["http", "https"])
      assert.match(sandbox.curl(`${scheme}://${VIP}/healthz`, `--interface ${OTHER_CLIENT}`), /^HTTP\/\S+ 200 /);
    assert.match(sandbox.curl(`https://${VIP}/`), /^HTTP\/\S+ 200 /, "requests without a body must not be limited");
    // Send only the headers. An unread body makes HAProxy reset the connection, sometimes before curl has read the
    // response (RFC 9112, section 9.6).
    assert.match(sandbox.curl(`http://${VIP}/healthz`, "-X POST -H Content-Length:100000"), /^HTTP\/\S+ 429 /);
    const upload = "-H Expect: --data-binary @/usr/bin/perl";
    // HTTP/2 streams have the same race, and curl usually sees the reset first.
    for (const length of ["", "-H Content-Length:", "-X GET", "-X GET -H Content-Length:"])
      assert.match(sandbox.curl(`https://${VIP}/`, `${upload} ${length}`), /^$|^HTTP\/2 429 /);
    assert.match(sandbox.curl(`https://${VIP}/`, `--interface ${OTHER_CLIENT} ${upload}`), /^HTTP\/\S+ 200 /);
    sandbox.run(`kill ${uploads}`);
    assert.match(sandbox.curl(`https://${VIP}/`), /^HTTP\/\S+ 200 /);
  });
});
