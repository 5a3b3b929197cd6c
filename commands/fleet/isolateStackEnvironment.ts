import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { getPassphrasePath, isCorrectPassphrase } from "../../clients/pulumi/passphrase.ts";
import { RUN_ENV_VARIABLES } from "../../core/base/switches.ts";
import type { ParsedStackFile } from "../../core/config/readStackFile.ts";

const SINGLE_STACK_VARIABLES = [
  "PULUMI_CONFIG_PASSPHRASE",
  "PULUMI_CONFIG_PASSPHRASE_FILE",
  "HA_CLUSTER_DEPLOY_KEY",
  ...Object.values(RUN_ENV_VARIABLES),
];

/** The OpenStack variables that are not part of one login. */
const SHARED_CLOUD_VARIABLES = ["OS_CLIENT_CONFIG_FILE", "OS_CLIENT_SECURE_FILE", "OS_CACERT"];

/** Builds the environment of one stack's processes, without what the operator has exported for another stack. */
export async function isolateStackEnvironment(
  stack: string,
  { cloud, encryptionSalt }: ParsedStackFile,
  env: NodeJS.ProcessEnv,
): Promise<NodeJS.ProcessEnv> {
  const isOwnLogin = cloud !== undefined && cloud === env.OS_CLOUD;
  const kept = Object.entries(env).filter(([name]) =>
    name.startsWith("OS_")
      ? isOwnLogin || SHARED_CLOUD_VARIABLES.includes(name)
      : !SINGLE_STACK_VARIABLES.includes(name),
  );
  return { ...Object.fromEntries(kept), ...(await selectPassphrase(stack, encryptionSalt, env)) };
}

async function selectPassphrase(
  stack: string,
  salt: string | undefined,
  env: NodeJS.ProcessEnv,
): Promise<NodeJS.ProcessEnv> {
  const path = getPassphrasePath(stack, env);
  if (existsSync(path)) return { PULUMI_CONFIG_PASSPHRASE_FILE: path };
  if (salt === undefined) return {};
  const { PULUMI_CONFIG_PASSPHRASE: text, PULUMI_CONFIG_PASSPHRASE_FILE: file } = env;
  if (text !== undefined && (await isCorrectPassphrase(text, salt))) return { PULUMI_CONFIG_PASSPHRASE: text };
  if (file && existsSync(file) && (await isCorrectPassphrase(readFileSync(file, "utf8").trim(), salt)))
    return { PULUMI_CONFIG_PASSPHRASE_FILE: resolve(file) };
  throw new Error(
    `Stack ${stack} has no passphrase file, and no exported passphrase fits. Save its passphrase in ${path}`,
  );
}
