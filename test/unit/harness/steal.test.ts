import assert from "node:assert/strict";
import { test } from "node:test";
import { mostStolen } from "../../support/steal";

const stat = (user: number, idle: number, steal: number): string =>
  `cpu  ${user} 0 0 ${idle} 0 0 0 ${steal} 77${user} 0\ncpu0 1 1 1 1 1 1 1 1 1 1\n`;

test("of the time that a hypervisor gave to others, the worst stretch counts, and not what was before", () => {
  assert.equal(mostStolen([stat(0, 0, 900), stat(300, 100, 900), stat(500, 200, 1000), stat(600, 480, 1020)]), 0.25);
});

test("a machine that is busy by itself has lost nothing", () => {
  assert.equal(mostStolen([stat(0, 0, 900), stat(400, 0, 900), stat(400, 0, 900)]), 0);
  assert.equal(mostStolen([stat(0, 0, 900)]), 0);
});
