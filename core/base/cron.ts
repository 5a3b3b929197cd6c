/** The systemd calendar events (systemd.time(7)) that together match a cron schedule, or why the schedule is invalid. */
export type ParsedCronSchedule = { calendars: string[] } | { problem: string };

interface CronField {
  title: string;
  min: number;
  max: number;
  /** Names for the values from `min` upwards. */
  names?: string[];
}

const WEEKDAYS = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"];
const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
const MAX_DAYS_IN_MONTH = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

const FIELDS: CronField[] = [
  { title: "minute", min: 0, max: 59 },
  { title: "hour", min: 0, max: 23 },
  { title: "day of the month", min: 1, max: 31 },
  { title: "month", min: 1, max: 12, names: MONTHS },
  { title: "day of the week", min: 0, max: 7, names: WEEKDAYS },
];

const SHORTHANDS = new Map([
  ["@hourly", "0 * * * *"],
  ["@daily", "0 0 * * *"],
  ["@midnight", "0 0 * * *"],
  ["@weekly", "0 0 * * 0"],
  ["@monthly", "0 0 1 * *"],
  ["@yearly", "0 0 1 1 *"],
  ["@annually", "0 0 1 1 *"],
]);

/** Translates a schedule in the syntax of crontab(5) to systemd calendar events in UTC. */
export function parseCronSchedule(schedule: string): ParsedCronSchedule {
  const texts = (SHORTHANDS.get(schedule.trim()) ?? schedule).trim().split(/\s+/);
  if (texts.length !== FIELDS.length) {
    const titles = FIELDS.map(({ title }) => title).join(", ");
    return { problem: `must have five fields (${titles}), or be one of ${[...SHORTHANDS.keys()].join(", ")}` };
  }
  const values = FIELDS.map((field, index) => expandField(texts[index]!, field));
  const invalidIndex = values.indexOf(undefined);
  if (invalidIndex >= 0) {
    const { title, min, max } = FIELDS[invalidIndex]!;
    return {
      problem: `has the invalid ${title} ${JSON.stringify(texts[invalidIndex])}; expected *, a number from ${min} to ${max}, a range (1-5), a step within those limits (*/2) or a list (1,3)`,
    };
  }
  const [minute, hour, day, month] = values.map((list, index) => (texts[index] === "*" ? "*" : list!.join()));
  const [, , days = [], months = [], weekdays = []] = values;
  const weekdayNames = WEEKDAYS.filter((_, index) => weekdays.some((weekday) => weekday % 7 === index));
  const weekdayPrefix = texts[4] === "*" ? "" : `${weekdayNames.join()} `;
  const formatEvent = (dayOfMonth: string): string => `*-${month!}-${dayOfMonth} ${hour!}:${minute!}:00 UTC`;
  // Unless one of the two day fields starts with *, cron runs a job when either matches. systemd always requires both.
  if (!texts[2]!.startsWith("*") && !texts[4]!.startsWith("*"))
    return { calendars: [formatEvent(day!), weekdayPrefix + formatEvent("*")] };
  if (months.every((each) => Math.min(...days) > MAX_DAYS_IN_MONTH[each - 1]!))
    return { problem: "is never due, because none of its months has that day" };
  return { calendars: [weekdayPrefix + formatEvent(day!)] };
}

/** Lists the values that one field of a cron schedule matches. Returns undefined if the field is invalid. */
function expandField(text: string, field: CronField): number[] | undefined {
  const { min, max } = field;
  const values = new Set<number>();
  for (const item of text.split(",")) {
    const range = item.replace(/^\*(?=\/|$)/, `${min}-${max}`);
    const [, from = "", to = from, stepText = "1"] = /^(\w+)(?:-(\w+)(?:\/(\d+))?)?$/.exec(range) ?? [];
    const [first, last, step] = [parseValue(from, field), parseValue(to, field), Number(stepText)];
    if (!(min <= first && first <= last && last <= max && step >= 1 && step <= max - min + 1)) return undefined;
    for (let value = first; value <= last; value += step) values.add(value);
  }
  return [...values];
}

/** Parses a number or a name. Returns NaN for any other text. */
function parseValue(text: string, { min, names = [] }: CronField): number {
  if (/^\d+$/.test(text)) return Number(text);
  const index = names.findIndex((name) => name.toLowerCase() === text.toLowerCase());
  return index < 0 ? NaN : min + index;
}
