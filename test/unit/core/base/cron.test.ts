import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCronSchedule } from "../../../../core/base/cron.ts";

for (const [schedule, ...calendars] of [
  ["* * * * *", "*-*-* *:*:00 UTC"],
  [" */20  9-17/4,23 * * * ", "*-*-* 9,13,17,23:0,20,40:00 UTC"],
  ["05 04 * JAN,jul mon-wed", "Mon,Tue,Wed *-1,7-* 4:5:00 UTC"],
  ["0 0 * * 6-7", "Sun,Sat *-*-* 0:0:00 UTC"],
  ["0 0 29 2 *", "*-2-29 0:0:00 UTC"],
  ["30 4 1,15 * 5", "*-*-1,15 4:30:00 UTC", "Fri *-*-* 4:30:00 UTC"],
  ["0 0 */10 * 5", "Fri *-*-1,11,21,31 0:0:00 UTC"],
  ["@daily", "*-*-* 0:0:00 UTC"],
  ["@weekly", "Sun *-*-* 0:0:00 UTC"],
] as const) {
  test(`translates the cron schedule "${schedule}"`, () => {
    assert.deepEqual(parseCronSchedule(schedule), { calendars });
  });
}

for (const [problem, ...schedules] of [
  [/five fields/, "", "@reboot", "daily", "0 * * * * *"],
  [/invalid minute/, "60 * * * *", "*/0 * * * *", "*/90 * * * *", "5/10 * * * *", "1, * * * *", "*5 * * * *"],
  [/invalid hour/, "0 24 * * *", "0 22-2 * * *"],
  [/invalid day of the month/, "0 0 0 * *", "0 0 L * *"],
  [/invalid month/, "0 0 1 mon *"],
  [/invalid day of the week/, "0 0 * * 8", "0 0 * * ?"],
  [/never due/, "0 0 30 2 *", "0 0 31 4,6 *"],
] as const) {
  test(`rejects cron schedules: ${problem.source}`, () => {
    for (const schedule of schedules) assert.match(JSON.stringify(parseCronSchedule(schedule)), problem);
  });
}
