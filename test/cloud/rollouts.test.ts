import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { requestFromClient } from "../../dev/harness/http.ts";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { type StackFile } from "../../dev/harness/stackFile.ts";
import { temporaryFolder } from "../support/folder.ts";
import { writeRelease } from "../support/sampleReleases.ts";
import { cluster, lab, openTestStack, stackFile, runCli } from "./harness/support.ts";
import { withoutFailedRequests } from "./harness/withoutFailedRequests.ts";

describe("rollouts without failed requests", () => {
  const folder = temporaryFolder();

  after(() => folder.remove());

  const fetchReleaseBodies = async (): Promise<Set<string>> => {
    const bodies = new Set<string>();
    for (let count = 0; count < 9; count++)
      bodies.add((await requestFromClient(lab, cluster.url("ipv4", "/release"))).body);
    return bodies;
  };

  test("new VRRP timers and a release", async (t) => {
    const stack = await openTestStack(withNewRelease(stackFile()), folder.path);
    const { vrrpHistory } = await withoutFailedRequests(t, () => stack.up());
    assert.ok(vrrpHistory.handovers > 0, "the active load balancer must hand over");
    assert.deepEqual(await fetchReleaseBodies(), new Set(["of the tests"]));
  });

  test("`release --to previous` rolls the release back", async (t) => {
    const stack = await openTestStack(withNewRelease(stackFile()), folder.path);
    await withoutFailedRequests(t, async () => {
      const { code, stdout, stderr } = await runCli("release", stack, "--to", "previous");
      assert.equal(code, 0, stderr);
      return stdout;
    });
    assert.ok(!(await fetchReleaseBodies()).has("of the tests"));
  });

  function withNewRelease(file: StackFile): StackFile {
    const release = join(folder.path, "shop");
    writeRelease(release, {
      "sample.py": readFileSync(join(ROOT, "core/tiers/app/python/sample/wsgi.py"), "utf8"),
      "wsgi.py": `import sample
def application(environ, start):
    if environ["PATH_INFO"] != "/release":
        return sample.application(environ, start)
    start("200 OK", [])
    return [b"of the tests"]
`,
    });
    return file.set("vrrp", { advertInterval: 2 }).set("appServers.app.release", release);
  }
});
