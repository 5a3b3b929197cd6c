import assert from "node:assert/strict";
import { test, describe } from "node:test";
import { findClosestMatch, formatKeyPath, quote } from "../../../../../core/config/schema/messages.ts";

test("key paths use the syntax of `pulumi config set --path`", () => {
  assert.equal(formatKeyPath(["external", "vipRanges", 1]), "external.vipRanges[1]");
  assert.equal(formatKeyPath(["services", "web.shop", "http"]), 'services["web.shop"].http');
  assert.equal(formatKeyPath([]), "");
});

describe("a suggestion", () => {
  const keys = ["ipv4", "ipv6", "primary"];
  for (const [written, meant] of [
    ["ip4", "ipv4"],
    ["IPv6", "ipv6"],
    ["prmiary", "primary"],
    ["prim", "primary"],
    ["gateway", undefined],
    ["x", undefined],
  ] as const) {
    test(`for ${written} is ${meant}`, () => assert.equal(findClosestMatch(written, keys), meant));
  }
});

test("a long value is truncated and stays on one line", () => {
  assert.equal(quote("a\nb"), '"a\\nb"');
  assert.equal(quote("x".repeat(100)).length, 63);
});
