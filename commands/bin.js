#!/usr/bin/env node
// The `ha-cluster` executable. A checkout always runs its TypeScript sources, so that an old build can never hide a change.
import { existsSync } from "node:fs";
import { enableCompileCache } from "node:module";
import { join } from "node:path";

if (existsSync(join(import.meta.dirname, "main.ts"))) {
  enableCompileCache(join(import.meta.dirname, "../node_modules/.cache/node"));
  await import("./main.ts");
} else {
  await import("../dist/commands/main.js");
}
