import assert from "node:assert/strict";
import { before, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { computeClusterChange } from "../../../core/diff/change.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { type PackedArchive, type Release, addReleasePathsToPlan } from "../../../core/tiers/app/release.ts";
import { dualStack, specOf } from "../../support/specs.ts";
import { parseCommandText } from "../../../core/state/commandText.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";

const SHOP = "releases/shop-0123456789ab";
const API = "releases/api-0123456789ab";

const ignoredChanges: Record<string, string[] | undefined> = {};
const dependencies: Record<string, string[]> = {};
const inputsByName: Record<string, Record<string, unknown>> = {};
let archiveCount = 0;
const builds: string[] = [];

before(async () => {
  await pulumi.runtime.setMocks({
    newResource: ({ name, inputs }) => {
      inputsByName[name] = inputs as Record<string, unknown>;
      return {
        id: `${name}-id`,
        state: { ...(inputs as object), name, stdout: name.endsWith("-architecture") ? "arm64\n" : "" },
      };
    },
    call: ({ token, inputs }) => ({ ...(inputs as object), id: token }),
  });
  const { Cluster } = await import("../../../components/cluster.ts");
  await pulumi.runtime.runInPulumiStack(() => {
    // Pulumi's mocks do not receive resource options, so record them here.
    pulumi.runtime.registerStackTransformation(({ name, opts }) => {
      ignoredChanges[name] = opts.ignoreChanges;
      const all = [opts.dependsOn ?? []].flat() as { __name?: string }[];
      dependencies[name] = all.map((each) => String(each.__name));
      return undefined;
    });
    const packed = (): Promise<PackedArchive> => {
      archiveCount += 1;
      return Promise.resolve({ path: import.meta.filename, sha256: "5ha", kib: 5 });
    };
    const describeBuild = (from: string): Release => ({
      from,
      path: `releases/${from}-1`,
      files: "",
      buildArchive: (architecture) => {
        builds.push(`${from} ${architecture}`);
        const image = Promise.resolve({ path: import.meta.filename, sha256: "5ha", kib: 5 });
        return Promise.resolve({ kind: "tar", kib: 34, packed: () => image, packedWithout: () => image });
      },
    });
    const releases: Record<string, Release> = {
      built: describeBuild("built"),
      grown: describeBuild("grown"),
      shop: { from: "shop", path: SHOP, files: "1 a\n", archive: { kind: "tar", kib: 12, packed } },
      api: { from: "api", path: API, files: "1 b\n" },
    };
    const groups = Object.keys(releases);
    const services = Object.fromEntries(groups.map((name, index) => [name, { http: 80 + index, servers: name }]));
    const appServers = Object.fromEntries(groups.map((name) => [name, {}]));
    const planned = addReleasePathsToPlan(createPlan(specOf(dualStack({ services, appServers }))), releases);
    new Cluster("cluster", {
      plan: planned,
      secrets: { root: "a root secret of the tests, 32 long", certificateKeys: { www: "key" } },
      nodeFiles: readNodeFiles(),
      change: {
        ...computeClusterChange(planned, parseDeployedState([])),
        serversWithRelease: ["shop-dc1-1", "api-dc1-1", "grown-dc1-1"],
      },
      begun: { number: 1, left: {}, steps: [], made: [] },
      releases,
      mayDestroy: false,
    });
    return Promise.resolve({});
  });
  await pulumi.runtime.disconnect();
});

test("a release is uploaded before the configuration that refers to it", () => {
  assert.equal(inputsByName["shop-dc2-1-release-copy"]!["remotePath"], ".ha-cluster-release");
  assert.deepEqual(inputsByName["shop-dc2-1-release-copy"]!["triggers"], ["shop-dc2-1-id", "shop"]);
  const words = "/opt/ha-cluster/bring-release.sh shop-0123456789ab tar 5ha 12 .ha-cluster-release";
  assert.ok(String(inputsByName["shop-dc2-1-release"]!["create"]).endsWith(words));
  assert.match(
    String(inputsByName["shop-dc2-1-config"]!["stdin"]),
    new RegExp(`^==> /etc/ha-cluster/release .*\n${SHOP}$`, "m"),
  );
  assert.deepEqual(dependencies["shop-dc2-1-release"], ["shop-dc2-1-release-copy"]);
  assert.ok(dependencies["shop-dc2-1-config"]!.includes("shop-dc2-1-release"));
});

test("free disk space is checked before a release is uploaded", () => {
  const words = "/opt/ha-cluster/release-room.sh shop-0123456789ab 5 12 .ha-cluster-release";
  assert.ok(String(inputsByName["shop-dc2-1-release-room"]!["create"]).endsWith(words));
  assert.deepEqual(dependencies["shop-dc2-1-release-copy"], ["shop-dc2-1-release-room"]);
  assert.ok(dependencies["shop-dc2-1-release-room"]!.includes("shop-dc2-1-scripts"));
});

test("a release is not uploaded again to a server that has it, even if the SSH connection changes", () => {
  for (const id of ["shop-dc1-1", "api-dc1-1"]) {
    assert.deepEqual(ignoredChanges[`${id}-release-copy`], ["connection", "source", "remotePath", "triggers"]);
    const all = ["connection", "create", "update", "addPreviousOutputInEnv", "triggers"];
    assert.deepEqual(ignoredChanges[`${id}-release`], all);
    assert.deepEqual(ignoredChanges[`${id}-release-room`], all);
  }
  assert.equal(ignoredChanges["shop-dc2-1-release"], undefined);
  assert.equal(archiveCount, 2);
});

test("a release that is missing locally is not uploaded; new servers fetch it from their peers", () => {
  assert.deepEqual(
    Object.keys(inputsByName).filter((name) => name.startsWith("api-") && name.includes("release")),
    ["api-dc1-1-release-room", "api-dc1-1-release-copy", "api-dc1-1-release"],
  );
  assert.match(String(inputsByName["api-dc2-1-config"]!["stdin"]), new RegExp(`^${API}$`, "m"));
});

test("an image is built for the server's architecture, unless the server has it or can copy it from its group", () => {
  assert.deepEqual(new Set(builds), new Set(["built arm64"]));
  assert.match(String(inputsByName["built-dc1-1-release-room"]!["create"]), / built-1 34 34 /);
  assert.match(String(inputsByName["built-dc1-1-release"]!["create"]), / built-1 tar 5ha 34 /);
  assert.ok((inputsByName["built-dc1-1-release-copy"]!["triggers"] as string[]).includes("releases/built-1"));
  assert.equal(parseCommandText(String(inputsByName["grown-dc2-1-release"]!["create"])).release, "releases/grown-1");
});

test("the state records the contents of each release, for previews", () => {
  assert.deepEqual(inputsByName["cluster"]!["releases"], {
    shop: { from: "shop", path: SHOP, files: "1 a\n" },
    api: { from: "api", path: API, files: "1 b\n" },
    built: { from: "built", path: "releases/built-1", files: "" },
    grown: { from: "grown", path: "releases/grown-1", files: "" },
  });
});
