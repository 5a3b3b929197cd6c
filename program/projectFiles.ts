import { isAbsolute } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import { PULUMI_CONFIG_PREFIX, parseConfigValue } from "../core/config/engineValues.ts";
import type { Problem } from "../core/config/problems.ts";
import { findUnencryptedSecrets } from "../core/config/unencryptedSecrets.ts";

/** Returns the folder of Pulumi.yaml. The program's working folder is that of `main`, which may be another one. */
export function getProjectRoot(): string {
  const root = pulumi.getRootDirectory();
  // Under Pulumi's mocks, the root is only a placeholder.
  return isAbsolute(root) ? root : process.cwd();
}

/**
 * Returns all `ha-cluster:*` configuration in the form that `validate` expects: without the namespace, and with secrets
 * decrypted. `pulumi.Config` can only look up known keys, so it would not detect a misspelled one.
 */
export function readPulumiConfig(): Record<string, unknown> {
  const ownEntries = Object.entries(pulumi.runtime.allConfig() as Record<string, string>).filter(([key]) =>
    key.startsWith(PULUMI_CONFIG_PREFIX),
  );
  return Object.fromEntries(
    ownEntries.map(([key, text]) => [key.slice(PULUMI_CONFIG_PREFIX.length), parseConfigValue(text)]),
  );
}

/**
 * Reports the secrets under top-level keys with no encrypted value at all. Pulumi marks a whole top-level key as secret
 * if any value in it is encrypted, so the others can only be found in the stack file.
 */
export function checkUnencryptedSecrets(raw: Record<string, unknown>): Problem[] {
  return findUnencryptedSecrets(Object.fromEntries(Object.entries(raw).filter(([key]) => !isConfigSecret(key))));
}

/**
 * @pulumi/pulumi exports `isConfigSecret` without a type declaration. It is the only way to tell whether a value was
 * encrypted.
 */
const untypedPulumiRuntime: unknown = pulumi.runtime;

function isConfigSecret(key: string): boolean {
  return (untypedPulumiRuntime as { isConfigSecret: (key: string) => boolean }).isConfigSecret(
    PULUMI_CONFIG_PREFIX + key,
  );
}
