import assert from "node:assert/strict";
import { test } from "node:test";
import { validate } from "../../../../../../core/config/validate.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { dualStack, specOf } from "../../../../../support/specs.ts";
import { stateOf } from "../../../../../support/state.ts";
import { parseDeployedState } from "../../../../../../core/state/parseState.ts";

const SERVER = "app-dc1-1";
const stackWith = (phpSettings?: object) =>
  dualStack({ appServers: { app: { runtime: "php", ...(phpSettings && { phpSettings }) } } });
const deploy = (phpSettings?: object) => parseDeployedState(stateOf(createPlan(specOf(stackWith(phpSettings)))));

test("phpSettings refuses invalid names, extensions, line breaks and invalid sizes", () => {
  for (const [setting, cause] of [
    [{ "a = b": 1 }, /not the name of a php.ini directive/],
    [{ extension: "gd" }, /cannot load an extension/],
    [{ user_agent: "a\nb = c" }, /line break/],
    [{ upload_max_filesize: "64MB" }, /not a size/],
    [{ memory_limit: "1.5G" }, /not a size/],
  ] as const)
    assert.match(validate(stackWith(setting), "dev").problems[0]!.cause, cause);
  assert.deepEqual(validate(stackWith({ memory_limit: -1, "opcache.jit": false, error_log: "" }), "dev").problems, []);
});

test("PHP's and Apache's request body limits follow the upload limit", () => {
  for (const [settings, expected] of [
    [undefined, ["1073741824", "72M"]],
    [{ upload_max_filesize: "2g" }, ["2155872256", "2056M"]],
    [{ upload_max_filesize: 0 }, ["0", "0"]],
    [{ post_max_size: "3G" }, ["3221225472", "3G"]],
  ] as const)
    assert.deepEqual(
      deploy(settings).configs[SERVER]!.bundle.match(/(?<=LimitRequestBody |post_max_size\]? = ")\w+/g),
      expected,
    );
});
