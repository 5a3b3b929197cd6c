import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { execOrThrow } from "../../clients/exec";
import { LAB_SCRIPT } from "../../clients/lab/lab";
import type { Stack } from "../../clients/pulumi/stack";
import { lab } from "./support";

const PASSWORD = "only-ever-in-the-lab";

/**
 * Another operator of the tests' project: a user of the cloud with an application credential of the least rights, in a clouds.yaml
 * that calls the cloud as the stack file does.
 *
 * @returns what their environment has
 */
export async function anotherOperator(
  name: string,
  folder: string,
  role: "member" | "reader" = "member",
): Promise<Record<string, string>> {
  const user = `test-${name}`;
  await lab.runAsAdmin("user", "create", "--or-show", "--project", "test", "--password", PASSWORD, user);
  await lab.runAsAdmin("role", "add", "--project", "test", "--user", user, "member");
  const as = ["--os-username", user, "--os-password", PASSWORD];
  const env = { ...process.env, OS_CLOUD: "lab-test" };
  const create = ["application", "credential", "create", "--role", role, "-f", "json", name];
  const credential = JSON.parse(await execOrThrow(LAB_SCRIPT, ["openstack", ...as, ...create], { env })) as Record<
    string,
    string
  >;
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

/** The application credential goes with its user. */
export function operatorLeaves(name: string): Promise<void> {
  return lab.runAsAdmin("user", "delete", `test-${name}`);
}

/** An `up` is refused, as it would take back what was pushed last; then it is run as the refusal says. */
export async function upWhenTold(stack: Stack, older: "state" | "checkout", args: string[]): Promise<void> {
  const file = ["--stack", stack.options.name, "--config-file", stack.options.configFile!];
  const { code, stdout, stderr } = await stack.pulumi(["up", "--yes", "--skip-preview", ...file]);
  assert.notEqual(code, 0);
  const said = /\((\w+)\)\n +.* the last deployment: pulumi up (\d+), \S+@\S+ .*at /.exec(stdout);
  assert.ok(said?.[1] === older, stdout + stderr);
  await stack.up(args, { env: { ...stack.env, HA_CLUSTER_OVERWRITE_RUN: said[2] } });
}
