const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
const TIMESTAMP = /^(.+?)(?:T| +)(\d?\d:\d\d:\d\d)(?:[.,](\d+))? *(Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?)?$/;

/**
 * Parses the value of `--at` into whole seconds since the epoch. A fraction is rounded down, so that the restore never
 * includes a statement that ran at the given time.
 *
 * @param log is told how a time without a zone, or with a fraction, was read
 */
export function parseRecoveryTime(input: string, log: (text: string) => void, now = new Date()): number {
  const [, date = "", time = "", fraction, zone, hours = "+00", minutes = "00"] = TIMESTAMP.exec(input.trim()) ?? [];
  const local = `${toIsoDate(date, now)}T${time.padStart(8, "0")}`;
  const timestamp = Date.parse(`${local}${hours}:${minutes}`);
  // Date.parse accepts February 30 and rolls it over into March.
  if (Number.isNaN(timestamp) || !new Date(`${local}Z`).toISOString().startsWith(local))
    throw new Error(
      `Invalid --at ${input}: expected a date and time, in UTC or with a numeric offset, such as '2026-12-27 14:05:00 UTC' or 2026-12-27T15:05:00+01:00`,
    );
  if (zone === undefined) log(`--at has no time zone, so it is read as ${local.replace("T", " ")} UTC.`);
  if (Number(fraction) > 0) log("--at is rounded down to a whole second.");
  return timestamp / 1000;
}

/** Converts the dates of the binary log (`#270102`) and journalctl (`Sat 2027-01-02`, or `Jan 02` of the past year). */
function toIsoDate(date: string, now: Date): string {
  const [, monthName = "", day = ""] = /^(\w{3}) +(\d?\d)$/.exec(date) ?? [];
  const month = MONTHS.indexOf(monthName) + 1;
  if (month === 0) return date.replace(/^[A-Z][a-z]{2} /, "").replace(/^#?(\d\d)(\d\d)(\d\d)$/, "20$1-$2-$3");
  // East of Greenwich, it may already be tomorrow.
  const tomorrow = new Date(now.getTime() + 86_400_000);
  const monthAndDay = `${String(month).padStart(2, "0")}-${day.padStart(2, "0")}`;
  return `${tomorrow.getUTCFullYear() - Number(monthAndDay > tomorrow.toISOString().slice(5, 10))}-${monthAndDay}`;
}
