import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { LAB_SCRIPT } from "../../../dev/harness/lab/lab.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { lab } from "./support.ts";

const PASSWORD = "only-ever-in-the-lab";

/**
 * Creates a second cloud user for the test project, with an application credential that has only the given role.
 * Writes a clouds.yaml that uses the cloud name from the stack file.
 *
 * @returns the operator's environment variables
 */
export async function createOperator(
  name: string,
  folder: string,
  role: "member" | "reader" = "member",
): Promise<Record<string, string>> {
  const user = `test-${name}`;
  await lab.runAsAdmin("user", "create", "--or-show", "--project", "test", "--password", PASSWORD, user);
  await lab.runAsAdmin("role", "add", "--project", "test", "--user", user, "member");
  const loginArgs = ["--os-username", user, "--os-password", PASSWORD];
  const env = { ...process.env, OS_CLOUD: "lab-test" };
  const create = ["application", "credential", "create", "--role", role, "-f", "json", name];
  const credential = JSON.parse(
    await execOrThrow(LAB_SCRIPT, ["openstack", ...loginArgs, ...create], { env }),
  ) as Record<string, string>;
  const { OS_CLIENT_CONFIG_FILE } = await lab.environment();
  const { clouds } = parse(readFileSync(OS_CLIENT_CONFIG_FILE!, "utf8")) as {
    clouds: Record<string, { auth: { auth_url: string } }>;
  };
  const cloud = {
    ...clouds["lab-test"],
    auth_type: "v3applicationcredential",
    auth: {
      auth_url: clouds["lab-test"]!.auth.auth_url,
      application_credential_id: credential["id"] ?? credential["ID"],
      application_credential_secret: credential["secret"] ?? credential["Secret"],
    },
  };
  mkdirSync(folder, { recursive: true });
  const file = join(folder, "clouds.yaml");
  writeFileSync(file, stringify({ clouds: { "lab-test": cloud } }), { mode: 0o600 });
  return { OS_CLIENT_CONFIG_FILE: file, SUDO_USER: name };
}

/** Deletes the cloud user, which also deletes its application credential. */
export function deleteOperator(name: string): Promise<void> {
  return lab.runAsAdmin("user", "delete", `test-${name}`);
}

/** Asserts that `up` refuses to overwrite the last deployment, then repeats it with HA_CLUSTER_OVERWRITE_RUN. */
export async function upWithOverwrite(stack: Stack, older: "state" | "checkout", args: string[]): Promise<void> {
  const file = ["--stack", stack.options.name, "--config-file", stack.options.configFile!];
  const { code, stdout, stderr } = await stack.pulumi(["up", "--yes", "--skip-preview", ...file]);
  assert.notEqual(code, 0);
  const refusal = /\((\w+)\)\n +.* the last deployment: pulumi up (\d+), \S+@\S+ .*at /.exec(stdout);
  assert.ok(refusal?.[1] === older, stdout + stderr);
  await stack.up(args, { env: { ...stack.env, HA_CLUSTER_OVERWRITE_RUN: refusal[2] } });
}
