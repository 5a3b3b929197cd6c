import {
  type MonitorTarget,
  holdDownload,
  type ConnectionHolder,
  holdKeepAliveConnection,
  pause,
  holdWebSocket,
} from "./openConnections.ts";
import { MonitorReporter } from "./reporter.ts";

/** A connection to monitor. `witness` is the monitor's name, and `kind` selects a function of openConnections.ts. */
export interface MonitorSpec extends MonitorTarget {
  witness: string;
  kind: keyof typeof HOLDERS_BY_KIND;
}

const HOLDERS_BY_KIND = {
  download: holdDownload,
  socket: holdWebSocket,
  kept: holdKeepAliveConnection,
} satisfies Record<string, ConnectionHolder>;

/** Holds one connection open, and reconnects whenever it ends, until `stop` fires. */
async function runMonitor({ witness, kind, ...target }: MonitorSpec, stop: AbortSignal): Promise<void> {
  const report = new MonitorReporter(witness, (line) => process.stdout.write(`${JSON.stringify(line)}\n`));
  while (!stop.aborted) {
    const reason = await HOLDERS_BY_KIND[kind](target, report, stop);
    if (stop.aborted) break;
    report.recordFailure(reason);
    await pause(100, stop);
  }
  report.close();
}

/** Usage: client.ts SPECS, a JSON array of MonitorSpec. Prints MonitorEvent lines until standard input closes. */
if (import.meta.main) {
  const stop = new AbortController();
  process.stdin.resume().on("end", () => stop.abort());
  // A write error means that the parent process has exited.
  process.stdout.on("error", () => process.exit(1));
  const specs = JSON.parse(process.argv[2]!) as MonitorSpec[];
  void Promise.all(specs.map((spec) => runMonitor(spec, stop.signal))).then(() => process.exit(0));
}
