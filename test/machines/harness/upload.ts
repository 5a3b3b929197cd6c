import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import type { ExternalClient } from "./load-balancers.ts";

/** An upload that continues until `finish` is called; see uploader.ts. */
export class Upload {
  private output = "";
  private readonly ended: Promise<unknown>;
  private readonly child: ChildProcess;

  private constructor(child: ChildProcess) {
    this.child = child;
    child.stdout!.setEncoding("utf8").on("data", (text: string) => (this.output += text));
    this.ended = new Promise((resolve) => child.once("close", resolve));
  }

  /** @param intervalMs the pause after each 64 KiB; the default allows 6 MB/s */
  static start(client: Pick<ExternalClient, "wrapCommand">, url: string, megabytes: number, intervalMs = 10): Upload {
    const script = [join(import.meta.dirname, "uploader.ts")];
    const [file, args] = client.wrapCommand(process.execPath, ...script, url, `${megabytes}`, `${intervalMs}`);
    // The child exits when its standard input closes, so it never outlives the tests.
    return new Upload(spawn(file, args, { stdio: ["pipe", "pipe", "inherit"] }));
  }

  /** Completes the upload. Returns the size and checksum of the body as sent, and as the server received it. */
  async finish(): Promise<{ sent: string; received: string }> {
    this.child.stdin!.end();
    await this.ended;
    const [sent, received] = this.output.trim().split("\n");
    return { sent: sent ?? "", received: received ?? "" };
  }
}
