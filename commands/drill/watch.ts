import { join } from "node:path";
import { readScript } from "../../core/push/readNodeFiles.ts";
import type { Fleet } from "../../clients/ssh/fleet.ts";
import { until } from "../../clients/process/poll.ts";
import { parsePings, parseBalancerSamples, parseTestWriteResults, type DrillRecord } from "./record.ts";
import { type DataServiceUnderTest, buildTestWriteScript } from "./writes.ts";

/**
 * The server directory for the output of a drill's monitoring scripts. It is on disk to survive a lost connection or
 * power loss, and its parent is not world-writable, so other users cannot create it first.
 */
const DRILL_MONITOR_DIRECTORY = "/var/lib/ha-cluster-watch";
const DRILL_MONITOR_SYSTEMD_UNIT = "ha-cluster-watch";
const SAMPLE_INTERVAL_MS = 40;
const PING_INTERVAL_MS = 20;
const PING_TIMEOUT_MS = 800;

export interface DrillMonitorOptions {
  /** The internal server that sends pings. If undefined, no pings are sent. */
  pingSource: string | undefined;
  /** The IPv4 addresses to ping. */
  pings: readonly string[];
  /**
   * The service that receives test writes, and the server that sends them. For a database or data store, the sender is
   * one of its own servers, because those have a client program and the password.
   */
  writeProbe?: { tier: DataServiceUnderTest; from: string };
  /** The maximum run time of the monitoring scripts on the servers, in seconds. */
  seconds: number;
}

interface DrillMonitorScript {
  interpreter: "perl" | "sh";
  text: string;
  /** The monitoring script's extra arguments, which follow the output path and the run time. */
  args: readonly (string | number)[];
}

export function loadPerlMonitorScript(name: string, ...args: DrillMonitorScript["args"]): DrillMonitorScript {
  const text = ["clock.pl", name].map((file) => readScript(join(import.meta.dirname, "probes", file))).join("\n");
  return { interpreter: "perl", text, args };
}

/**
 * Monitors a cluster from inside during a drill. Each load balancer records the VIPs it holds, and an internal server
 * pings through the gateway. These monitoring scripts write to local files, which are collected at the end.
 */
export class DrillMonitor {
  private clockOffsetsMs = new Map<string, number>();
  private readonly fleet: Fleet;
  private readonly pingSource: string | undefined;
  private readonly writeProbe: DrillMonitorOptions["writeProbe"];

  private constructor(fleet: Fleet, pingSource: string | undefined, writeProbe: DrillMonitorOptions["writeProbe"]) {
    this.fleet = fleet;
    this.pingSource = pingSource;
    this.writeProbe = writeProbe;
  }

  static async start(
    fleet: Fleet,
    { pingSource, pings, writeProbe, seconds }: DrillMonitorOptions,
  ): Promise<DrillMonitor> {
    const watch = new DrillMonitor(fleet, pingSource, writeProbe);
    try {
      await Promise.all([
        ...fleet
          .listServers("load-balancer")
          .map((name) =>
            watch.startMonitorScript(name, loadPerlMonitorScript("holders.pl", SAMPLE_INTERVAL_MS), seconds),
          ),
        pingSource === undefined ||
          watch.startMonitorScript(
            pingSource,
            loadPerlMonitorScript("pings.pl", PING_INTERVAL_MS, PING_TIMEOUT_MS, ...pings),
            seconds,
          ),
      ]);
      if (writeProbe) await watch.startTestWrites(writeProbe.tier, writeProbe.from, seconds);
    } catch (error) {
      await watch.stop().catch(() => undefined);
      throw error;
    }
    return watch;
  }

  /** Restarts the monitoring script on a load balancer that lost power. Does nothing if the script is running. */
  async restartMonitorIfStopped(name: string, seconds: number): Promise<void> {
    const { code } = await this.fleet.run(name, `systemctl is-active --quiet ${DRILL_MONITOR_SYSTEMD_UNIT}`);
    if (code !== 0)
      await this.startMonitorScript(name, loadPerlMonitorScript("holders.pl", SAMPLE_INTERVAL_MS), seconds, true);
  }

