import { type ChildProcess, spawn } from "node:child_process";
import { findImage } from "../machines/harness/image.ts";

export interface ReceivedAlert {
  status: "firing" | "resolved";
  labels: Record<string, string>;
  annotations: Record<string, string>;
}

const WEBHOOK_SERVER = `require("http").createServer(async (request, response) => {
  console.log(request.url, (await require("stream/consumers").text(request)).trim());
  response.end();
}).listen(8025, process.argv[1])`;

/** A mail server (Python's smtpd, from the Debian 12 image) and a webhook server that record what they receive. */
export class RecordingReceivers {
  private readonly output = { mail: "", webhook: "" };
  private readonly processes: ChildProcess[];
  private readonly address: string;

  /** @param wrap makes a command run in the network namespace that has `address` */
  constructor(address: string, wrap: (...command: string[]) => [string, string[]]) {
    this.address = address;
    const start = (name: "mail" | "webhook", ...command: string[]): ChildProcess => {
      const child = spawn(...wrap(...command), { stdio: ["ignore", "pipe", "inherit"] });
      child.stdout.on("data", (chunk: Buffer) => (this.output[name] += chunk.toString()));
      return child;
    };
    this.processes = [
      start(
        "mail",
        "chroot",
        findImage("debian-12"),
        "/usr/bin/python3",
        "-uBWignore",
        "-msmtpd",
        "-n",
        "-cDebuggingServer",
        `${address}:2525`,
      ),
      start("webhook", process.execPath, "-e", WEBHOOK_SERVER, address),
    ];
  }

  /** The value for `monitoring.alerts`. */
  get settings() {
    return {
      email: { to: ["ops@acme.example"], from: "cluster@acme.example", host: this.address, port: 2525, tls: false },
      webhook: `http://${this.address}:8025/secret-webhook`,
      heartbeat: `http://${this.address}:8025/secret-heartbeat`,
    };
  }

  get mails(): string[] {
    // smtpd prints each line as a Python literal, and the text is quoted-printable.
    return this.output.mail
      .replaceAll(/^b['"]|['"]$/gm, "")
      .replaceAll(/=\n|\\/g, "")
      .split(/^-+ END MESSAGE -+$/m)
      .slice(0, -1);
  }

  /** Returns the alerts of each request to one of the URLs. */
  listCalls(name: "webhook" | "heartbeat"): ReceivedAlert[][] {
    const calls = this.output.webhook.matchAll(new RegExp(`^/secret-${name} (.*)\n`, "gm"));
    return [...calls].map(([, body]) => (JSON.parse(body!) as { alerts: ReceivedAlert[] }).alerts);
  }

  clear(): void {
    this.output.mail = "";
    this.output.webhook = "";
  }

  stop(): void {
    for (const child of this.processes) child.kill();
  }
}
