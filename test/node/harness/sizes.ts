import { until } from "../../../operate/poll";
import type { Machine } from "./machine";

/** What `look` prints of the unit's process `$main` with so many cores and so much memory. */
interface Following {
  unit: string;
  look: string;
  sizes: [cores: number, memory: string, said: string][];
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
    // It writes its title over what others see of its variables.
    look: `. /etc/ha-cluster/app.env; echo '<?php echo getenv("PHP_SPARE_SERVERS");' >/srv/app/current/spare.php
curl -s http://$LISTEN_ADDRESS:$LISTEN_PORT/spare.php; rm /srv/app/current/spare.php`,
    sizes: [
      [8, "4G", "24"],
      [8, "800M", "6"],
    ],
  },
  java: {
    unit: "app",
    look: `. /etc/ha-cluster/app.env; echo '<%= Math.round(Runtime.getRuntime().maxMemory() / 1073741824.0) %>' >/srv/app/current/heap.jsp
curl -s http://$LISTEN_ADDRESS:$LISTEN_PORT/heap.jsp; rm /srv/app/current/heap.jsp`,
    sizes: [[2, "4G", "2"]],
  },
};

/** Restarts the sample on machines of several sizes: an operator's own limit says the memory, and a stand-in for nproc(1) the cores. */
export async function followsItsMachine(app: Machine, runtime: string, ask: () => Promise<string>): Promise<void> {
  const { unit, look, sizes } = FOLLOWING[runtime]!;
  const [nproc, limit] = ["/usr/local/bin/nproc", `/etc/systemd/system/${unit}.service.d/mine.conf`];
  const restartAfter = async (change: string): Promise<void> => {
    await app.output(`${change}\nsystemctl daemon-reload && systemctl restart app`);
    await until(
      "it serves",
      () => ask().catch(String),
      (said) => said.endsWith(" 200"),
      { seconds: 90 },
    );
  };
  const seen = (): Promise<string> => app.output(`main=$(systemctl show -p MainPID --value ${unit}); ${look}`);
  try {
    for (const [cores, memory, wanted] of sizes) {
      await restartAfter(`printf '#!/bin/sh\\necho ${cores}\\n' >${nproc} && chmod 0755 ${nproc}
printf '[Service]\\nMemoryMax=${memory}\\n' >${limit}`);
      await until(`${wanted} with ${cores} cores and ${memory}`, seen, (said) => said === wanted, { seconds: 30 });
    }
  } finally {
    await restartAfter(`rm ${nproc} ${limit}`);
  }
}
