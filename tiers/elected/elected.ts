import { confined } from "../../base/confinement";
import { type ConfigFile, file, SCRIPTS } from "../../base/file";
import { type Daemon, NOTHING } from "../daemon";

/*
 * A writer that its peers elect stays it for as long as they hear it, also when no client does. So each of them watches its way to the
 * load balancer that has the internal VIP, and a writer that alone has none hands over. See docs/fail-over.md.
 */

const UNIT = "ha-cluster-elected.service";
const PATH = `/etc/systemd/system/${UNIT}`;

export const ELECTED_WATCH: Daemon = { unit: UNIT, runs: "always", reads: NOTHING, since: "main", with: PATH };

/** Addresses are those of the internal network. */
export interface Watched {
  role: string;
  vip: string;
  balancers: readonly string[];
  /** The others that may become the writer. */
  peers: readonly string[];
  /** For which all of them have to reach the load balancer, and this one not. */
  seconds: number;
}

/** Nothing but the watch restarts for it. */
export function watchFile({ role, vip, balancers, peers, seconds }: Watched): ConfigFile {
  return file(
    PATH,
    `[Unit]
Description=Has a writer hand over that clients can't reach
After=network-online.target
Wants=network-online.target
ConditionPathExists=${SCRIPTS}/elected-watch.pl
StartLimitIntervalSec=0

[Service]
Environment=VIP=${vip} BALANCERS=${balancers.toSorted().join()} OTHERS=${peers.toSorted().join()} PATIENCE=${seconds}
ExecStart=${SCRIPTS}/elected-watch.pl ${SCRIPTS}/elected-yield.sh ${role}
Restart=always
RestartSec=1
CapabilityBoundingSet=CAP_NET_RAW CAP_DAC_READ_SEARCH
${confined()}
[Install]
WantedBy=multi-user.target
`,
  );
}
