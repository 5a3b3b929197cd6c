// Lets `require` load the TypeScript files of a checkout. General loaders such as tsx hook into the resolution of every
// dependency too, which doubles the program's start-up time.
const { createHash } = require("node:crypto");
const { mkdirSync, readFileSync, renameSync, writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { version } = require("esbuild/package.json");

const CACHE = join(__dirname, "..", "..", "node_modules", ".cache", "ha-cluster");

function compile(path) {
  const source = readFileSync(path, "utf8");
  const options = {
    loader: "ts",
    format: "cjs",
    target: "node26",
    // Node's own import() would bypass this loader.
    supported: { "dynamic-import": false },
    tsconfigRaw: { compilerOptions: { strict: true } },
    sourcefile: path,
    sourcemap: "inline",
    sourcesContent: false,
  };
  // The key covers everything that determines the output, so an entry is never stale.
  const key = createHash("sha256")
    .update(JSON.stringify([version, options]))
    .update(source)
    .digest("hex");
  try {
    const cached = readFileSync(join(CACHE, key), "utf8");
    // A power loss can leave an empty file.
    if (cached !== "") return cached;
  } catch {
    // Not compiled yet.
  }
  const { code } = require("esbuild").transformSync(source, options);
  store(join(CACHE, key), code);
  return code;
}

function store(path, code) {
  try {
    mkdirSync(CACHE, { recursive: true });
    writeFileSync(`${path}.${process.pid}`, code);
    renameSync(`${path}.${process.pid}`, path);
  } catch {
    // A read-only checkout works without the cache.
  }
}

require.extensions[".ts"] = (module, path) => module._compile(compile(path), path);
