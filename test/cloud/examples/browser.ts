import assert from "node:assert/strict";
import type { Lab } from "../../../dev/harness/lab/lab.ts";

export const HOST = "www.example.com";

/** A visitor with cookies, who reaches the site over HTTPS at one VIP. */
export class Browser {
  private readonly lab: Lab;
  private readonly options: { vip: string; caFile: string; cookieFile: string };

  constructor(lab: Lab, options: { vip: string; caFile: string; cookieFile: string }) {
    this.lab = lab;
    this.options = options;
  }

  async request(path: string, ...curlArguments: string[]): Promise<{ status: number; body: string }> {
    const { vip, caFile, cookieFile } = this.options;
    const { stdout } = await this.lab.runInClientNamespace(
      ...["curl", "--silent", "--globoff", "--max-time", "110", "--write-out", "\n%{http_code}", "--cacert", caFile],
      ...["--resolve", `${HOST}:443:${vip.includes(":") ? `[${vip}]` : vip}`],
      ...["--cookie", cookieFile, "--cookie-jar", cookieFile, ...curlArguments, `https://${HOST}${path}`],
    );
    const end = stdout.lastIndexOf("\n");
    return { status: Number(stdout.slice(end + 1)), body: stdout.slice(0, end) };
  }

  /** Returns the body of a page that must answer 200. */
  async page(path: string): Promise<string> {
    const { status, body } = await this.request(path);
    assert.equal(status, 200, `${path}: ${body.slice(0, 500)}`);
    return body;
  }

  async submit(path: string, fields: Record<string, string>, expectedStatus: number): Promise<string> {
    const data = new URLSearchParams(fields).toString();
    const { status, body } = await this.request(path, "--data", data, "--header", `Origin: https://${HOST}`);
    assert.equal(status, expectedStatus, `${path}: ${body.slice(-1500)}`);
    return body;
  }
}
