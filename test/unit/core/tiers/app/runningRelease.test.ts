import assert from "node:assert/strict";
import { test } from "node:test";
import {
  nameNextRebuild,
  type ServerReleases,
  planReleaseSwitch,
} from "../../../../../core/tiers/app/runningRelease.ts";

const serverWithRelease = (name: string, running: string, previous?: string): ServerReleases => ({
  ...{ name, running, installed: ["new", "old", "older"] },
  ...(previous !== undefined && { previous }),
});

test("all servers switch to the same release, and a server that lacks it does not block the others", () => {
  const all = [
    serverWithRelease("app1", "new", "old"),
    serverWithRelease("app2", "new", "old"),
    { ...serverWithRelease("app3", "new"), installed: ["new"] },
  ];
  const [first, second, third] = all;
  const found = { release: "old", servers: [first, second], missingOn: [third] };
  assert.deepEqual(planReleaseSwitch("previous", all), found);
  assert.deepEqual(planReleaseSwitch("old", all), found);
  assert.equal(planReleaseSwitch("gone", all), "there is no release gone on app1, app2, app3");
});

test("switching to `previous` is refused if the servers have different previous releases", () => {
  const stopped = [serverWithRelease("app1", "new", "old"), serverWithRelease("app2", "old", "older")];
  const refused = "previous is not the same release on all servers; specify the release by name";
  assert.equal(planReleaseSwitch("previous", stopped), refused);
  const repeated = [serverWithRelease("app1", "old", "new"), serverWithRelease("app2", "new", "old")];
  assert.equal(planReleaseSwitch("previous", repeated), refused);
  assert.deepEqual(planReleaseSwitch("old", repeated), { release: "old", servers: repeated, missingOn: [] });
});

test("a rebuild gets a number that no server has used for that release", () => {
  assert.equal(nameNextRebuild("shop-1", ["shop-1", "shop-12.r4", "sample"]), "shop-1.r1");
  assert.equal(nameNextRebuild("shop-1.r9", ["shop-1.r9", "shop-1.r10"]), "shop-1.r11");
  assert.equal(nameNextRebuild("my.r2-1", ["my.r2-1"]), "my.r2-1.r1");
});
