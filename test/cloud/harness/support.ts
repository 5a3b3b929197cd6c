import "../../../dev/harness/isolateEnvironment.ts";
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { LabCluster } from "../../../dev/harness/cluster.ts";
import { LAB_PASSPHRASE, ROOT, getLabStackStateFolder } from "../../../dev/harness/lab/paths.ts";
import { exec, type ExecResult } from "../../../clients/process/exec.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { StackFile } from "../../../dev/harness/stackFile.ts";

/** The stack that the end-to-end tests build, change and remove, in the lab's project of the same name. */
export const STACK_NAME = "test";

export const VIPS = {
  www: { ipv4: "203.0.113.241", ipv6: "2001:db8:46:67bb::1" },
  api: { ipv4: "203.0.113.242", ipv6: "2001:db8:46:67bb::2" },
};
export const CLIENT = { ipv4: "203.0.113.254", ipv6: "2001:db8:46::c" };
export const INTERNAL_VIP = "198.51.100.129";

export const cluster = new LabCluster({
  project: "test",
  vips: [VIPS.www, VIPS.api],
  internalVip: INTERNAL_VIP,
  client: CLIENT,
});
export const { lab } = cluster;

/** Returns a checkout's Pulumi.dev.yaml, with the test project's addresses and a second VIP. */
export function stackFile(checkout = ROOT): StackFile {
  return StackFile.read(join(checkout, "Pulumi.dev.yaml"))
    .set("openstack:cloud", "lab-test")
    .set("external.ipv4", { cidr: "203.0.113.192/26", gateway: "203.0.113.193" })
    .set("external.ipv6", { prefix: "2001:db8:46::/48", gateway: "2001:db8:46::1" })
    .set("external.vipRanges", ["203.0.113.240/29", "2001:db8:46:67bb::/64"])
    .set("internal", { cidr: "198.51.100.128/25", vip: INTERNAL_VIP })
    .set("vips", { www: { ...VIPS.www, primary: true }, api: VIPS.api })
    .set("services.web.vips", ["api", "www"]);
}

/** Returns these longer timers, which suit a busy lab host. HA_CLUSTER_TIMERS=default tests the defaults instead. */
export function relaxedTimers(timers: Record<string, number>): Record<string, number> {
  return process.env.HA_CLUSTER_TIMERS === "default" ? {} : timers;
}

/** Runs a `ha-cluster` subcommand on the stack. */
export function runCli(name: string, stack: Stack, ...args: string[]): Promise<ExecResult> {
  return runCliStreaming(name, stack, args, () => undefined);
}

/** Like {@link runCli}, but asserts success and returns stdout. */
export async function runCliOrFail(name: string, stack: Stack, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCli(name, stack, ...args);
  assert.equal(code, 0, `${stderr}\n${stdout}`);
  return stdout;
}

/**
 * Like {@link runCli}, with live output.
 *
 * @param echo receives the output as it is printed
 * @param wrapper a program and its arguments, to put before the command
 */
export function runCliStreaming(
  name: string,
  { options }: Stack,
  args: readonly string[],
  echo: (text: string) => void,
  wrapper: readonly string[] = [],
): Promise<ExecResult> {
  const file = options.configFile === undefined ? [] : ["--config-file", options.configFile];
  const [program, ...programArgs] = [...wrapper, process.execPath];
  return exec(
    program,
    [...programArgs, join(ROOT, "commands/bin.js"), name, "--stack", options.name, ...file, ...args],
    {
      cwd: ROOT,
      timeout: 3_600_000,
      echo,
      env: {
        ...process.env,
        ...options.environment,
        PULUMI_BACKEND_URL: `file://${getLabStackStateFolder(options.name)}`,
        PULUMI_CONFIG_PASSPHRASE: LAB_PASSPHRASE,
      },
    },
  );
}

/**
 * Opens the test stack with this stack file. The state survives an interrupted test run, so the next can clean up.
 *
 * @param checkout the folder of the ha-cluster version to run
 */
export async function openTestStack(file: StackFile, folder: string, checkout = ROOT): Promise<Stack> {
  const state = getLabStackStateFolder(STACK_NAME);
  mkdirSync(state, { recursive: true, mode: 0o700 });
  return Stack.open({
    name: STACK_NAME,
    checkout,
    configFile: (checkout === ROOT ? file.withDataProtectionDecided() : file).write(
      join(folder, `Pulumi.${STACK_NAME}.yaml`),
    ),
    state,
    passphrase: LAB_PASSPHRASE,
    environment: await lab.environment(),
  });
}

/** Any warning of Pulumi but the one that the OpenStack provider prints in every run; see docs/clouds.md. */
export const AVOIDABLE_WARNING = /(?<!provider config )warning:(?! provider config warning: .*use_?octavia)/i;
