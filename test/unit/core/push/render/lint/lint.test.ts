import assert from "node:assert/strict";
import { test } from "node:test";
import { OS_RELEASES } from "../../../../../../core/hosts/hosts.ts";
import type { Problem } from "../../../../../../core/config/problems.ts";
import { createPlan, type Plan } from "../../../../../../core/plan/plan.ts";
import { renderServerFiles } from "../../../../../../core/push/render/serverFiles.ts";
import { checkRenderedFiles } from "../../../../../../core/push/render/lint/lint.ts";
import { fc } from "../../../../../support/randomCases.ts";
import { SAMPLES } from "../../../../../support/samples.ts";
import {
  WITH_QUORUM_RISK,
  dualStack,
  fullFeaturedStack,
  stackOnExistingHosts,
  stackWithExistingAppHosts,
  ipv4Only,
  stackWithRouting,
  specOf,
  WITH_WITNESS,
} from "../../../../../support/specs.ts";

const PLANS = [
  ...[
    dualStack(),
    ipv4Only(),
    fullFeaturedStack(),
    stackWithRouting(),
    stackWithExistingAppHosts(),
    dualStack(WITH_QUORUM_RISK),
  ],
  dualStack({ ...WITH_WITNESS, database: { engine: "postgresql", readPort: 5433 }, stores: { redis: {} } }),
  stackOnExistingHosts("debian-12", {
    vrrp: { routerIds: { ipv4: 12, ipv6: 14, internal: 13 }, transport: "multicast" },
  }),
  ...OS_RELEASES.map((release) => stackOnExistingHosts(release)),
].map((raw) => createPlan(specOf(raw)));

function problemsWith(planned: Plan, edit: (text: string) => string): Problem[] {
  return checkRenderedFiles(planned, (node) =>
    renderServerFiles(planned, node, SAMPLES).map((file) => ({ ...file, text: edit(file.text) })),
  );
}

test("the rendered files match the plan", () => {
  for (const planned of PLANS) assert.deepEqual(problemsWith(planned, String), []);
});

test("a dropped, duplicated or altered routing or firewall line is detected", async () => {
  const decides =
    /^ +(bind |server |virtual_router_id |priority |advert_int |\w+_src_ip |\d+[.:]|.* accept comment ).*\n/gm;
  const edits = [() => "", (line: string) => line + line, (line: string) => line.replace(/\d/, "7$&")];
  await fc.assert(
    fc.property(fc.constantFrom(...PLANS), fc.nat(), fc.constantFrom(...edits), (planned, at, edit) => {
      const lines = [planned.loadBalancers[0]!, ...planned.databases.slice(0, 1)]
        .flatMap((node) => renderServerFiles(planned, node, SAMPLES))
        .filter(({ path }) => /(haproxy\.cfg|keepalived\.conf|nftables\.conf)$/.test(path))
        .flatMap(({ text }) => text.match(decides) ?? []);
      const line = lines[at % lines.length]!;
      assert.notDeepEqual(
        problemsWith(planned, (text) => text.replace(line, edit)),
        [],
        line,
      );
    }),
    { numRuns: 100 },
  );
});

for (const [before, after, cause] of [
  [
    / ssl crt \S+/,
    "",
    /haproxy\.cfg lacks a planned setting: frontend https-in binds \S+:443 with \/etc\/haproxy\/certs/,
  ],
  [":8080 check", ":8080", /has an unplanned setting: backend web never checks dev-app-dc1-1 at \S+$/m],
  [/ backup$/m, "", /lacks a planned setting: backend \S+ checks dev-db-dc2 at \S+, a backup/],
  ["default_backend web", "default_backend other", /has an unplanned setting: frontend http-in routes to other/],
  ["        INTERN\n", "", /^lb-dc1, lb-dc2, lb-dc3: \S+ lacks a planned setting: VG_1 has group INTERN$/],
  ["policy drop", "policy accept", /has an unplanned setting: the policy is accept/],
  ['iifname "lo" accept', "accept", /has an unplanned setting: every interface allows any any from anybody/],
  [
    /ip saddr \{.*\} tcp dport 22/,
    "meta nfproto ipv4 tcp dport 22",
    /unplanned setting: .* allows ipv4 tcp 22 from anybody/,
  ],
] as const) {
  test(`replacing ${String(before).trim()} with "${after}" is reported as a renderer bug, with the affected setting`, () => {
    const problems = problemsWith(PLANS[0]!, (text) => text.replace(before, after));
    assert.match(problems.map((problem) => problem.cause).join("\n"), cause);
    for (const { hint } of problems) assert.match(hint, /not in the stack file: fix core\/render\/\w+\.ts/);
  });
}
