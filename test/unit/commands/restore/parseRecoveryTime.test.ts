import assert from "node:assert/strict";
import { test } from "node:test";
import { parseRecoveryTime } from "../../../../commands/restore/parseRecoveryTime.ts";

function parse(input: string): string {
  const notes: string[] = [];
  const seconds = parseRecoveryTime(input, (note) => notes.push(note), new Date("2027-01-02T12:00:00Z"));
  return [new Date(seconds * 1000).toISOString(), ...notes].join(" ");
}

test("--at accepts the time zones of psql and journalctl", () => {
  for (const input of [
    "2027-01-02T04:17:08Z",
    "2027-01-02 05:17:08 +01:00",
    "2027-01-01 23:17:08-05",
    "2027-01-02T03:47:08-0030",
    "Sat 2027-01-02 04:17:08 UTC",
  ])
    assert.equal(parse(input), "2027-01-02T04:17:08.000Z", input);
});

test("--at says how it reads a fraction, and a time without a zone or year", () => {
  assert.match(parse("2027-01-02 04:17:08.960557+00"), /^2027-01-02T04:17:08.000Z .*rounded down/);
  for (const input of ["2027-01-02 04:17:08", "2027-01-02  4:17:08", "#270102  4:17:08", "Jan 02 04:17:08"])
    assert.match(parse(input), /^2027-01-02T04:17:08.000Z .*read as 2027-01-02 04:17:08 UTC/);
  assert.match(parse("Dec 31 23:00:00"), /^2026-12-31T23/);
});

test("--at refuses impossible and ambiguous times", () => {
  for (const input of [
    "2026-02-30 14:05:00",
    "2026-12-27 25:05:00",
    "2026-12-27 14:05:00 IST",
    "1/2/27 14:05:00",
    "14:05",
    "",
  ])
    assert.throws(() => parse(input), /expected a date and time/, input);
});
