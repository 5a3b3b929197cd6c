import { spawn, type ChildProcess } from "node:child_process";
import { join } from "node:path";
import type { Site } from "./site.ts";
import { runSyncOrThrow } from "./shell.ts";

export const APP_ADDRESS = "198.51.100.210";

/** A stub application server on the internal network that responds slowly; see slow-app.ts. */
export class SlowAppServer {
  private readonly child: ChildProcess;

  private constructor(child: ChildProcess) {
    this.child = child;
  }

  /** @param others additional addresses to listen on, which simulate more servers */
  static async start(site: Site, at = APP_ADDRESS, ...others: string[]): Promise<SlowAppServer> {
    const namespace = site.addNamespace("app", ["internal"]);
    for (const address of [at, ...others])
      runSyncOrThrow("ip", "-n", namespace, "address", "add", `${address}/26`, "dev", "eth0");
    const script = [join(import.meta.dirname, "slow-app.ts")];
    // The child exits when its standard input closes, so it never outlives the tests.
    const child = spawn("ip", ["netns", "exec", namespace, process.execPath, ...script], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    await new Promise((resolve) => child.stdout.once("data", resolve));
    return new SlowAppServer(child);
  }

  stop(): void {
    this.child.stdin!.end();
  }
}
