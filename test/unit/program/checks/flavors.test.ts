import assert from "node:assert/strict";
import { before, test } from "node:test";
import { BOOKWORM, setMockImages, installCloudMocks, findCloudProblems, TRIXIE } from "../../../support/mockCloud.ts";

before(installCloudMocks);

test("a process count that exceeds the flavor's memory is refused, and the error gives the maximum", async () => {
  setMockImages(BOOKWORM, TRIXIE);
  const problems = (runtime: string, capacity: object): ReturnType<typeof findCloudProblems> =>
    findCloudProblems({ appServers: { app: { runtime, port: 8080, ...capacity } } }, []);
  assert.deepEqual(await problems("python", { processes: 43 }), []);
  assert.deepEqual(await problems("python", { processes: 44 }), [
    {
      path: "appServers.app.processes",
      cause: "44 processes need 1012 MiB of memory even with the smallest application, but m1.small has 1000",
      hint: "use at most 43 (fewer if a process needs more than 23 MiB), or a larger `appServers.app.flavor`",
    },
  ]);
  assert.deepEqual(await problems("java", { threads: 400 }), []);
});
