import { copyFileSync, cpSync } from "node:fs";
import { join } from "node:path";
import type { LabCluster } from "../../../dev/harness/cluster.ts";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../folder.ts";

/** The name of the test release that serves the connection monitors' endpoints; see release/wsgi.py. */
export const MONITOR_RELEASE = "witnessed";

const activateReleaseCommand = (path: string): string =>
  `ln -sfn ${path} /srv/app/next && mv -T /srv/app/next /srv/app/current && systemctl reload app`;

/** Deploys the test release to one application server at a time, as docs/deploy.md describes. */
export async function deployMonitorRelease({ lab, appServers, facts }: LabCluster): Promise<void> {
  const folder = temporaryFolder();
  try {
    cpSync(join(import.meta.dirname, "release"), folder.path, { recursive: true });
    copyFileSync(join(ROOT, "core", "tiers", "app", "python", "sample", "wsgi.py"), join(folder.path, "sample.py"));
    const release = await execOrThrow("sh", ["-c", 'tar -C "$0" -c . | base64', folder.path]);
    for (const name of appServers) {
      const to = `/srv/app/releases/${MONITOR_RELEASE}`;
      const unpack = `mkdir -p ${to} && base64 -d | tar -x --no-same-owner -C ${to} && chmod -R a+rX ${to}`;
      const { code, stderr } = await lab.sshWithInput(
        name,
        `${unpack} && ${activateReleaseCommand(`releases/${MONITOR_RELEASE}`)}`,
        release,
      );
      if (code !== 0) throw new Error(`${name} of ${facts.project}: ${stderr}`);
      await checkAppHealth({ lab, facts }, name);
    }
  } finally {
    folder.remove();
  }
}

/** Switches back to the sample release, which the other tests expect. */
export async function restoreSampleRelease({ lab, appServers, facts }: LabCluster): Promise<void> {
  for (const name of appServers) {
    await lab.sshOrThrow(name, activateReleaseCommand("releases/sample"));
    await checkAppHealth({ lab, facts }, name);
  }
}

async function checkAppHealth({ lab }: Pick<LabCluster, "lab" | "facts">, name: string): Promise<void> {
  const command = '. /etc/ha-cluster/app.env && /opt/ha-cluster/ask.sh http "$LISTEN_ADDRESS" "$LISTEN_PORT" /healthz';
  await lab.sshOrThrow(name, command);
}
