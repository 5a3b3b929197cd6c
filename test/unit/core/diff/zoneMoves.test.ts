import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { Change } from "../../../../core/diff/change.ts";
import { renderConfigTextByServer } from "../../../../core/diff/files.ts";
import type { ZoneCapacity } from "../../../../core/diff/zoneMoves.ts";
import { summarizeDiff } from "../../../../core/diff/summarizeDiff.ts";
import { fc } from "../../../support/randomCases.ts";
import {
  ALL_SERVER_IDS,
  replacedServerIds,
  diffAgainstDefault,
  stackWithZones,
} from "../../../support/replacements.ts";
import { SAMPLES } from "../../../support/samples.ts";

/** Each server's zone according to the state, for use as Nova's response. */
const zonesFromState = (change: Pick<Change, "kept">): Record<string, string> =>
  Object.fromEntries(change.kept.map(({ planned, current: standing }) => [planned.id, standing.zone]));

function refusedMoves(zones: Record<string, string>, mayReplace: string[]): Record<string, string> {
  const now = stackWithZones(zones, mayReplace);
  const cloud = { images: {}, zones: zonesFromState(diffAgainstDefault(now).change) };
  return Object.fromEntries(
    diffAgainstDefault(now, cloud).problems.map(({ path, cause, hint }) => [path, `${cause} → ${hint}`]),
  );
}

