import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { type CloudFacts, NO_CLOUD_FACTS } from "../../../../core/diff/change.ts";
import { renderConfigTextByServer } from "../../../../core/diff/files.ts";
import { summarizeDiff } from "../../../../core/diff/summarizeDiff.ts";
import { fc } from "../../../support/randomCases.ts";
import {
  ALL_SERVER_IDS,
  replacedServerIds,
  diffAgainstDefault,
  stackWithZones,
} from "../../../support/replacements.ts";
import { dualStack, type RawStack } from "../../../support/specs.ts";
import { SAMPLES } from "../../../support/samples.ts";
import type { StateResource } from "../../../../core/state/resources.ts";

const NEWER_IMAGE = "debian-12-next";

/** Cloud facts in which Glance has a newer build of `debian-12` than the servers were created from. */
const CLOUD_WITH_NEWER_BUILD: CloudFacts = { images: { "debian-12": "id-of-a-newer-build" }, zones: {} };

describe("changing the image", () => {
  test("recreates only the servers listed in mayReplace", async () => {
    await fc.assert(
      fc.property(fc.subarray(ALL_SERVER_IDS), fc.constantFrom("debian-12", NEWER_IMAGE), (named, image) => {
        const { change, problems } = diffAgainstDefault(dualStack({ image, mayReplace: named }));
        assert.deepEqual(replacedServerIds(change).sort(), image === NEWER_IMAGE ? [...named].sort() : []);
        assert.deepEqual(Object.keys(change.decommissions).sort(), replacedServerIds(change).sort());
        assert.deepEqual(problems, []);
      }),
    );
  });

  test("a new image with the same name is detected by its Glance ID", () => {
    const now = dualStack({ mayReplace: ["db-dc2"] });
    assert.deepEqual(replacedServerIds(diffAgainstDefault(now, CLOUD_WITH_NEWER_BUILD).change), ["db-dc2"]);
    assert.deepEqual(
      replacedServerIds(diffAgainstDefault(now, { images: { "debian-12": "id-of-debian-12" }, zones: {} }).change),
      [],
    );
    assert.deepEqual(replacedServerIds(diffAgainstDefault(dualStack(), CLOUD_WITH_NEWER_BUILD).change), []);
  });

  test("the image can be changed for a single role", () => {
    const named = ["lb-dc1", "db-dc1", "app-dc1-1"];
    const only = (now: RawStack): string[] =>
      replacedServerIds(diffAgainstDefault(dualStack({ ...now, mayReplace: named })).change);
    assert.deepEqual(only({ loadBalancers: { image: NEWER_IMAGE } }), ["lb-dc1"]);
    assert.deepEqual(only({ database: { image: NEWER_IMAGE } }), ["db-dc1"]);
    assert.deepEqual(only({ appServers: { app: { image: NEWER_IMAGE } } }), ["app-dc1-1"]);
    assert.deepEqual(only({ image: NEWER_IMAGE, database: { image: "debian-12" } }), ["lb-dc1", "app-dc1-1"]);
  });

  test("a recreated server gets its new flavor without being resized first", () => {
    const { change } = diffAgainstDefault(
      dualStack({ image: NEWER_IMAGE, mayReplace: ["lb-dc1"], loadBalancers: { flavor: "m1.medium" } }),
    );
    assert.deepEqual(replacedServerIds(change), ["lb-dc1"]);
    assert.deepEqual(
      change.resized.map(({ planned }) => planned.id),
      ["lb-dc3", "lb-dc2"],
    );
    assert.equal(change.decommissions["lb-dc1"]!.label, `image debian-12 (id-of-de) to ${NEWER_IMAGE}`);
  });

  test("is refused if the decommission script is not installed, or a datacenter is removed in the same run", () => {
    const old = (all: StateResource[]): StateResource[] => all.filter(({ urn }) => !urn.endsWith("-scripts"));
    const { problems } = diffAgainstDefault(
      dualStack({ image: NEWER_IMAGE, mayReplace: ["lb-dc1"] }),
      NO_CLOUD_FACTS,
      old,
    );
    assert.deepEqual(
      problems.map(({ path, hint }) => [path, hint]),
      [["mayReplace", "first run `pulumi up` without this change, then make the change"]],
    );
    const two = { datacenters: { dc1: {}, dc2: {} }, quorumRisk: { acceptedBy: "J. Doe", on: "2026-11-22" } };
    const both = diffAgainstDefault(dualStack({ ...two, mayReplace: ["lb-dc1"], image: NEWER_IMAGE })).problems;
    assert.ok(both.some(({ path, cause }) => path === "mayReplace" && /removes a datacenter/.test(cause)));
  });

  test("is refused in the same run as an application port change", () => {
    const { problems } = diffAgainstDefault(
      dualStack({ image: NEWER_IMAGE, mayReplace: ["lb-dc1"], appServers: { app: { port: 8081 } } }),
    );
    assert.deepEqual(
      problems.map(({ path, cause }) => [path, cause]),
      [
        [
          "mayReplace",
          "would stop servers in the same run as a two-step change that needs all servers running (app-dc3-1: port 8080 to 8081)",
        ],
      ],
    );
  });

  test("the summary lists the recreated servers with the reason, and the servers that keep the old image", () => {
    const { change, standing, planned } = diffAgainstDefault(
      dualStack({ image: NEWER_IMAGE, mayReplace: ["db-dc2", "app-dc1-1"] }),
    );
    assert.deepEqual(summarizeDiff(change, standing, renderConfigTextByServer(planned, SAMPLES)), [
      `dc1  app-dc1-1: DELETED and recreated, image debian-12 (id-of-de) to ${NEWER_IMAGE}; it drains first, and afterwards runs its group's current release; one server at a time`,
      `dc2  db-dc2: DELETED and recreated, image debian-12 (id-of-de) to ${NEWER_IMAGE}; it waits until the other nodes are synced, and afterwards copies all data from one of them; one server at a time`,
      "image: lb-dc3, lb-dc2, lb-dc1, db-dc3, db-dc1, app-dc3-1, app-dc2-1 do not run the configured image; to recreate them with that image, add them to `mayReplace`",
      "customers: servers are briefly unavailable one at a time, while the others keep serving",
    ]);
    const kept = diffAgainstDefault(dualStack({ database: { image: NEWER_IMAGE } }));
    assert.deepEqual(summarizeDiff(kept.change, kept.standing, renderConfigTextByServer(kept.planned, SAMPLES)), [
      "image: db-dc3, db-dc2, db-dc1 do not run the configured image; to recreate them with that image, add them to `mayReplace`",
    ]);
  });
});

