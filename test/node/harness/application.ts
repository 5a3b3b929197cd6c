import assert from "node:assert/strict";
import { address } from "./databases";
import { letServeSample } from "./apps";
import { until } from "../../../clients/poll";
import { python } from "../../../core/tiers/app/python/python";
import { fixture, sampleApp } from "./bundles";
import type { Machine } from "./machine";
import type { Result } from "./shell";
import type { Site } from "./site";

/** Contains characters that are special in SQL strings, shells and sed expressions. */
export const PASSWORD = `Pass'word"$&\\7`;

/** Quotes a value for an EnvironmentFile; see systemd.exec(5). */
const environment = (value: string): string => `"${value.replaceAll(/["\\$`]/g, "\\$&")}"`;

export const appFiles = (sample = sampleApp()): string =>
  fixture("app-server.files", {
    DATABASE: address(211),
    SAMPLE: sample.trimEnd(),
    GUNICORN: python.files(python.capacity)[0]!.text.trimEnd(),
  });

export function assertDone(result: Result): Result {
  assert.equal(result.code, 0, result.text);
  assert.ok(!result.text.includes(PASSWORD), "the output contains the password");
  return result;
}

/** An application server that acts as the client in database tests. */
export class Application {
  private constructor(readonly machine: Machine) {}

  static async boot(site: Site): Promise<Application> {
    const machine = await site.boot("app1", ["internal"]);
    await machine.output(`ip addr add ${address(221)}/26 dev eth0`);
    return new Application(machine);
  }

  /** Runs the initial pushes, which start the sample application. */
  async serve(): Promise<void> {
    const secrets = fixture("app-server.secrets", { PASSWORD: environment(PASSWORD) });
    assertDone(await this.machine.push("app-server", "secrets", secrets));
    await letServeSample(this.machine);
    assertDone(await this.machine.push("app-server", "files", appFiles()));
  }

  /** Returns the HTTP response of a database node's status service, as a peer would receive it. */
  async status(host: number): Promise<string> {
    return (await this.machine.run(`curl -si --max-time 5 http://${address(host)}:9200/`)).stdout.replaceAll("\r", "");
  }

  /** Waits until HAProxy's health check URL returns the expected text: the body followed by the status code. */
  async balancersHear(host: number, words: string): Promise<void> {
    const ask = () => this.machine.output(`curl -s --max-time 2 -w '%{http_code}' http://${address(host)}:9200/synced`);
    await until(`the health check to return "${words}"`, ask, (said) => said === words);
  }

  ask(path: string, ...options: string[]): Promise<string> {
    return this.machine.output(
      `curl -s --max-time 10 -w ' %{http_code}' ${options.join(" ")} http://198.51.100.221:8000${path}`,
    );
  }
}
