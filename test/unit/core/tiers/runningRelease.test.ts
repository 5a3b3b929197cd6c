import assert from "node:assert/strict";
import { test } from "node:test";
import { type ServerReleases, planReleaseSwitch } from "../../../../core/tiers/app/runningRelease";

const on = (name: string, runs: string, previous?: string): ServerReleases => ({
  ...{ name, runs, has: ["new", "old", "older"] },
  ...(previous !== undefined && { previous }),
});

test("all servers switch to the same release, and a server that lacks it does not block the others", () => {
  const all = [on("app1", "new", "old"), on("app2", "new", "old"), { ...on("app3", "new"), has: ["new"] }];
  const [first, second, third] = all;
  const found = { release: "old", servers: [first, second], without: [third] };
  assert.deepEqual(planReleaseSwitch("previous", all), found);
  assert.deepEqual(planReleaseSwitch("old", all), found);
  assert.equal(planReleaseSwitch("gone", all), "there is no release gone on app1, app2, app3");
});

test("switching to `previous` is refused if the servers have different previous releases", () => {
  const stopped = [on("app1", "new", "old"), on("app2", "old", "older")];
  const refused = "previous is not the same release on all servers; specify the release by name";
  assert.equal(planReleaseSwitch("previous", stopped), refused);
  const repeated = [on("app1", "old", "new"), on("app2", "new", "old")];
  assert.equal(planReleaseSwitch("previous", repeated), refused);
  assert.deepEqual(planReleaseSwitch("old", repeated), { release: "old", servers: repeated, without: [] });
});
