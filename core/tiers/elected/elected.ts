import { confined } from "../../base/confinement";
import { type ConfigFile, file, SCRIPTS } from "../../base/file";
import { type Daemon, NOTHING } from "../daemon";

/*
 * A writer that its peers elect stays it for as long as they hear it, also when no client does. So each of them watches its way to the
 * load balancer that has the internal VIP, and a writer that alone has none hands over. See docs/fail-over.md.
 *
 * Where any server takes clients, they watch each other instead. A daemon has to be patient with a peer that may be collecting garbage; a kernel that
 * answers no ping is not.
 */

const UNIT = "ha-cluster-elected.service";
const PATH = `/etc/systemd/system/${UNIT}`;

export const ELECTED_WATCH: Daemon = { unit: UNIT, runs: "always", reads: NOTHING, since: "main", with: PATH };

/** Addresses are those of the internal network. */
export type Watch = {
  /** The others that may be elected. */
  peers: readonly string[];
  /** For which pings have to go unanswered. */
  seconds: number;
} & ({ does: "yield"; role: string; vip: string; balancers: readonly string[] } | { does: "hang up"; port: number });

/** Nothing but the watch restarts for it. */
export function watchFile(watch: Watch): ConfigFile {
  const { description, command, variables, capability } =
    watch.does === "yield"
      ? {
          description: "Has a writer hand over that clients can't reach",
          command: [`${SCRIPTS}/elected-watch.pl`, `${SCRIPTS}/elected-yield.sh`, watch.role],
          variables: `VIP=${watch.vip} BALANCERS=${watch.balancers.toSorted().join()}`,
          capability: "CAP_DAC_READ_SEARCH",
        }
      : {
          description: "Ends the connections with a peer whose machine is silent",
          command: [`${SCRIPTS}/elected-hang-up.pl`],
          variables: `PORT=${watch.port}`,
          capability: "CAP_NET_ADMIN",
        };
  return file(
    PATH,
    `[Unit]
Description=${description}
After=network-online.target
Wants=network-online.target
ConditionPathExists=${command[0]!}
StartLimitIntervalSec=0

[Service]
Environment=${variables} OTHERS=${watch.peers.toSorted().join()} PATIENCE=${watch.seconds}
ExecStart=${command.join(" ")}
Restart=always
RestartSec=1
CapabilityBoundingSet=CAP_NET_RAW ${capability}
${confined()}
[Install]
WantedBy=multi-user.target
`,
  );
}
