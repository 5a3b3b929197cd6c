import { createDecipheriv, pbkdf2 } from "node:crypto";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";

/** Where `ha-cluster init` saves the passphrase of a stack, whose name may start with `organization/project/`. */
export function getPassphrasePath(stack: string, env: NodeJS.ProcessEnv): string {
  return join(env.HOME || homedir(), `.ha-cluster-${basename(stack)}`);
}

/** The variable that Pulumi takes the passphrase from, if any. An empty passphrase is valid, but an empty path is not. */
export function findPassphraseVariable(env: NodeJS.ProcessEnv): string | undefined {
  if (env.PULUMI_CONFIG_PASSPHRASE !== undefined) return "PULUMI_CONFIG_PASSPHRASE";
  return env.PULUMI_CONFIG_PASSPHRASE_FILE ? "PULUMI_CONFIG_PASSPHRASE_FILE" : undefined;
}

/** Points Pulumi at the stack's passphrase file, unless a passphrase is exported. Other secrets providers ignore it. */
export function addPassphraseFile(stack: string, env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const path = getPassphrasePath(stack, env);
  return findPassphraseVariable(env) || !existsSync(path) ? env : { ...env, PULUMI_CONFIG_PASSPHRASE_FILE: path };
}

/** Adds the fix to Pulumi's error for a wrong or missing passphrase. Pulumi has no error codes. */
export function explainPassphraseError(error: unknown, stack: string, env: NodeJS.ProcessEnv): unknown {
  if (!(error instanceof Error) || !/incorrect passphrase|passphrase must be set/.test(error.message)) return error;
  const [path, variable] = [getPassphrasePath(stack, env), findPassphraseVariable(env)];
  const hint =
    variable === undefined || env[variable] === path
      ? `Save the passphrase of stack ${stack} in ${path}`
      : `${variable} is not for stack ${stack}. Correct it, or unset it to use ${path}`;
  return new Error(`${error.message}\n${hint}`, { cause: error });
}

/** Tests a passphrase against a stack file's `encryptionsalt`, which has the form `v1:SALT:v1:NONCE:CIPHERTEXT`. */
export async function isCorrectPassphrase(passphrase: string, encryptionSalt: string): Promise<boolean> {
  const [, salt, , nonce, sealed] = encryptionSalt.split(":").map((part) => Buffer.from(part, "base64"));
  if (!salt || !nonce || !sealed) return false;
  const key = await promisify(pbkdf2)(passphrase, salt, 1_000_000, 32, "sha256");
  try {
    const decipher = createDecipheriv("aes-256-gcm", key, nonce).setAuthTag(sealed.subarray(-16));
    decipher.update(sealed.subarray(0, -16));
    decipher.final();
    return true;
  } catch {
    return false;
  }
}
