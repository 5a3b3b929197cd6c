import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../../../../../dev/harness/lab/paths.ts";

test("the checksum of a MariaDB dump covers every value except those of virtual columns", () => {
  const dump = (virtualValue: string): string =>
    [
      "CREATE TABLE `visits` (",
      "  `note` text,",
      "  `seen` text GENERATED ALWAYS AS (now()) VIRTUAL,",
      "  `length` int GENERATED ALWAYS AS (length(`note`)) STORED",
      "INSERT INTO `visits` VALUES",
      `('a,b',${virtualValue}3),`,
      "CREATE TABLE `plain` (",
      "INSERT INTO `plain` VALUES",
      "(1,2,3);",
    ].join("\n");
  const script = join(ROOT, "core/tiers/database/galera/server/galera-omit-virtual.pl");
  assert.equal(
    execFileSync("perl", [script], { input: dump(String.raw`'6 o\'clock, \\',`), encoding: "utf8" }),
    dump(""),
  );
});
