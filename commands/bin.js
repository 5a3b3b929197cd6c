#!/usr/bin/env node
// The `ha-cluster` executable. A checkout always runs its TypeScript sources, so that an old build can never hide a change.
const { existsSync } = require("node:fs");
const { join } = require("node:path");

if (existsSync(join(__dirname, "main.ts"))) {
  require("../program/startup/typescript");
  require("./main.ts");
} else {
  require("../dist/cli/main.js");
}
