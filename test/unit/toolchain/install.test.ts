import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { parse } from "yaml";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());

test("a pulumi on PATH that is older than Pulumi.yaml requires is refused, with a suggested fix", () => {
  const { requiredPulumiVersion: range } = parse(readFileSync(join(ROOT, "Pulumi.yaml"), "utf8")) as Record<
    string,
    string
  >;
  const [, major, minor] = /^>=(\d+)\.(\d+)\.0$/.exec(range!)!;
  const bin = join(folder.path, "bin");
  mkdirSync(bin);
  writeFileSync(join(bin, "pulumi"), `#!/bin/sh\necho v${major!}.${Number(minor) - 1}.9\n`, { mode: 0o755 });

  const { status, stderr } = spawnSync(join(ROOT, "toolchain", "install.sh"), {
    env: { ...process.env, PATH: `${bin}:${process.env["PATH"]!}`, HA_CLUSTER_CACHE: join(folder.path, "cache") },
    encoding: "utf8",
  });

  assert.notEqual(status, 0);
  assert.match(
    stderr,
    new RegExp(`is v${major!}\\.${Number(minor) - 1}\\.9, but ${range!.slice(2)} or newer is required`),
  );
  assert.match(stderr, /Update it, or remove it from PATH/);
});
