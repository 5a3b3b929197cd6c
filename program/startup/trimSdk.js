// Avoids work in Pulumi's SDK that takes a quarter of the program's time. This must run before the SDK is loaded.
const { existsSync } = require("node:fs");
const Module = require("node:module");
const { join } = require("node:path");

/** Loads a file of the SDK only when one of its functions is called. */
function loadOnFirstCall(file, functionNames) {
  const path = join(require.resolve("@pulumi/pulumi"), "..", file);
  if (require.cache[path] || !existsSync(path)) return;
  const placeholder = Object.assign(new Module(path), { filename: path, loaded: true });
  for (const name of functionNames) {
    placeholder.exports[name] = (...args) => {
      if (require.cache[path] === placeholder) delete require.cache[path];
      return require(path)[name](...args);
    };
  }
  require.cache[path] = placeholder;
}

// These load the TypeScript compiler and much of npm, which only dynamic providers and serialized callbacks need.
loadOnFirstCall("runtime/closure/serializeClosure.js", ["serializeFunction", "serializeFunctionAsync"]);
loadOnFirstCall("runtime/closure/codePaths.js", ["computeCodePaths", "findWorkspaceRoot"]);

// The SDK records `new Error().stack` for every promise and resource. Apply source maps only to real errors.
const formatWithSourceMaps = Error.prepareStackTrace;
if (formatWithSourceMaps) {
  Error.prepareStackTrace = (error, frames) =>
    error.constructor === Error && error.message === ""
      ? ["Error", ...frames].join("\n    at ")
      : formatWithSourceMaps(error, frames);
}
