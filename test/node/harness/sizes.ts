import { until } from "../../../clients/poll";
import type { Machine } from "./machine";

/** The expected output of `command` for each combination of cores and memory. `$main` is the unit's main PID. */
interface Following {
  unit: string;
  /** An environment variable that enables the log output that `command` needs. */
  tells?: string;
  look: string;
  sizes: [cores: number, memory: string, expected: string][];
}

const PROCESSES: Following = {
  unit: "app",
  look: "pgrep -c -P $main",
  sizes: [
    [5, "8G", "4"],
    [8, "5G", "3"],
    [1, "1G", "2"],
  ],
};

const FOLLOWING: Record<string, Following> = {
  python: PROCESSES,
  rails: PROCESSES,
  php: {
    unit: "app-php",
    // The process title contains the path of the loaded configuration file.
    look: "sed -n 's/^pm.max_spare_servers = //p' $(ps -o args= -p $main | grep -o '/[^)]*')",
    sizes: [
      [8, "4G", "24"],
      [8, "800M", "6"],
    ],
  },
  java: {
    unit: "app",
    tells: "JAVA_TOOL_OPTIONS=-Xlog:gc+init",
    look: "journalctl -u app _PID=$main | sed -n 's/.*Heap Max Capacity: //p'",
    sizes: [[2, "4G", "2G"]],
  },
};

/** Restarts the sample with several server sizes, simulated by a cgroup memory limit and a fake nproc(1). */
export async function followsItsMachine(app: Machine, runtime: string, ask: () => Promise<string>): Promise<void> {
  const { unit, tells, look, sizes } = FOLLOWING[runtime]!;
  const [nproc, limit] = ["/usr/local/bin/nproc", `/etc/systemd/system/${unit}.service.d/mine.conf`];
  const restartAfter = async (change: string): Promise<void> => {
    await app.output(`${change}\nsystemctl daemon-reload && systemctl restart app`);
    await until(
      "the application to respond",
      () => ask().catch(String),
      (said) => said.endsWith(" 200"),
      { seconds: 90 },
    );
  };
  const seen = (): Promise<string> => app.output(`main=$(systemctl show -p MainPID --value ${unit}); ${look}`);
  try {
    for (const [cores, memory, wanted] of sizes) {
      app.hasMemory(memory);
      await restartAfter(`printf '#!/bin/sh\\necho ${cores}\\n' >${nproc} && chmod 0755 ${nproc}
printf '[Service]\\nMemoryMax=${memory}\\n${tells ? `Environment=${tells}` : ""}\\n' >${limit}`);
      await until(`${wanted} with ${cores} cores and ${memory}`, seen, (said) => said === wanted, { seconds: 30 });
    }
  } finally {
    app.hasMemory("-1");
    await restartAfter(`rm ${nproc} ${limit}`);
  }
}
