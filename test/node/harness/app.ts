import { spawn, type ChildProcess } from "node:child_process";
import { join } from "node:path";
import type { Site } from "./site";
import { must } from "./shell";

export const APP_ADDRESS = "198.51.100.210";

/** A stub application server on the internal network that responds slowly; see slow-app.ts. */
export class App {
  private constructor(private readonly child: ChildProcess) {}

  /** @param others additional addresses to listen on, which simulate more servers */
  static async on(site: Site, at = APP_ADDRESS, ...others: string[]): Promise<App> {
    const namespace = site.addNamespace("app", ["internal"]);
    for (const address of [at, ...others])
      must("ip", "-n", namespace, "address", "add", `${address}/26`, "dev", "eth0");
    const script = ["--import", "tsx", join(__dirname, "slow-app.ts")];
    // The child exits when its standard input closes, so it never outlives the tests.
    const child = spawn("ip", ["netns", "exec", namespace, process.execPath, ...script], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    await new Promise((resolve) => child.stdout.once("data", resolve));
    return new App(child);
  }

  stop(): void {
    this.child.stdin!.end();
  }
}