describe("changing a datacenter's availability zone", () => {
  const dc3 = ["lb-dc3", "db-dc3", "app-dc3-1"];

  test("moves the servers listed in mayReplace to an unused zone", () => {
    assert.deepEqual(refusedMoves({ dc3: "dc4" }, dc3), {});
    const now = stackWithZones({ dc3: "dc4" }, dc3);
    const { change } = diffAgainstDefault(now, { images: {}, zones: zonesFromState(diffAgainstDefault(now).change) });
    assert.deepEqual(replacedServerIds(change), ["lb-dc3", "db-dc3", "app-dc3-1"]);
    assert.equal(change.decommissions["lb-dc3"]!.label, "zone dc3 to dc4");
  });

  test("is refused unless mayReplace lists all affected servers, and the error names them", () => {
    for (const named of [[], ["lb-dc3"], ["lb-dc3", "db-dc3"]]) {
      const { "datacenters.dc3.availabilityZone": words, ...others } = refusedMoves({ dc3: "dc4" }, named);
      assert.match(words!, /runs in dc3: it would .*mayReplace: \[lb-dc3, db-dc3, app-dc3-1\]/, named.join());
      assert.deepEqual(others, {});
    }
  });

  test("moves nothing if Nova reports that the servers are already in the new zone", () => {
    const now = stackWithZones({ dc3: "ams-3" }, dc3);
    const zones = Object.fromEntries(dc3.map((id) => [id, "ams-3"]));
    const { change, problems } = diffAgainstDefault(now, { images: {}, zones });
    assert.deepEqual(replacedServerIds(change), []);
    assert.deepEqual(change.decommissions, {});
    assert.deepEqual(problems, []);
  });

  const both = ["lb-dc1", "db-dc1", "app-dc1-1", "lb-dc2", "db-dc2", "app-dc2-1"];

  function exchange(zoneCapacity: ZoneCapacity) {
    const now = stackWithZones({ dc1: "dc2", dc2: "dc1" }, both);
    return diffAgainstDefault(now, { images: {}, zones: zonesFromState(diffAgainstDefault(now).change), zoneCapacity });
  }

  test("moves servers to the unused zone first, and then into each vacated zone", () => {
    const all = [...both, ...dc3];
    const now = stackWithZones({ dc1: "dc2", dc2: "dc3", dc3: "dc4" }, all);
    for (const zones of [
      { dc1: "dc2", dc2: "dc3", dc3: "dc4" },
      { dc1: "dc4", dc2: "dc1", dc3: "dc2" },
    ])
      assert.deepEqual(refusedMoves(zones, all), {});
    const { change, planned, standing } = diffAgainstDefault(now, {
      images: {},
      zones: zonesFromState(diffAgainstDefault(now).change),
    });
    assert.deepEqual(replacedServerIds(change).slice(0, 6), [
      "lb-dc3",
      "lb-dc2",
      "lb-dc1",
      "db-dc3",
      "db-dc2",
      "db-dc1",
    ]);
    assert.deepEqual(change.zoneMoves.unprobed, []);
    assert.ok(
      summarizeDiff(change, standing, renderConfigTextByServer(planned, SAMPLES)).includes(
        "zones: lb-dc3 to dc4, then lb-dc2 to dc3, then lb-dc1 to dc2, then db-dc3 to dc4, then db-dc2 to dc3, then db-dc1 to dc2",
      ),
    );
  });

  test("swapping two zones is refused if neither has spare capacity", () => {
    const zoneCapacity = Object.fromEntries(
      ["load-balancer dc1", "load-balancer dc2", "database dc1", "database dc2"].map((each) => [each, false]),
    );
    const said = exchange(zoneCapacity).problems.map(({ path, cause, hint }) => `${path}: ${cause} → ${hint}`);
    assert.match(
      said[0]!,
      /^datacenters\.dc2\.availabilityZone: would move lb-dc2 to dc1 alongside `lb-dc1`: .* Nova has no capacity for another one in that zone → move through an unused zone/,
    );
  });

  test("swapping two zones starts with the move into the zone that has spare capacity", () => {
    const { change, problems } = exchange({
      "load-balancer dc1": false,
      "load-balancer dc2": true,
      "database dc1": true,
    });
    assert.deepEqual(problems, []);
    assert.deepEqual(replacedServerIds(change), ["lb-dc1", "lb-dc2", "db-dc2", "db-dc1", "app-dc2-1", "app-dc1-1"]);
    assert.deepEqual(change.zoneMoves.unprobed, []);
  });

  test("the preview announces the capacity probe, and zones are probed in turn until one has capacity", () => {
    const { change, problems, planned, standing } = exchange({});
    assert.deepEqual(problems, []);
    assert.equal(change.zoneMoves.unprobed.length, 2);
    const lines = summarizeDiff(change, standing, renderConfigTextByServer(planned, SAMPLES));
    assert.ok(lines.some((line) => /^zones: `pulumi up` first checks the capacity of dc1 by creating/.test(line)));
    const next = exchange({ "load-balancer dc1": false, "database dc1": true }).change.zoneMoves.unprobed;
    assert.deepEqual(
      next.map(({ planned: { id, availabilityZone }, peersInZone }) => [id, availabilityZone, peersInZone]),
      [["lb-dc1", "dc2", ["lb-dc2"]]],
    );
  });

  test("moves never exceed a zone's capacity, and are allowed whenever a valid order exists", async () => {
    const zone = fc.constantFrom("dc1", "dc2", "dc3", "dc4", "dc5");
    const second = fc.subarray(["dc1", "dc2", "dc3"]);
    await fc.assert(
      fc.property(fc.uniqueArray(zone, { minLength: 3, maxLength: 3 }), second, ([a, b, c], wide) => {
        const wanted: Record<string, string> = { dc1: a!, dc2: b!, dc3: c! };
        const now = stackWithZones(wanted, ALL_SERVER_IDS);
        const zoneCapacity = Object.fromEntries(
          ["dc1", "dc2", "dc3"].flatMap((each) =>
            ["load-balancer", "database"].map((role) => [`${role} ${each}`, wide.includes(each)]),
          ),
        );
        const { change, problems } = diffAgainstDefault(now, {
          images: {},
          zones: zonesFromState(diffAgainstDefault(now).change),
          zoneCapacity,
        });
        // A cycle of moves needs spare capacity in at least one of its zones.
        const closed = Object.keys(wanted).filter((start) => {
          let at = wanted[start]!;
          const seen = [start, at];
          while (wanted[at] !== undefined && at !== start) {
            at = wanted[at]!;
            seen.push(at);
          }
          return at === start && wanted[start] !== start && !seen.some((each) => wide.includes(each));
        });
        assert.equal(problems.length > 0, closed.length > 0);
        if (problems.length > 0) return;
        const at = new Map(change.kept.map(({ planned, current: standing }) => [planned.id, standing.zone]));
        for (const { planned } of change.replaced.filter(({ planned: { role } }) => role !== "app-server")) {
          at.delete(planned.id);
          const there = [...at].filter(
            ([id, where]) => id.slice(0, 3) === planned.id.slice(0, 3) && where === planned.availabilityZone,
          );
          assert.ok(there.length <= (wide.includes(planned.availabilityZone) ? 1 : 0), planned.id);
          at.set(planned.id, planned.availabilityZone);
        }
      }),
    );
  });
});