describe("while a server is missing or its setup is unfinished", () => {
  const without =
    (...patterns: RegExp[]) =>
    (all: StateResource[]): StateResource[] =>
      all.filter(({ urn }) => !patterns.some((each) => each.test(urn)));
  const lost = (id: string) => without(new RegExp(`Instance::${id}$`), new RegExp(`Command::${id}-`));
  const unfinished = (id: string) => without(new RegExp(`Command::${id}-config$`));
  const now = (more: RawStack = {}): RawStack => dualStack({ image: NEWER_IMAGE, mayReplace: ALL_SERVER_IDS, ...more });

  test("no other server is recreated or resized", async () => {
    await fc.assert(
      fc.property(fc.constantFrom(...ALL_SERVER_IDS), fc.boolean(), (id, gone) => {
        const { change } = diffAgainstDefault(
          now({ database: { flavor: "m1.medium" } }),
          NO_CLOUD_FACTS,
          gone ? lost(id) : unfinished(id),
        );
        assert.deepEqual([replacedServerIds(change), change.resized, change.decommissions], [[], [], {}]);
        assert.deepEqual(
          change.postponed.map(({ planned }) => planned.id).sort(),
          ALL_SERVER_IDS.filter((each) => each !== id).sort(),
        );
      }),
    );
  });

  test("adding a new server does not postpone replacements", () => {
    const { change } = diffAgainstDefault(
      dualStack({
        image: NEWER_IMAGE,
        mayReplace: ["lb-dc1"],
        appServers: { app: { perDatacenter: { dc1: 2, dc2: 1, dc3: 1 } } },
      }),
    );
    assert.deepEqual(replacedServerIds(change), ["lb-dc1"]);
    assert.deepEqual(change.postponed, []);
  });

  test("the summary shows the postponed changes and what happens to the unfinished server", () => {
    const told = (raw: RawStack, state: (all: StateResource[]) => StateResource[]): string[] => {
      const { change, standing, planned } = diffAgainstDefault(raw, NO_CLOUD_FACTS, state);
      return summarizeDiff(change, standing, renderConfigTextByServer(planned, SAMPLES));
    };
    const lines = told(dualStack({ image: NEWER_IMAGE, mayReplace: ["lb-dc1"] }), unfinished("lb-dc3"));
    assert.ok(
      lines.includes(
        `dc1  lb-dc1: change postponed (image debian-12 (id-of-de) to ${NEWER_IMAGE}) until lb-dc3 can serve traffic; then run \`pulumi up\` again`,
      ),
      lines.join("\n"),
    );
    assert.ok(
      lines.includes(
        `dc3  lb-dc3: recreated, image debian-12 (id-of-de) to ${NEWER_IMAGE}; it has not served traffic yet`,
      ),
    );
    assert.ok(
      told(dualStack(), unfinished("lb-dc3")).includes(
        "dc3  lb-dc3: setup is completed; it has not served traffic yet",
      ),
    );
  });

  test("an unfinished server is recreated for a new image or zone, but not for a newer build of the same image", () => {
    const remade = (raw: RawStack, cloud: CloudFacts = NO_CLOUD_FACTS): string[] =>
      diffAgainstDefault(raw, cloud, unfinished("db-dc3")).change.recreatedUnfinished.map(({ planned }) => planned.id);
    assert.deepEqual(remade(dualStack({ image: NEWER_IMAGE })), ["db-dc3"]);
    assert.deepEqual(remade(stackWithZones({ dc3: "dc4" }, [])), ["db-dc3"]);
    assert.deepEqual(remade(dualStack(), CLOUD_WITH_NEWER_BUILD), []);
    assert.deepEqual(remade(dualStack()), []);
    const renamed = { images: { [NEWER_IMAGE]: "id-of-debian-12" }, zones: {} };
    assert.deepEqual(remade(dualStack({ image: NEWER_IMAGE }), renamed), [], "the same image under another name");
  });
});
