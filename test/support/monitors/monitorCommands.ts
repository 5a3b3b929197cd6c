import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { LabCluster, IpFamily } from "../../../dev/harness/cluster.ts";
import type { MonitorSpec } from "./client.ts";
import type { ConnectionMonitors } from "./monitors.ts";

/** Wraps a command so that it runs elsewhere, such as in the client's network namespace. */
type CommandWrapper = (...command: string[]) => [file: string, args: string[]];

/** Monitors a download, a WebSocket and a keep-alive connection per IP family, alternating between HTTP and HTTPS. */
export function addHttpMonitors(
  monitors: ConnectionMonitors,
  cluster: LabCluster,
  path: string,
  expectedText: (family: IpFamily) => string,
  via: CommandWrapper,
  ca: string,
): ConnectionMonitors {
  const createSpec = (kind: MonitorSpec["kind"], family: IpFamily, secure: boolean, to: string): MonitorSpec => {
    const url = cluster.url(family, to);
    return {
      kind,
      witness: `${kind} ${family}${secure ? " TLS" : ""}`,
      contains: expectedText(family),
      ...(secure ? { url: url.replace("http:", "https:"), ca, servername: "www.example.com" } : { url }),
    };
  };
  const specs = [
    createSpec("download", "ipv4", false, "/download"),
    createSpec("download", "ipv6", true, "/download"),
    createSpec("socket", "ipv4", true, "/socket"),
    createSpec("socket", "ipv6", false, "/socket"),
    createSpec("kept", "ipv4", false, path),
    createSpec("kept", "ipv6", true, path),
  ];
  const command = via(process.execPath, join(import.meta.dirname, "client.ts"), JSON.stringify(specs));
  return monitors.add(
    specs.map(({ witness }) => witness),
    command,
  );
}

/**
 * Monitors a database session from an application server, using the application's own settings.
 *
 * @param on builds the command that runs a shell script as root on the application server
 */
export function addDatabaseMonitor(
  monitors: ConnectionMonitors,
  on: (script: string) => [file: string, args: string[]],
): ConnectionMonitors {
  const name = "session";
  const script = readFileSync(join(import.meta.dirname, "session.py")).toString("base64");
  const settings = ["/etc/ha-cluster/app.env", "/etc/ha-cluster/secrets/app.env"].map(
    (file) => `-p EnvironmentFile=${file}`,
  );
  return monitors.add(
    [name],
    on(
      `exec systemd-run -q --pipe --wait --collect ${settings.join(" ")} /usr/bin/python3 -Bc "$(echo ${script} | base64 -d)" ${name}`,
    ),
  );
}
