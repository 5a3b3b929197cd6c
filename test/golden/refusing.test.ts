import assert from "node:assert/strict";
import { test } from "node:test";
import { createPlan } from "../../core/plan/plan";
import { FEATURES_BY_RELEASE } from "../../core/plan/releases";
import { dualStack, specOf } from "../support/specs";
import { Passage, VIP } from "./releases/passage";
import { type Reader, READERS, readerRoots } from "./releases/roots";

/** More requests than two servers handle concurrently. */
const REQUESTS = 30;

/** Returns the response statuses when one server has just closed its port, as in a deploy, and the others are busy. */
async function answers(release: Reader, observed: boolean): Promise<string[]> {
  const planned = createPlan(specOf(dualStack()));
  for (const { haproxy } of planned.loadBalancers) {
    haproxy.release = FEATURES_BY_RELEASE[release].haproxy;
    // Prevent health checks from detecting the closed port.
    haproxy.timers = { ...haproxy.timers, inter: 3600 };
    // Databases only run behind Debian 12's haproxy or a later one.
    for (const frontend of haproxy.frontends) delete frontend.clientKeepalive;
    for (const backend of haproxy.backends) {
      if (backend.check.kind === "http") backend.check.interval = 3600;
      // Older HAProxy versions do not support these settings.
      delete backend.uploads;
      delete backend.headers;
      if (!observed) delete backend.errorLimit;
    }
  }
  const passage = await Passage.open(planned, (await readerRoots())[release]);
  try {
    const { internal, port } = planned.appServers[0]!;
    assert.match(passage.curl(`http://${internal}:${port}/close`), /^HTTP\S+ 200/);
    const asked = `'http://${VIP}/[1-${REQUESTS}]?after=1'`;
    return passage
      .inside(`curl -sZ --parallel-immediate --max-time 20 -o /dev/null -w '%{http_code}\\n' ${asked}`)
      .trim()
      .split("\n");
  } finally {
    await passage.close();
  }
}

for (const release of READERS)
  test(`${release}: requests wait for a busy server rather than go to one that refuses them`, async () => {
    assert.deepEqual(await answers(release, true), Array<string>(REQUESTS).fill("200"));
  });

test("without the error limit, retries alone leave some requests with a 503", async () => {
  assert.ok((await answers("debian-12", false)).includes("503"));
});
