/*
 * Runs the test files in HA_CLUSTER_TEST_FILES, one path per line, in a single process.
 * `node --test` starts a process for each file, which takes longer than most unit test files take to run.
 */
import "../../../dev/harness/isolateEnvironment.ts";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { after, describe } from "node:test";

const load = createRequire(import.meta.filename);

const environment = process.env;
const originalVariables = { ...environment };

function restoreEnvironment(): void {
  for (const name of Object.keys(environment)) Reflect.deleteProperty(environment, name);
  process.env = Object.assign(environment, originalVariables);
}

// Each file gets its own suite, so that its top-level hooks apply only to its own tests.
for (const path of process.env.HA_CLUSTER_TEST_FILES!.split("\n"))
  describe(path, () => {
    load(resolve(path));
    after(restoreEnvironment);
  });
