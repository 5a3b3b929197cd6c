import { parseCronSchedule } from "../../base/cron.ts";
import type { Problem } from "../problems.ts";
import { type PartialStackFile, sortedEntries } from "../schema/draft.ts";
import { formatKeyPath, quote } from "../schema/messages.ts";

export function* checkJobSchedules(group: string, { appServers }: PartialStackFile): Generator<Problem> {
  for (const [name, job] of sortedEntries(appServers?.[group]?.jobs)) {
    if (job?.schedule === undefined) continue;
    const parsed = parseCronSchedule(job.schedule);
    if ("problem" in parsed)
      yield {
        path: formatKeyPath(["appServers", group, "jobs", name, "schedule"]),
        cause: `${quote(job.schedule)} ${parsed.problem}`,
        hint: 'write a cron schedule, such as "30 2 * * *" for 02:30 UTC every day',
      };
  }
}
