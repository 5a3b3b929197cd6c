import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { KEEP_ALIVE_SECONDS } from "../../core/tiers/app/runtime.ts";
import { findImage } from "../machines/harness/image.ts";
import { dualStack, specOf } from "../support/specs.ts";
import { gunicornBackends } from "./harness/gunicorn.ts";
import { HaproxySandbox, VIP } from "./harness/haproxySandbox.ts";

/** Never reads the request body, and sends a response body even for HEAD. */
const WSGI = `import os

def application(environ, start_response):
    start_response("200 OK", [])
    return [("pid=%d port=%s " % (os.getpid(), environ["REMOTE_PORT"])).encode()]
`;

describe("keep-alive between HAProxy and gunicorn", () => {
  let sandbox: HaproxySandbox;
  before(async () => {
    // Like the HAProxy on an application server, this one has a single thread.
    const haproxy = { extraLines: { global: ["nbthread 1"] } };
    const planned = createPlan(specOf(dualStack({ haproxy, services: { web: { http: 80, httpReuse: "always" } } })));
    const release = {
      "wsgi.py": WSGI,
      "gunicorn.conf.py": `import os\nmax_requests = 60\npidfile = "/%s.pid" % os.environ["DATACENTER"]\n`,
    };
    sandbox = await HaproxySandbox.open(planned, findImage(), gunicornBackends(planned, release));
  });
  after(() => sandbox.close());

  // This test comes first, because a worker also closes the connection when it reaches max_requests or reloads.
  test("gunicorn closes the connection after HEAD, and for clients of a TCP service", () => {
    const requests = ["-H X-Forwarded-Proto:http", "-I -H X-Forwarded-Proto:http", ""];
    assert.deepEqual(
      requests.map((options) => /^Connection: (.*)/m.exec(sandbox.curl("http://198.51.100.31:8080/", options))?.[1]),
      ["keep-alive", "close", "close"],
    );
  });

  test("no POST fails while workers exit for a reload or max_requests, and HAProxy closes idle connections first", async () => {
    const output = sandbox.run(
      `(sleep 0.1; kill -HUP ${sandbox.tree.read("/dc1.pid").trim()}) &
      curl -sZ --parallel-max 12 -m 30 -d body -w 'status=%{http_code} ' 'http://${VIP}/[1-600]'`,
    );
    assert.equal(output.match(/status=200/g)?.length, 600);
    assert.ok(new Set(output.match(/pid=\d+/g)).size > 6, "workers were replaced");
    assert.ok(new Set(output.match(/port=\d+/g)).size < 300, "connections were reused");
    await until(
      "HAProxy to close its idle connections",
      () => Promise.resolve(sandbox.statistics("web", "srv_icur").join()),
      (counts) => counts === "0,0,0",
      { seconds: KEEP_ALIVE_SECONDS / 2 },
    );
  });
});
