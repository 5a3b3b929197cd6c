// Avoids work in Pulumi's SDK that takes a quarter of the program's time. This must run before the SDK is loaded.
// It changes the whole process, so only an entry point loads it: index.ts, or a project's, as "ha-cluster/trim-sdk".
import { existsSync } from "node:fs";
import Module, { createRequire } from "node:module";
import { join } from "node:path";
import { trimStackTraces } from "./ending/trimStackTraces.ts";

const require = createRequire(import.meta.url);

/** Loads a file of the SDK only when one of its functions is called. */
function loadOnFirstCall(file: string): void {
  const path = join(require.resolve("@pulumi/pulumi"), "..", file);
  if (require.cache[path] || !existsSync(path)) return;
  const callLater = (name: string, ...args: unknown[]): unknown => {
    if (require.cache[path] === placeholder) Reflect.deleteProperty(require.cache, path);
    return (require(path) as Record<string, (...args: unknown[]) => unknown>)[name]!(...args);
  };
  // The functions' names depend on the SDK's version.
  const exports = new Proxy({}, { get: (_, name: string) => callLater.bind(undefined, name) });
  const placeholder = Object.assign(new Module(path), { filename: path, loaded: true, exports });
  require.cache[path] = placeholder;
}

// These load the TypeScript compiler and much of npm, which only dynamic providers and serialized callbacks need.
loadOnFirstCall("runtime/closure/serializeClosure.js");
loadOnFirstCall("runtime/closure/codePaths.js");

trimStackTraces();
