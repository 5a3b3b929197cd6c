import assert from "node:assert/strict";
import { internalAddress } from "./databases.ts";
import { allowSampleApp } from "./apps.ts";
import { until } from "../../../clients/process/poll.ts";
import { python } from "../../../core/tiers/app/python/python.ts";
import { renderFixture, readSampleApp } from "./bundles.ts";
import type { Machine } from "./machine.ts";
import type { ShellResult } from "./shell.ts";
import type { Site } from "./site.ts";

/** Contains characters that are special in SQL strings, shells and sed expressions. */
export const PASSWORD = `Pass'word"$&\\7`;

/** Quotes a value for an EnvironmentFile; see systemd.exec(5). */
const quoteEnvValue = (value: string): string => `"${value.replaceAll(/["\\$`]/g, "\\$&")}"`;

export const appFixtureBundle = (sample = readSampleApp()): string =>
  renderFixture("app-server.files", {
    DATABASE: internalAddress(211),
    SAMPLE: sample.trimEnd(),
    GUNICORN: python.renderConfigFiles(python)[0]!.text.trimEnd(),
  });

export function assertDone(result: ShellResult): ShellResult {
  assert.equal(result.code, 0, result.text);
  assert.ok(!result.text.includes(PASSWORD), "the output contains the password");
  return result;
}

/** An application server that acts as the client in database tests. */
export class DatabaseClientApp {
  readonly machine: Machine;

  private constructor(machine: Machine) {
    this.machine = machine;
  }

  static async boot(site: Site): Promise<DatabaseClientApp> {
    const machine = await site.boot("app1", ["internal"]);
    await machine.output(`ip addr add ${internalAddress(221)}/26 dev eth0`);
    return new DatabaseClientApp(machine);
  }

  /** Runs the initial pushes, which start the sample application. */
  async deploySample(): Promise<void> {
    const secrets = renderFixture("app-server.secrets", { PASSWORD: quoteEnvValue(PASSWORD) });
    assertDone(await this.machine.push("app-server", "secrets", secrets));
    await allowSampleApp(this.machine);
    assertDone(await this.machine.push("app-server", "files", appFixtureBundle()));
  }

  /** Returns the HTTP response of a database node's status service, as a peer would receive it. */
  async fetchNodeStatus(host: number): Promise<string> {
    return (await this.machine.run(`curl -si --max-time 5 http://${internalAddress(host)}:9200/`)).stdout.replaceAll(
      "\r",
      "",
    );
  }

  /** Waits until HAProxy's health check URL returns the expected text: the body followed by the status code. */
  async waitForHealthResponse(host: number, expected: string): Promise<void> {
    const ask = () =>
      this.machine.output(`curl -s --max-time 2 -w '%{http_code}' http://${internalAddress(host)}:9200/synced`);
    await until(`the health check to return "${expected}"`, ask, (response) => response === expected);
  }

  ask(path: string, ...options: string[]): Promise<string> {
    return this.machine.output(
      `curl -s --max-time 10 -w ' %{http_code}' ${options.join(" ")} http://198.51.100.221:8000${path}`,
    );
  }
}