  /** Stops the drill's monitoring scripts on all servers and returns their measurements. */
  async stop(): Promise<Pick<DrillRecord, "balancerSamples" | "pings" | "writes">> {
    const { writeProbe } = this;
    const balancers = this.fleet.listServers("load-balancer");
    const [outputs, pings, writes] = await Promise.all([
      Promise.all(balancers.map((name) => this.collectMonitorOutput(name))),
      this.pingSource === undefined ? "" : this.collectMonitorOutput(this.pingSource),
      writeProbe ? this.collectMonitorOutput(writeProbe.from) : "",
    ]);
    return {
      balancerSamples: balancers.map((machine, index) => ({
        machine,
        samples: parseBalancerSamples(outputs[index]!, this.clockOffsetsMs.get(machine) ?? 0),
      })),
      pings: parsePings(pings, this.clockOffsetsMs.get(this.pingSource ?? "") ?? 0),
      ...(writeProbe && {
        writes: {
          tier: writeProbe.tier.name,
          guarantee: writeProbe.tier.guarantee,
          ...parseTestWriteResults(writes, this.clockOffsetsMs.get(writeProbe.from) ?? 0),
        },
      }),
    };
  }

  /** Starts the test writes and waits for the first acknowledgement, the starting point for measuring outages. */
  private async startTestWrites(tier: DataServiceUnderTest, from: string, seconds: number): Promise<void> {
    await this.startMonitorScript(from, { interpreter: "sh", ...buildTestWriteScript(tier) }, seconds);
    await until(
      `a write to ${tier.name} from ${from} (see \`journalctl -u ${DRILL_MONITOR_SYSTEMD_UNIT}\` on that server)`,
      async () =>
        parseTestWriteResults(
          (await this.fleet.run(from, `cat ${DRILL_MONITOR_DIRECTORY}/seen`)).stdout,
          0,
        ).attempts.some(({ ok }) => ok),
      Boolean,
      { seconds: 30 },
    );
  }

  private async startMonitorScript(
    name: string,
    { interpreter, text, args }: DrillMonitorScript,
    seconds: number,
    keepOutput = false,
  ): Promise<void> {
    const script = `set -eu
systemctl stop ${DRILL_MONITOR_SYSTEMD_UNIT} 2>/dev/null || :
systemctl reset-failed ${DRILL_MONITOR_SYSTEMD_UNIT} 2>/dev/null || :
${keepOutput ? "" : `rm -rf ${DRILL_MONITOR_DIRECTORY}`}
mkdir -p -m 0700 ${DRILL_MONITOR_DIRECTORY}
cat >${DRILL_MONITOR_DIRECTORY}/probe
systemd-run --quiet --unit=${DRILL_MONITOR_SYSTEMD_UNIT} ${interpreter} ${DRILL_MONITOR_DIRECTORY}/probe ${DRILL_MONITOR_DIRECTORY}/seen ${seconds} ${args.join(" ")}`;
    await this.fleet.runOrThrow(name, script, { input: text });
    this.clockOffsetsMs.set(name, await this.measureClockOffset(name));
  }

  private async collectMonitorOutput(name: string): Promise<string> {
    const script = `systemctl stop ${DRILL_MONITOR_SYSTEMD_UNIT} 2>/dev/null || :
cat ${DRILL_MONITOR_DIRECTORY}/seen
rm -rf ${DRILL_MONITOR_DIRECTORY}`;
    return this.fleet.runOrThrow(name, script, { seconds: 90 });
  }

  /**
   * Measures how many milliseconds a server's clock is ahead of the local one, using the fastest of three round trips.
   */
  private async measureClockOffset(name: string): Promise<number> {
    const measurements: { took: number; offset: number }[] = [];
    for (let round = 0; round < 3; round++) {
      const sent = Date.now();
      const remoteTime = Number(await this.fleet.runOrThrow(name, "date +%s%3N"));
      const roundTrip = Date.now() - sent;
      measurements.push({ took: roundTrip, offset: remoteTime - (sent + roundTrip / 2) });
    }
    const best = measurements.reduce((one, other) => (other.took < one.took ? other : one));
    // Ignore a clock offset that network latency alone could explain.
    return Math.abs(best.offset) <= best.took / 2 ? 0 : best.offset;
  }
}
