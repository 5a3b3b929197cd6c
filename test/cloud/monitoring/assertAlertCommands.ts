import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import type { AlertStatus } from "../../../commands/alerts/readAlerts.ts";
import { runCli } from "../harness/support.ts";

/** Keeps the pages and the output of the commands, from which the examples in docs/status.md are taken. */
const RESULTS = join(ROOT, "test-results", "status");

async function runAndRecord(stack: Stack, exitCode: number, command: string, ...args: string[]): Promise<string> {
  mkdirSync(RESULTS, { recursive: true });
  const { code, stdout, stderr } = await runCli(command, stack, ...args);
  appendFileSync(join(RESULTS, "output.txt"), `$ ha-cluster ${command} ${args.join(" ")}\n${stdout}${stderr}\n`);
  assert.equal(code, exitCode, stdout + stderr);
  return stdout;
}

/** Needs three reachable load balancers, a mail server and a webhook. */
export async function assertTestAlertsAreSent(stack: Stack): Promise<void> {
  const output = await runAndRecord(stack, 0, "alerts", "test");
  assert.equal(output.match(/(email|webhook) +sent$/gm)?.length, 6, output);
}

/** Silences an alert that is firing, and ends the silence again. */
export async function assertAlertCanBeSilenced(stack: Stack, alertName: string): Promise<void> {
  const output = await runAndRecord(
    stack,
    0,
    "alerts",
    "silence",
    alertName,
    "--for",
    "4h",
    "--comment",
    "ticket 4711",
  );
  try {
    assert.match(await runAndRecord(stack, 0, "alerts"), new RegExp(`silenced +${alertName},[^]*ticket 4711`));
  } finally {
    await runAndRecord(stack, 0, "alerts", "unsilence", /unsilence (\w+)/.exec(output)![1]!);
  }
  const { firing } = JSON.parse(await runAndRecord(stack, 0, "alerts", "--json")) as AlertStatus;
  assert.equal(firing.find(({ name }) => name === alertName)?.silenced, false);
}

/**
 * Needs a cluster that has served requests while it was monitored.
 *
 * @param exitCode 1 if a server is down
 */
export async function assertStatusShowsAlert(stack: Stack, alertName: string, exitCode = 0): Promise<void> {
  const file = join(RESULTS, `${alertName}.html`);
  assert.match(await runAndRecord(stack, exitCode, "status", "--html", file), new RegExp(`${alertName}, since`));
  const page = readFileSync(file, "utf8");
  assert.ok(page.includes(`<h3>${alertName}</h3>`), `${file} lacks the alert`);
  const plots = page.split("<figure").filter((plot) => plot.includes('class="line"'));
  assert.equal(plots.length, 9, `every plot in ${file} needs data`);
}
