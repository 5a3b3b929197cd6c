import { type Asked, download, type Hold, kept, pause, socket } from "./openConnections";
import { Reporter } from "./reporter";

/** A connection to monitor. `witness` is the monitor's name, and `kind` selects a function of openConnections.ts. */
export interface Order extends Asked {
  witness: string;
  kind: keyof typeof HOLDS;
}

const HOLDS = { download, socket, kept } satisfies Record<string, Hold>;

/** Holds one connection open, and reconnects whenever it ends, until `stop` fires. */
async function watch({ witness, kind, ...asked }: Order, stop: AbortSignal): Promise<void> {
  const report = new Reporter(witness, (line) => process.stdout.write(`${JSON.stringify(line)}\n`));
  while (!stop.aborted) {
    const why = await HOLDS[kind](asked, report, stop);
    if (stop.aborted) break;
    report.failed(why);
    await pause(100, stop);
  }
  report.close();
}

/** Usage: client.ts SPECS, a JSON array of MonitorSpec. Prints MonitorEvent lines until standard input closes. */
if (require.main === module) {
  const stop = new AbortController();
  process.stdin.resume().on("end", () => stop.abort());
  // A write error means that the parent process has exited.
  process.stdout.on("error", () => process.exit(1));
  const orders = JSON.parse(process.argv[2]!) as Order[];
  void Promise.all(orders.map((order) => watch(order, stop.signal))).then(() => process.exit(0));
}
