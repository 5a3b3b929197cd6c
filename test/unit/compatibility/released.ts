import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { parse } from "yaml";

/*
 * Each folder in released/ was recorded by running that commit, and its text files list what the commit added to the
 * earlier releases. Its Pulumi.yaml and Pulumi.dev.yaml are the commit's own. Deployed clusters and users' scripts
 * depend on these values. When a test in this folder fails, fix the product. Do not regenerate the files.
 */

export const RELEASES = ["41a27bf", "1ccc81ab", "65dddb98", "a8e81376", "4de125c0"] as const;

export const ROOT = join(import.meta.dirname, "..", "..", "..");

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
  return readFileSync(join(import.meta.dirname, "released", name));
}

export const STACKS = parse(readReleased("stacks.yaml").toString(), { merge: true }) as Record<
  "dual-stack" | "postgresql" | "existing-hosts" | "storage" | "own-config" | "services" | "workers",
  Config
>;

/** The state of a cluster after its first `pulumi up`. The bodies of the server scripts are left out. */
export function releasedState(release: (typeof RELEASES)[number] = "1ccc81ab", stack = "dual-stack"): StateResource[] {
  return JSON.parse(gunzipSync(readReleased(`${release}/${stack}.state.json.gz`)).toString()) as StateResource[];
}

/** Fails if a line of any release's `NAME.txt` is missing from `actual`. Additional lines are allowed. */
export function assertStillHas(name: string, actual: readonly string[]): void {
  const paths = RELEASES.map((release) => `${release}/${name}.txt`).filter((path) =>
    existsSync(join(import.meta.dirname, "released", path)),
  );
  assert.ok(paths.length > 0, `No release recorded ${name}.txt`);
  const released = paths.flatMap((path) => readReleased(path).toString().trimEnd().split("\n"));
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
