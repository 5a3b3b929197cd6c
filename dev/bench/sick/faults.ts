import {
  renderEndpointRejectScripts,
  renderLargePacketLossScripts,
  renderPacketFilterScripts,
} from "../../../commands/drill/faults/filters.ts";
import { type FaultScripts, renderSystemctlKill } from "../../../commands/drill/faults/unit.ts";
import { cluster, INTERNAL_VIP, lab } from "../../../test/cloud/harness/support.ts";
import { createLabPowerControl } from "../../harness/lab/powerControl.ts";
import { SICKNESS_FILE, type SickSite } from "./site.ts";

/** What the visitors of one page saw during a fault. */
export interface PageFigures {
  /** The longest time in which no request succeeded, in seconds. */
  pause: number;
  /** The seconds from the first request that failed or took over a second, until the last such request was sent. */
  trouble: number;
  /** The seconds that the slowest request took. */
  slowest: number;
  failed: number;
  /** The median response time, as a ratio to that before the fault. */
  slowdown: number;
}

type Revert = () => Promise<unknown>;

export interface SickFault {
  name: string;
  /** The fault runs only with this database engine. */
  engine: string;
  /** How long the fault lasts. */
  seconds: number;
  /** The pages that visitors request, with the most that each figure may be. */
  limits: Record<string, Partial<PageFigures>>;
  inject(site: SickSite): Promise<Revert>;
}

async function runScripts(server: string, { injectScript, revertScript }: FaultScripts): Promise<Revert> {
  await lab.sshOrThrow(server, injectScript);
  return () => lab.sshOrThrow(server, revertScript);
}

const APP_SERVER = cluster.appServers[1]!;

function makePagesRun(code: string): Promise<Revert> {
  return runScripts(APP_SERVER, {
    injectScript: `echo '${code}' >${SICKNESS_FILE}; chmod 644 ${SICKNESS_FILE}`,
    revertScript: `rm ${SICKNESS_FILE}`,
  });
}

async function cutWriterPower(site: SickSite): Promise<Revert> {
  const writer = await site.findWriter();
  await lab.setServerPower(writer, "off");
  return () => lab.setServerPower(writer, "on");
}

async function hangWriterDisk(site: SickSite): Promise<Revert> {
  return site.hangDisk(await site.findWriter());
}

/** Only a query that is running can fail, and one of each page may be. */
const NEW_CONNECTIONS_WAIT = { read: { failed: 1 }, plain: { failed: 0 } };

export const SICK_FAULTS: SickFault[] = [
  {
    name: "primary-disk-hangs",
    engine: "postgresql",
    seconds: 25,
    limits: { write: { pause: 20 }, plain: { failed: 0 } },
    inject: hangWriterDisk,
  },
  {
    name: "primary-loses-power",
    engine: "postgresql",
    seconds: 14,
    limits: { write: { pause: 8 }, ...NEW_CONNECTIONS_WAIT },
    inject: cutWriterPower,
  },
  {
    name: "standby-freezes",
    engine: "postgresql",
    seconds: 12,
    limits: { write: { pause: 1, failed: 0 } },
    inject: async (site) => {
      const [standby, power] = await Promise.all([site.findStandby(), createLabPowerControl(lab)]);
      await power.freeze(standby);
      return () => power.thaw(standby);
    },
  },
  {
    name: "standby-loses-packets",
    engine: "postgresql",
    seconds: 15,
    limits: { write: { slowdown: 1.5, failed: 0 } },
    inject: async (site) =>
      runScripts(
        await site.findStandby(),
        renderPacketFilterScripts("", { in: "iif != lo numgen random mod 100 < 30 drop", out: "" }),
      ),
  },
  {
    name: "standby-table-locked",
    engine: "galera",
    seconds: 16,
    limits: { write: { pause: 10, failed: 0 } },
    inject: async (site) =>
      runScripts(await site.findStandby(), {
        injectScript: "systemd-run -q -u table-lock mariadb app -e 'LOCK TABLES visits READ; DO SLEEP(60)'",
        revertScript: "systemctl stop table-lock",
      }),
  },
  {
    name: "writer-loses-power",
    engine: "galera",
    seconds: 10,
    limits: { write: { failed: 1 }, ...NEW_CONNECTIONS_WAIT },
    inject: cutWriterPower,
  },
  {
    name: "writer-disk-hangs",
    engine: "galera",
    seconds: 22,
    limits: { write: { pause: 20 }, plain: { failed: 0 } },
    inject: hangWriterDisk,
  },
  {
    name: "app-fails-pages",
    engine: "galera",
    seconds: 15,
    limits: { read: { trouble: 10 } },
    inject: () => makePagesRun("http_response_code(500); exit;"),
  },
  {
    name: "app-slow",
    engine: "galera",
    seconds: 15,
    limits: { read: { trouble: 10, failed: 0 } },
    inject: () => makePagesRun("sleep(5);"),
  },
  {
    name: "app-loses-database",
    engine: "galera",
    seconds: 15,
    limits: { read: { trouble: 10 }, plain: { failed: 0 } },
    inject: () => runScripts(APP_SERVER, renderEndpointRejectScripts([`${INTERNAL_VIP}:3306`])),
  },
  {
    name: "app-drops-packets",
    engine: "galera",
    seconds: 12,
    limits: { slow: { slowest: 10, failed: 0 } },
    inject: () =>
      runScripts(APP_SERVER, renderPacketFilterScripts("", { in: "iif != lo drop", out: "oif != lo drop" })),
  },
  {
    name: "app-freezes",
    engine: "galera",
    seconds: 14,
    limits: { slow: { slowest: 10, failed: 0 } },
    inject: () =>
      runScripts(APP_SERVER, {
        injectScript: renderSystemctlKill("STOP", "app-php"),
        revertScript: renderSystemctlKill("CONT", "app-php"),
      }),
  },
  {
    name: "balancer-drops-large-packets",
    engine: "galera",
    seconds: 20,
    limits: { download: { pause: 15 } },
    inject: async (site) => {
      const balancer = await site.findActiveBalancer();
      return runScripts(balancer, renderLargePacketLossScripts(cluster.facts.vips[0]!.ipv4));
    },
  },
];
