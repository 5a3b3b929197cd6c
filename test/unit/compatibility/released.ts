import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { parse } from "yaml";

/*
 * The files in released/ were recorded by running commit 1ccc81ab. Deployed clusters and users' scripts depend on these values.
 * When a test in this folder fails, fix the product. Do not regenerate the files.
 */

export const ROOT = join(__dirname, "..", "..", "..");

export type Config = Record<string, unknown>;

/** A resource as `pulumi stack export --show-secrets` prints it. */
export interface StateResource {
  urn: string;
  type: string;
  id?: string;
  parent?: string;
  inputs: Record<string, unknown>;
  outputs: Record<string, unknown>;
}

function readReleased(name: string): Buffer {
  return readFileSync(join(__dirname, "released", name));
}

export const STACKS = parse(readReleased("stacks.yaml").toString(), { merge: true }) as Record<
  "dual-stack" | "postgresql" | "existing-hosts",
  Config
>;

/** The state of the dual-stack cluster after its first `pulumi up`. The bodies of the server scripts are left out. */
export function releasedState(): StateResource[] {
  return JSON.parse(gunzipSync(readReleased("dual-stack.state.json.gz")).toString()) as StateResource[];
}

/** Fails if a line of `released/NAME.txt` is missing from `actual`. Additional lines are allowed. */
export function assertStillHas(name: string, actual: readonly string[]): void {
  const released = readReleased(`${name}.txt`).toString().trimEnd().split("\n");
  const missing = released.filter((line) => !actual.includes(line));
  assert.deepEqual(missing, [], `These released values changed or disappeared:\n${missing.join("\n")}`);
}

/**
 * Lists the leaves of a JSON value as `a.b[].c = VALUE`.
 *
 * @param typeOnly matches the paths whose value is a message or differs between runs; these are listed as `a.b[].c: TYPE`
 */
export function listFields(path: string, value: unknown, typeOnly: RegExp): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => listFields(`${path}[]`, item, typeOnly));
  if (typeof value === "object" && value !== null)
    return Object.entries(value).flatMap(([key, item]) => listFields(`${path}.${key}`, item, typeOnly));
  return [typeOnly.test(path) ? `${path}: ${typeof value}` : `${path} = ${JSON.stringify(value)}`];
}
