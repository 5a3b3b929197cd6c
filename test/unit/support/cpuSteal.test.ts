import assert from "node:assert/strict";
import { test } from "node:test";
import { type CpuReading, stolenCpuFraction } from "../../support/cpuSteal.ts";

const read = (at: number, user: number, idle: number, steal: number): CpuReading => ({
  at,
  stat: `cpu  ${user} 0 0 ${idle} 0 0 0 ${steal} 77${user} 0\ncpu0 1 1 1 1 1 1 1 1 1 1\n`,
});
const READINGS = [read(0, 0, 0, 900), read(10, 300, 100, 900), read(20, 500, 200, 1000), read(30, 900, 200, 1000)];

test("CPU steal is computed from the readings that enclose the interval", () => {
  assert.equal(stolenCpuFraction(READINGS, 11, 19), 0.25);
  assert.equal(stolenCpuFraction(READINGS, 11, 21), 0.125);
});

test("CPU steal is zero for unaffected intervals, and for intervals that the readings do not cover", () => {
  for (const [from, to] of [
    [1, 9],
    [21, 29],
    [11, 31],
  ] as const)
    assert.equal(stolenCpuFraction(READINGS, from, to), 0);
});
