import { SERVER_SCRIPTS_DIR } from "../../base/file.ts";

/** How many requests an application server handles concurrently: `processes` times `threads`. */
export interface RequestCapacity {
  processes: number;
  threads: number;
  /**
   * Set if the stack file specifies neither `processes` nor `threads`. They are then a minimum, which each server
   * raises to fit its cores and memory; see size-workers.sh.
   */
  isAutoSized?: true;
}

/** The number of database connections that an automatically sized server may use. Absent without a database. */
export const DATABASE_SHARE_FILE = "/etc/app/database-share";

/** The folder in /run where size-workers.sh records its results. */
const WORKER_COUNTS_FOLDER = "app-workers";

/** The file with the number of workers that the running application has. */
export const WORKER_TOTAL_FILE = `/run/${WORKER_COUNTS_FOLDER}/total`;

export function countConcurrentRequests({ processes, threads }: RequestCapacity): number {
  return processes * threads;
}

/** Makes the `ExecStart=` among these systemd directives run through size-workers.sh. */
export function withWorkerSizing(directives: string, { processes, threads, isAutoSized }: RequestCapacity): string {
  const size = isAutoSized ? "auto" : `${processes}x${threads}`;
  return directives.replace(
    /^ExecStart=/m,
    `RuntimeDirectory=${WORKER_COUNTS_FOLDER}\nExecStart=${SERVER_SCRIPTS_DIR}/size-workers.sh ${size} `,
  );
}

/** Whether the process and thread counts equal the defaults of the application runtime. */
export function isDefaultCapacity(
  { processes, threads }: RequestCapacity,
  { capacity }: { capacity: RequestCapacity },
): boolean {
  return processes === capacity.processes && threads === capacity.threads;
}
