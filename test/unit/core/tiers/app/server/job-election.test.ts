import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { PROTOCOL_TOKENS } from "../../../../../../core/push/scriptConstants.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { readNodeFiles } from "../../../../../../core/push/readNodeFiles.ts";
import { renderJobFiles } from "../../../../../../core/tiers/app/render/jobs.ts";
import { temporaryFolder } from "../../../../../support/folder.ts";
import { dualStack, type RawStack, specOf, WITH_QUORUM_RISK, WITH_WITNESS } from "../../../../../support/specs.ts";

const folder = temporaryFolder();
after(() => folder.remove());

const FIRST_MEMBER = PROTOCOL_TOKENS.STATUS_FIRST_MEMBER;
const { scripts } = readNodeFiles();

/** Answers for the addresses in REACHABLE. No peer is among them. */
const ASK = `#!/bin/sh
case " $REACHABLE " in *" $2 "*) [ "$2" != "$FIRST" ] || echo '${FIRST_MEMBER}'; exit 0 ;; esac
[ "$1" != tcp ] || echo silent; [ "$1" = tcp ]`;

interface Split {
  /** The datacenters on each side, by index. */
  sides?: number[][];
  /** The sides on which the database works. */
  writable?: number[];
  /** The datacenter of Galera's first member. */
  first?: number;
}

/** Returns the sides on which a server that cannot reach its peer wins the election for a job. */
function findWinners(keys: RawStack, { sides = [[0], [1]], writable = [], first }: Split): number[] {
  const spec = specOf(dualStack(keys));
  spec.appServers[0]!.jobs = { tick: { schedule: "* * * * *", command: "true" } };
  const plan = createPlan(spec);
  const balancers = plan.loadBalancers.map(({ internal }) => internal).sort();
  const databases = plan.database!.nodes.map(({ address }) => address);
  const isStatusPortOpen = plan.firewall.flows.database.some(
    ({ port, fromZone }) => port === plan.database!.statusPort && fromZone === "app",
  );
  writeFileSync(join(folder.path, "job-settings"), renderJobFiles(plan, plan.appServers[0]!).at(-1)!.text);
  writeFileSync(join(folder.path, "app.env"), "LISTEN_ADDRESS=self\nDATABASE_HOST=vip\n");
  writeFileSync(join(folder.path, "ask.sh"), ASK, { mode: 0o755 });
  const script = `${scripts["common.sh"]!}
    ${scripts["job-election.sh"]!.replaceAll("/etc/ha-cluster", folder.path)}
    job_read_peer_states() { echo peer unreachable; }
    : >$HERE/claimed; run_election_round tick 60 $HERE/claimed`;
  const wins = (datacenters: number[], side: number): boolean => {
    const reachable = datacenters.map((at) => balancers[at]!);
    if (writable.includes(side)) reachable.push("vip");
    if (writable.includes(side) && isStatusPortOpen) reachable.push(...datacenters.map((at) => databases[at]!));
    const env = {
      PATH: process.env["PATH"],
      HERE: folder.path,
      REACHABLE: reachable.join(" "),
      FIRST: databases[first ?? -1],
    };
    const { status, stderr } = spawnSync("sh", ["-c", script], { env, encoding: "utf8" });
    assert.equal(stderr, "");
    return status === 0;
  };
  return sides.flatMap((datacenters, side) => (wins(datacenters, side) ? side : []));
}

test("of three datacenters, the side with two wins, even without the database", () => {
  assert.deepEqual(findWinners({}, { sides: [[0], [1, 2]], writable: [0] }), [1]);
});

test("of two datacenters without a witness, the first wins, or the one in which the database was recovered", () => {
  assert.deepEqual(findWinners(WITH_QUORUM_RISK, {}), [0]);
  const onlySecond = [[], [1]];
  assert.deepEqual(findWinners(WITH_QUORUM_RISK, { sides: onlySecond, writable: [1] }), [1]);
});

for (const side of [0, 1]) {
  test(`with a witness, datacenter ${side} wins if it has PostgreSQL's primary`, () => {
    assert.deepEqual(findWinners({ ...WITH_WITNESS, database: { engine: "postgresql" } }, { writable: [side] }), [
      side,
    ]);
  });

  test(`with a witness, datacenter ${side} wins if it has Galera's first member, even if both can write`, () => {
    for (const writable of [[side], [0, 1]])
      assert.deepEqual(findWinners(WITH_WITNESS, { writable, first: side }), [side]);
  });
}
