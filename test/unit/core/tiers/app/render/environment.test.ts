import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { validate } from "../../../../../../core/config/validate.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import {
  renderEnvironmentFiles,
  renderEnvironmentVariables,
} from "../../../../../../core/tiers/app/render/environment.ts";
import { fc } from "../../../../../support/randomCases.ts";
import { dualStack, specOf } from "../../../../../support/specs.ts";

const app = (keys: object): Record<string, unknown> => dualStack({ appServers: { app: keys } });

describe("the customer's environment variables", () => {
  test("every application service loads the variables, and no files are rendered if there are none", () => {
    const paths = (keys: object): string[] =>
      renderEnvironmentFiles(createPlan(specOf(app(keys))).appServers[0]!).map(({ path }) => path.replace("/etc/", ""));
    assert.deepEqual(paths({}), []);
    assert.deepEqual(paths({ secrets: { KEY: "x" } }), ["systemd/system/app.service.d/environment.conf"]);
    assert.deepEqual(paths({ runtime: "php", environment: { MODE: "x" } }), [
      "systemd/system/app.service.d/environment.conf",
      "systemd/system/app-php.service.d/environment.conf",
      "ha-cluster/environment",
    ]);
  });

  test("values are escaped so that systemd reads them unchanged", async () => {
    // Parses a double-quoted value like systemd 252 (src/basic/env-file.c).
    const read = (line: string): string => /^A="(.*)"\n$/.exec(line)![1]!.replaceAll(/\\(["\\`$])/g, "$1");
    await fc.assert(
      fc.property(fc.string({ unit: fc.constantFrom('"', "\\", "`", "$", "'", " ", "a", "#", ";", "ä") }), (value) => {
        const line = renderEnvironmentVariables([["A", value]]);
        assert.equal(read(line), value);
        assert.doesNotMatch(line.slice(3, -2), /(^|[^\\])(\\\\)*"/);
      }),
    );
  });

  test("each invalid variable is reported without revealing secret values", () => {
    const { problems } = validate(
      app({
        environment: { "1ST": "x", LISTEN_PORT: "80", MODE: "x", EMPTY: "" },
        secrets: { MODE: "hidden1", DATABASE_PASSWORD: "hidden2", KEY: "hidden3\nhidden4", GOOD: "hidden5\n" },
      }),
      "dev",
    );
    assert.deepEqual(
      problems.map(({ path, cause }) => `${path}: ${cause}`),
      [
        "appServers.app.environment.1ST: is not a valid environment variable name",
        "appServers.app.environment.EMPTY: has no value; a setting of the application belongs here",
        "appServers.app.environment.LISTEN_PORT: is reserved: ha-cluster sets this variable for the application",
        "appServers.app.secrets.KEY: contains a line break or another control character, which is not supported in environment variables",
        "appServers.app.secrets.MODE: is also set in `environment`",
      ],
    );
    assert.doesNotMatch(JSON.stringify(problems), /hidden/);
  });
});
