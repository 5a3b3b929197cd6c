import * as pulumi from "@pulumi/pulumi";
import type { Problem } from "../core/config/problems.ts";
import { findFieldDescription } from "../core/config/schema/introspect.ts";
import { formatKeyPath, type KeyPathSegment } from "../core/config/schema/messages.ts";
import { stackFileSchema } from "../core/config/schema/stackFile.ts";

export interface ResolvedInputs {
  /** The plain value, without the keys that are undefined or unknown. */
  value: unknown;
  /** The keys whose values are not known before `pulumi up` has changed another resource. */
  unknownKeys: string[];
  /** The secret Outputs that were given for keys whose values are not kept secret. */
  problems: Problem[];
}

/** Waits for the promises and Outputs in a cluster's arguments, at any depth. */
export async function resolveInputs(args: unknown): Promise<ResolvedInputs> {
  const unknownKeys: string[] = [];
  const problems: Problem[] = [];

  async function resolveOutput(output: pulumi.Output<unknown>, path: KeyPathSegment[]): Promise<unknown> {
    const known: unknown[] = [];
    // `apply` skips an unknown value, but `isSecret` resolves in either case.
    const isSecret = await pulumi.isSecret(output.apply((value) => void known.push(value)));
    if (known.length === 0) unknownKeys.push(formatKeyPath(path) || "args");
    const value = await resolve(known[0], path);
    const leaves = isSecret ? listLeafPaths(value, path) : [];
    // Pulumi marks a whole object as secret if any part of it is.
    if (leaves.length > 0 && !leaves.some((leaf) => findFieldDescription(stackFileSchema, leaf)?.secret))
      problems.push({
        path: formatKeyPath(path) || "(args)",
        cause: "is a secret Output, but this key's value is shown in previews and stored unencrypted in the state",
        hint: "use a key for secrets, such as `appServers.<name>.secrets`, or wrap the value in `pulumi.unsecret()`",
      });
    return value;
  }

  async function resolve(input: unknown, path: KeyPathSegment[]): Promise<unknown> {
    const value: unknown = await input;
    if (pulumi.Output.isInstance(value)) return resolveOutput(value, path);
    if (Array.isArray(value)) return Promise.all(value.map((item, index) => resolve(item, [...path, index])));
    if (typeof value !== "object" || value === null) return value;
    if (pulumi.Resource.isInstance(value))
      throw new pulumi.RunError(`${formatKeyPath(path)} is a resource. Pass one of its outputs, such as its name.`);
    const entries = await Promise.all(
      Object.entries(value).map(async ([key, child]) => [key, await resolve(child, [...path, key])] as const),
    );
    return Object.fromEntries(entries.filter(([, child]) => child !== undefined));
  }

  return { value: await resolve(args, []), unknownKeys, problems };
}

function listLeafPaths(value: unknown, path: KeyPathSegment[]): KeyPathSegment[][] {
  if (value === undefined) return [];
  if (typeof value !== "object" || value === null) return [path];
  return Object.entries(value).flatMap(([key, child]) => listLeafPaths(child, [...path, key]));
}
