import "./program/trimSdk.ts";
import { enableCompileCache } from "node:module";
import { join } from "node:path";
import type { ClusterOutputs } from "./api.ts";

// Pulumi records a stack trace for every promise and resource. Three frames are enough to locate an error.
Error.stackTraceLimit = 3;
enableCompileCache(join(import.meta.dirname, "node_modules/.cache/node"));

/** The Pulumi program. It imports the rest late, because the cache covers only what loads after it is enabled. */
export default async (): Promise<ClusterOutputs> => (await import("./api.ts")).createCluster();
