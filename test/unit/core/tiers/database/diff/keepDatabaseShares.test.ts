import assert from "node:assert/strict";
import { test } from "node:test";
import { createPlan, type Plan } from "../../../../../../core/plan/plan.ts";
import { ServerConfig } from "../../../../../../core/state/ServerFiles.ts";
import { bundleFiles } from "../../../../../../core/push/render/bundle.ts";
import { file } from "../../../../../../core/base/file.ts";
import { DATABASE_SHARE_FILE } from "../../../../../../core/tiers/app/capacity.ts";
import { keepDatabaseShares } from "../../../../../../core/tiers/database/diff/keepDatabaseShares.ts";
import { dualStack, specOf } from "../../../../../support/specs.ts";

/** Plans groups with these numbers of servers in each of three datacenters, on top of a deployed plan. */
function deploy(sizes: number[], before?: Plan, database = {}): Plan {
  const appServers = Object.fromEntries(sizes.map((perDatacenter, at) => ["abcdef"[at]!, { perDatacenter }]));
  const plan = createPlan(specOf(dualStack({ appServers, database, services: { web: { http: 80, servers: "a" } } })));
  const configs = (before?.appServers ?? []).map(
    ({ id, databaseShare }) =>
      [id, new ServerConfig(bundleFiles([file(DATABASE_SHARE_FILE, `${databaseShare!}\n`)]))] as const,
  );
  return keepDatabaseShares(plan, { configs: Object.fromEntries(configs) });
}

const listShares = ({ appServers }: Plan): number[] => [
  ...new Map(
    appServers.toSorted((a, b) => a.group.localeCompare(b.group)).map((each) => [each.group, each.databaseShare!]),
  ).values(),
];

test("a group that grows makes do with what the others leave, and the next run changes nothing", () => {
  const built = deploy([1, 1]);
  const grown = deploy([2, 1], built);
  assert.deepEqual([built, grown, deploy([2, 1], grown)].map(listShares), [
    [65, 65],
    [39, 65],
    [39, 65],
  ]);
});

test("the others give way only if a new group's minimum exceeds what is left", () => {
  const three = deploy([1, 1, 1], deploy([1, 1]));
  assert.deepEqual(listShares(three), [39, 39, 39]);
  assert.deepEqual(listShares(deploy([1, 1, 1, 1], three)), [39, 39, 39, 26]);
});

test("the shares follow the connection limit", () => {
  const raised = deploy([1, 1], deploy([1, 1]), { settings: { max_connections: 1000 } });
  assert.deepEqual([raised, deploy([1, 1], raised)].map(listShares), [
    [143, 143],
    [65, 65],
  ]);
});
