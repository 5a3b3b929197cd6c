import { matching } from "../../base/fields";
import type { DatabaseCluster } from "./cluster";
import type { EngineKey } from "./engine";

/**
 * `database.tls`. Servers of neighbouring steps understand each other, so a cluster that runs takes one step in each run.
 *
 * - `offered`: nodes have certificates, and still speak in the clear to whoever does
 * - `used`: among themselves they speak TLS alone, and applications are told whom to trust
 * - `required`: no client is let in without
 */
export const TLS_STEPS = ["none", "offered", "used", "required"] as const;
export type TlsStep = (typeof TLS_STEPS)[number];

/**
 * An engine that has this key notes its step in a line `TLS=` of its own file, and has a script `NAME-certificates.sh`, which reads what a node
 * goes by in the place of {@link CERTIFICATES_FILE} while passwords are turned over.
 */
export const TLS_KEY: EngineKey = {
  shape: matching(new RegExp(`^(${TLS_STEPS.join("|")})$`), `one of ${TLS_STEPS.join(", ")}`, "offered"),
  effect: "restart",
  words:
    "[one step in each run](database-tls.md), one server after the other; between `used` and `required` nothing restarts",
};

/** On each node, in PEM: whom it trusts, its key, and the chain that it shows. */
export const CERTIFICATES_FILE = "/etc/ha-cluster/secrets/database-tls";

export function tlsOf({ settings }: Pick<DatabaseCluster, "settings">): TlsStep {
  return (settings.tls as TlsStep | undefined) ?? "none";
}

/** Whether it has come to this step, or further. */
export function hasTls(cluster: Pick<DatabaseCluster, "settings">, step: TlsStep): boolean {
  return TLS_STEPS.indexOf(tlsOf(cluster)) >= TLS_STEPS.indexOf(step);
}

/** Of a node, by its files. */
export function tlsIn(text: string): TlsStep {
  return (/^TLS=(\w+)$/m.exec(text)?.[1] ?? "none") as TlsStep;
}
