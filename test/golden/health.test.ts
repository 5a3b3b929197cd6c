import assert from "node:assert/strict";
import { before, describe, test, type TestContext } from "node:test";
import { withRelaxedChecks } from "../../core/diff/healthTransition";
import { until } from "../../clients/poll";
import { createPlan, type Plan } from "../../core/plan/plan";
import { existing, specOf } from "../support/specs";
import { Passage, VIP } from "./releases/passage";
import { type Reader, READERS, readerRoots } from "./releases/roots";

let roots: Record<Reader, string>;
before(async () => {
  roots = await readerRoots();
});

function setHealth(passage: Passage, query: string): void {
  assert.match(passage.curl(`http://198.51.100.31:8080/set-health?${query}`), /^HTTP\/1\.1 200 /);
}

/** Waits until the last check of every server has this result. */
async function expectVerdict(passage: Passage, verdict: string): Promise<void> {
  await until(
    `all checks to end with ${verdict}`,
    () => passage.verdicts(),
    (all) => all.every((each) => each === verdict),
  );
}

async function expectHomePage(passage: Passage, status: number): Promise<void> {
  await until(
    `the home page to return ${status}`,
    () => Promise.resolve(passage.curl(`http://${VIP}/`)),
    (response) => response.startsWith(`HTTP/1.1 ${status} `),
  );
}

for (const release of READERS) {
  const planWith = (healthCheck: object): Plan =>
    createPlan(specOf(existing(release, { services: { web: { http: 80, healthCheck } } })));

  const open = async (t: TestContext, planned: Plan): Promise<Passage> => {
    const passage = await Passage.open(planned, roots[release]);
    t.after(() => passage.close());
    return passage;
  };

  describe(`${release}: health checks`, () => {
    test("the default check accepts 301, 401, 403 and 404, but not 400 or 500", async (t) => {
      const passage = await open(t, planWith({}));
      for (const verdict of ["L7OK/301", "L7OK/401", "L7OK/403", "L7OK/404", "L7STS/400", "L7STS/500"]) {
        setHealth(passage, `status=${verdict.slice(-3)}`);
        await expectVerdict(passage, verdict);
        await expectHomePage(passage, verdict.startsWith("L7OK") ? 200 : 503);
      }
    });

    test("a check with a path rejects 404 and applies its own timeout", async (t) => {
      const passage = await open(t, planWith({ path: "/healthz", timeout: 1 }));
      setHealth(passage, "status=404");
      await expectVerdict(passage, "L7STS/404");
      setHealth(passage, "after=1.5");
      await expectVerdict(passage, "L7TOUT/");
    });

    test("a health endpoint may take 2.5 s, and a silent server still fails within the interval", async (t) => {
      const passage = await open(t, planWith({}));
      setHealth(passage, "status=202&after=2.5");
      await expectVerdict(passage, "L7OK/202");
      await expectHomePage(passage, 200);
      passage.inside(
        "nft 'add table ip off; add chain ip off in { type filter hook input priority 0; }; add rule ip off in tcp dport 8080 tcp flags == syn drop'",
      );
      await expectVerdict(passage, "L4TOUT/");
      for (const duration of passage.statistics("web", "check_duration")) assert.ok(Number(duration) < 2000, duration);
    });

    test("rise and fall set the number of checks", async (t) => {
      const passage = await open(t, planWith({ rise: 4, fall: 5 }));
      const expectStatus = (status: RegExp): Promise<string[]> =>
        until(
          `a server status like ${String(status)}`,
          () => Promise.resolve(passage.statistics("web", "status")),
          (all) => all.every((each) => status.test(each)),
        );
      await expectStatus(/^UP$/);
      setHealth(passage, "status=500");
      await expectStatus(/^UP \d\/5$/);
      await expectStatus(/^DOWN$/);
      setHealth(passage, "status=200");
      await expectStatus(/^DOWN \d\/4$/);
    });

    test("during a transition, a release that lacks the new path stays up", async (t) => {
      const planned = planWith({ path: "/ready?status=410", status: 204 });
      const transition = { backends: ["web"], earlier: [], label: "" };
      planned.loadBalancers = planned.loadBalancers.map((node) => withRelaxedChecks(node, transition));
      await expectVerdict(await open(t, planned), "L7OK/410");
    });
  });
}
