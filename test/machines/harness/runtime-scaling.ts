import { until } from "../../../clients/process/poll.ts";
import type { Machine } from "./machine.ts";

/** The expected output of `command` for each combination of cores and memory. `$main` is the unit's main PID. */
interface ScalingCheck {
  unit: string;
  /** An environment variable that enables the log output that `command` needs. */
  loggingVariable?: string;
  command: string;
  sizes: [cores: number, memory: string, expected: string][];
}

const PROCESS_COUNT_CHECK: ScalingCheck = {
  unit: "app",
  command: "pgrep -c -P $main",
  sizes: [
    [2, "8G", "4"],
    [8, "3G", "3"],
    [1, "1G", "2"],
  ],
};

const SCALING_CHECKS: Record<string, ScalingCheck> = {
  python: PROCESS_COUNT_CHECK,
  rails: PROCESS_COUNT_CHECK,
  php: {
    unit: "app-php",
    // The process title contains the path of the loaded configuration file.
    command: "sed -n 's/^pm.max_children = //p' $(ps -o args= -p $main | grep -o '/[^)]*')",
    sizes: [
      [8, "4G", "52"],
      // The server has 150 database connections, and with sessions in the database a process needs two.
      [8, "16G", "65"],
    ],
  },
  java: {
    unit: "app",
    loggingVariable: "JAVA_TOOL_OPTIONS=-Xlog:gc+init",
    command: "journalctl -u app _PID=$main | sed -n 's/.*Heap Max Capacity: //p'",
    sizes: [[2, "4G", "2G"]],
  },
};

/** Restarts the sample with several server sizes, simulated by a cgroup memory limit and a fake nproc(1). */
export async function assertScalesWithServer(
  app: Machine,
  runtime: string,
  request: () => Promise<string>,
): Promise<void> {
  const { unit, loggingVariable, command, sizes } = SCALING_CHECKS[runtime]!;
  const [nproc, limit] = ["/usr/local/bin/nproc", `/etc/systemd/system/${unit}.service.d/mine.conf`];
  const restartAfter = async (change: string): Promise<void> => {
    await app.output(`${change}\nsystemctl daemon-reload && systemctl restart app`);
    await until(
      "the application to respond",
      () => request().catch(String),
      (output) => output.endsWith(" 200"),
      { seconds: 90 },
    );
  };
  const measure = (): Promise<string> => app.output(`main=$(systemctl show -p MainPID --value ${unit}); ${command}`);
  try {
    for (const [cores, memory, expected] of sizes) {
      app.setMemoryLimit(memory);
      await restartAfter(`printf '#!/bin/sh\\necho ${cores}\\n' >${nproc} && chmod 0755 ${nproc}
printf '[Service]\\nMemoryMax=${memory}\\n${loggingVariable ? `Environment=${loggingVariable}` : ""}\\n' >${limit}`);
      await until(`${expected} with ${cores} cores and ${memory}`, measure, (output) => output === expected, {
        seconds: 30,
      });
    }
  } finally {
    app.setMemoryLimit("-1");
    await restartAfter(`rm ${nproc} ${limit}`);
  }
}
