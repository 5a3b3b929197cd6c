import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { LabCluster, IpFamily } from "../../harness/cluster";
import type { Order } from "./client";
import type { Witnesses } from "./monitors";

/** Wraps a command so that it runs elsewhere, such as in the client's network namespace. */
type Via = (...command: string[]) => [file: string, args: string[]];

/** Monitors a download, a WebSocket and a keep-alive connection per IP family, alternating between HTTP and HTTPS. */
export function holders(
  witnesses: Witnesses,
  cluster: LabCluster,
  path: string,
  says: (family: IpFamily) => string,
  via: Via,
  ca: string,
): Witnesses {
  const order = (kind: Order["kind"], family: IpFamily, secure: boolean, to: string): Order => {
    const url = cluster.url(family, to);
    return {
      kind,
      witness: `${kind} ${family}${secure ? " TLS" : ""}`,
      contains: says(family),
      ...(secure ? { url: url.replace("http:", "https:"), ca, servername: "www.example.com" } : { url }),
    };
  };
  const orders = [
    order("download", "ipv4", false, "/download"),
    order("download", "ipv6", true, "/download"),
    order("socket", "ipv4", true, "/socket"),
    order("socket", "ipv6", false, "/socket"),
    order("kept", "ipv4", false, path),
    order("kept", "ipv6", true, path),
  ];
  const command = via(process.execPath, "--import", "tsx", join(__dirname, "client.ts"), JSON.stringify(orders));
  return witnesses.add(
    orders.map(({ witness }) => witness),
    command,
  );
}

/**
 * Monitors a database session from an application server, using the application's own settings.
 *
 * @param on builds the command that runs a shell script as root on the application server
 */
export function databaseSession(
  witnesses: Witnesses,
  on: (script: string) => [file: string, args: string[]],
): Witnesses {
  const name = "session";
  const script = readFileSync(join(__dirname, "session.py")).toString("base64");
  const settings = ["/etc/ha-cluster/app.env", "/etc/ha-cluster/secrets/app.env"].map(
    (file) => `-p EnvironmentFile=${file}`,
  );
  return witnesses.add(
    [name],
    on(
      `exec systemd-run -q --pipe --wait --collect ${settings.join(" ")} /usr/bin/python3 -Bc "$(echo ${script} | base64 -d)" ${name}`,
    ),
  );
}
