import { createHash } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { getLabStackStateFolder } from "../../../dev/harness/lab/paths.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import { openTestStack, STACK_NAME } from "./support.ts";

/** Holds the digest of the last complete deployment. It is deleted together with the state. */
const DIGEST_FILE = join(getLabStackStateFolder(STACK_NAME), "deployed-digest");

const DESCRIBE_CHECKOUT =
  "git rev-parse HEAD && git diff HEAD && git ls-files --others --exclude-standard | git hash-object --stdin-paths";

/**
 * Builds the test cluster, or changes the one that an earlier test file left, so that it matches the stack file. Skips
 * `pulumi up` if the stack file, the code and the state are those of the last recorded deployment.
 *
 * A test file that leaves a change which a plain `up` cannot undo must end with `removeLeftovers`.
 */
export async function ensureDeployed(file: StackFile, folder: string): Promise<Stack> {
  const stack = await openTestStack(file, folder);
  // The digest does not cover the contents of an application release.
  const hasRelease = /\brelease:/.test(readFileSync(stack.options.configFile!, "utf8"));
  if (hasRelease || !existsSync(DIGEST_FILE) || readFileSync(DIGEST_FILE, "utf8") !== (await computeDigest(stack)))
    await deployAndRecord(stack, []);
  return stack;
}

/** Asserts that `pulumi up` changes nothing in the test stack, which lets the next {@link ensureDeployed} skip it. */
export function assertUpChangesNothing(stack: Stack): Promise<void> {
  return deployAndRecord(stack, ["--expect-no-changes"]);
}

async function deployAndRecord(stack: Stack, args: string[]): Promise<void> {
  await stack.up(args);
  await recordDeployment(stack);
}

/** Lets the next {@link ensureDeployed} skip `pulumi up`, after a test has itself deployed or repaired the cluster. */
export async function recordDeployment(stack: Stack): Promise<void> {
  writeFileSync(DIGEST_FILE, await computeDigest(stack));
}

async function computeDigest(stack: Stack): Promise<string> {
  return createHash("sha256")
    .update(readFileSync(stack.options.configFile!))
    .update(await execOrThrow("sh", ["-c", DESCRIBE_CHECKOUT], { cwd: stack.options.checkout }))
    .update(await stack.runOrThrow(["stack", "export", "--stack", STACK_NAME]))
    .digest("hex");
}
