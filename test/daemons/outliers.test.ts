import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { promisify } from "node:util";
import { until } from "../../clients/process/poll.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { dualStack, specOf } from "../support/specs.ts";
import { echoBackends, HaproxySandbox, VIP } from "./harness/haproxySandbox.ts";
import { prepareReleaseRoots, type TestableRelease } from "./harness/roots.ts";

/* The decisions are tested in a simulation, in outlier-rules.test.ts. These tests cover how they reach HAProxy. */

const SCRIPT = join(ROOT, "core/tiers/balancer/server/outliers.pl");
const plan = createPlan(specOf(dualStack({ services: { web: { http: 80 } } })));
const { sessionCookie, servers } = plan.loadBalancers[0]!.haproxy.backends[0]!;
const { address: sickAddress, port, cookie } = servers[0]!;

/** Starts HAProxy, three servers and outliers.pl. */
async function openSite(t: TestContext, release: TestableRelease) {
  let inNetwork: (script: string) => string[];
  const sandbox = await HaproxySandbox.open(plan, (await prepareReleaseRoots())[release], (tree, enter) => {
    inNetwork = enter;
    const mounts = ["/run", "/etc"].map((path) => `mount --bind ${tree.hostPath(path)} ${path}`).join(" && ");
    const [file, ...args] = enter(`exec unshare --mount sh -c '${mounts} && exec perl ${SCRIPT}'`);
    return [...echoBackends(plan)(tree, enter), spawn(file!, args, { stdio: ["ignore", "inherit", "inherit"] })];
  });
  t.after(() => sandbox.close());
  const run = async (script: string): Promise<string> => {
    const [file, ...args] = inNetwork(script);
    return (await promisify(execFile)(file!, args)).stdout;
  };
  const curl = (options: string): Promise<string> =>
    run(`curl -s --max-time 40 -o /dev/null -w '%{http_code} ' ${options} || :`);
  return {
    sandbox,
    run,
    curl,
    setPages: (query: string) => curl(`'http://${sickAddress}:${port}/set-pages?${query}'`),
    /** Sends six requests at a time, until the first server has this status. */
    visitUntil: (status: string) =>
      until(
        `the status ${status}`,
        () => curl(`'http://${VIP}/page?[1-6]'`).then(() => sandbox.statistics("web", "status")[0]),
        (seen) => seen === status,
        { seconds: 60, intervalMs: 500 },
      ),
  };
}

describe("outlier ejection", { concurrency: true }, () => {
  test("a server that fails its pages loses even its own visitors, until it works again", async (t) => {
    const { curl, setPages, visitUntil } = await openSite(t, "debian-12");
    const visitPinned = (): Promise<string> => curl(`-b ${sessionCookie!}=${cookie!} http://${VIP}/page`);
    await setPages("status=500");
    assert.equal(await visitPinned(), "500 ");
    await visitUntil("MAINT");
    assert.equal(await visitPinned(), "200 ");
    await setPages("");
    await visitUntil("UP");
  });

  test("an ejected server returns when it is the last one", async (t) => {
    const { curl, setPages, visitUntil } = await openSite(t, "debian-13");
    await setPages("status=500");
    await visitUntil("MAINT");
    for (const { address } of servers.slice(1)) await curl(`http://${address}:${port}/close`);
    await visitUntil("UP");
  });

  const silences: [TestableRelease, string, string | undefined][] = [
    ["debian-12", "drops all packets", `ip daddr ${sickAddress} drop`],
    ["debian-13", "passes its health check, but answers no page", undefined],
  ];
  for (const [release, name, rule] of silences)
    test(`if a server ${name}, another answers its GET, and its POST is not repeated`, async (t) => {
      const { sandbox, run, curl, setPages } = await openSite(t, release);
      await setPages("after=600");
      const gets = Promise.all([1, 2, 3].map(() => curl(`http://${VIP}/page`)));
      const untilOpen = (count: string): Promise<unknown> =>
        until(
          "a waiting request",
          () => Promise.resolve(sandbox.statistics("web", "scur")[0]),
          (open) => open === count,
        );
      await untilOpen("1");
      for (let each = 0; each < 3; each++) void curl(`-d text http://${VIP}/form`).catch(() => undefined);
      await untilOpen("2");
      if (rule) await run(`nft 'table inet fault { chain in { type filter hook input priority 0; ${rule}; }; }'`);
      assert.deepEqual(await gets, ["200 ", "200 ", "200 "]);
      assert.equal(sandbox.statistics("web", "scur")[0], "1", "the POST keeps waiting");
      await run(`ss --kill dst ${sickAddress}:${port}`);
      await untilOpen("0");
      assert.equal(await run(`curl -s http://${servers[1]!.address}:${port}/posts`), "3");
    });
});
