import { type ChildProcess, spawn } from "node:child_process";
import type { Plan } from "../../../core/plan/plan.ts";
import { renderAppServerFiles } from "../../../core/tiers/app/render/server.ts";
import type { StartBackends } from "./haproxySandbox.ts";
import { SAMPLES } from "../../support/samples.ts";

/**
 * Runs each application server of the plan with the ExecStart command of its rendered systemd unit, without
 * the proxy and the sizing of its workers.
 *
 * @param release the contents of the application's files, by file name
 */
export function gunicornBackends(planned: Plan, release: Record<string, string>): StartBackends {
  return (tree, enter) =>
    planned.appServers.map((node): ChildProcess => {
      const files = renderAppServerFiles(planned, node, SAMPLES);
      const text = (path: string): string => files.find((file) => file.path === path)!.text;
      tree.write("/etc/gunicorn.conf.py", text("/etc/gunicorn.conf.py"));
      for (const [name, content] of Object.entries(release)) tree.write(`/srv/app/current/${name}`, content);
      const command = /^ExecStart=\S+ auto (.*)$/m.exec(text("/etc/systemd/system/app.service"))![1]!;
      const environment = text("/etc/ha-cluster/app.env").trim().split("\n");
      const [file, ...args] = enter(
        `exec chroot ${tree.hostPath("")} env ${environment.join(" ")} GUNICORN_CMD_ARGS=--log-level=warning sh -c 'exec ${command}'`,
      );
      return spawn(file!, args, { stdio: ["ignore", "inherit", "inherit"] });
    });
}
