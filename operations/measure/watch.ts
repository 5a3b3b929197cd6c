import { join } from "node:path";
import { readToRun } from "../../core/scripts/readNodeFiles";
import type { Fleet } from "../../clients/ssh/fleet";
import { until } from "../../clients/poll";
import { readPings, readSamples, readWrites, type Record } from "./record";
import { type DrilledTier, writesProbe } from "./writes";

/**
 * Probes write to disk so that their output survives a lost connection or power loss. The path is not world-writable,
 * so other users cannot create it first.
 */
const HOME = "/var/lib/ha-cluster-watch";
const UNIT = "ha-cluster-watch";
const SAMPLES_EVERY = 40;
const PINGS_EVERY = 20;
const PING_TIMEOUT = 800;

export interface WatchOptions {
  /** The internal server that sends pings. If undefined, no pings are sent. */
  inside: string | undefined;
  /** The IPv4 addresses to ping. */
  pings: readonly string[];
  /** The tier to write to, and which of its servers sends the writes. Those servers have a client and the password. */
  writing?: { tier: DrilledTier; from: string };
  /** The probes stop by themselves after this many seconds. */
  seconds: number;
}

interface Probe {
  interpreter: "perl" | "sh";
  text: string;
  /** The arguments that follow OUTPUT and SECONDS on the command line. */
  args: readonly (string | number)[];
}

function perl(name: string, ...args: Probe["args"]): Probe {
  return { interpreter: "perl", text: readToRun(join(__dirname, "probes", name)), args };
}

/**
 * Monitors a cluster from inside during a drill. Each load balancer records the VIPs it holds, and an internal server
 * pings through the gateway. The probes write to local files, which are collected at the end.
 */
export class Watch {
  private offsets = new Map<string, number>();

  private constructor(
    private readonly fleet: Fleet,
    private readonly inside: string | undefined,
    private readonly writing: WatchOptions["writing"],
  ) {}

  static async start(fleet: Fleet, { inside, pings, writing, seconds }: WatchOptions): Promise<Watch> {
    const watch = new Watch(fleet, inside, writing);
    try {
      await Promise.all([
        ...fleet.names("load-balancer").map((name) => watch.startOn(name, perl("holders.pl", SAMPLES_EVERY), seconds)),
        inside === undefined || watch.startOn(inside, perl("pings.pl", PINGS_EVERY, PING_TIMEOUT, ...pings), seconds),
      ]);
      if (writing) await watch.write(writing.tier, writing.from, seconds);
    } catch (error) {
      await watch.stop().catch(() => undefined);
      throw error;
    }
    return watch;
  }

  /** Restarts the probe on a load balancer that lost power. Does nothing if the probe is still running. */
  async again(name: string, seconds: number): Promise<void> {
    const { code } = await this.fleet.run(name, `systemctl is-active --quiet ${UNIT}`);
    if (code !== 0) await this.startOn(name, perl("holders.pl", SAMPLES_EVERY), seconds, true);
  }

  /** Stops all probes and returns their results. */
  async stop(): Promise<Pick<Record, "lanes" | "pings" | "writes">> {
    const { writing } = this;
    const balancers = this.fleet.names("load-balancer");
    const [outputs, pings, writes] = await Promise.all([
      Promise.all(balancers.map((name) => this.fetch(name))),
      this.inside === undefined ? "" : this.fetch(this.inside),
      writing ? this.fetch(writing.from) : "",
    ]);
    return {
      lanes: balancers.map((machine, index) => ({
        machine,
        samples: readSamples(outputs[index]!, this.offsets.get(machine) ?? 0),
      })),
      pings: readPings(pings, this.offsets.get(this.inside ?? "") ?? 0),
      ...(writing && {
        writes: {
          tier: writing.tier.name,
          promised: writing.tier.promised,
          ...readWrites(writes, this.offsets.get(writing.from) ?? 0),
        },
      }),
    };
  }

  /** Starts the write probe and waits for the first acknowledged write, from which gaps are measured. */
  private async write(tier: DrilledTier, from: string, seconds: number): Promise<void> {
    await this.startOn(from, { interpreter: "sh", ...writesProbe(tier) }, seconds);
    await until(
      `a write to ${tier.name} from ${from} (see \`journalctl -u ${UNIT}\` on that server)`,
      async () => readWrites((await this.fleet.run(from, `cat ${HOME}/seen`)).stdout, 0).attempts.some(({ ok }) => ok),
      Boolean,
      { seconds: 30 },
    );
  }

  private async startOn(
    name: string,
    { interpreter, text, args }: Probe,
    seconds: number,
    keepOutput = false,
  ): Promise<void> {
    const script = `set -eu
systemctl stop ${UNIT} 2>/dev/null || :
systemctl reset-failed ${UNIT} 2>/dev/null || :
${keepOutput ? "" : `rm -rf ${HOME}`}
mkdir -p -m 0700 ${HOME}
cat >${HOME}/probe
systemd-run --quiet --unit=${UNIT} ${interpreter} ${HOME}/probe ${HOME}/seen ${seconds} ${args.join(" ")}`;
    await this.fleet.must(name, script, { input: text, seconds: 20 });
    this.offsets.set(name, await this.offset(name));
  }

  private async fetch(name: string): Promise<string> {
    const script = `systemctl stop ${UNIT} 2>/dev/null || :
cat ${HOME}/seen
rm -rf ${HOME}`;
    return this.fleet.must(name, script, { seconds: 90 });
  }

  /**
   * Measures how many milliseconds a server's clock is ahead of the local one, using the fastest of three round trips.
   */
  private async offset(name: string): Promise<number> {
    const measurements: { took: number; offset: number }[] = [];
    for (let round = 0; round < 3; round++) {
      const sent = Date.now();
      const remoteTime = Number(await this.fleet.must(name, "date +%s%3N"));
      const roundTrip = Date.now() - sent;
      measurements.push({ took: roundTrip, offset: remoteTime - (sent + roundTrip / 2) });
    }
    const best = measurements.reduce((one, other) => (other.took < one.took ? other : one));
    // Ignore an offset that network latency alone could explain.
    return Math.abs(best.offset) <= best.took / 2 ? 0 : best.offset;
  }
}
