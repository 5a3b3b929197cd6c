import assert from "node:assert/strict";
import { test } from "node:test";
import { validate } from "../../../../../core/config/validate.ts";
import { dualStack, type RawStack, specOf } from "../../../../support/specs.ts";

const stackWith = (keys: RawStack): RawStack => dualStack({ appServers: { app: { release: "./shop", ...keys } } });

test("a group that spells out the keys of `runtime: node` can switch to it without a change", () => {
  const keys = { build: "make", command: "node server.js", packageIndex: "https://npm.example.com" };
  assert.deepEqual(
    specOf(stackWith({ runtime: "node", ...keys })),
    specOf(stackWith({ dependencies: "package.json", ...keys })),
  );
});

test("without a release, a shorthand runs the sample application", () => {
  for (const runtime of ["node", "static"]) {
    const group = specOf(stackWith({ runtime, release: undefined })).appServers[0]!;
    assert.deepEqual([group.runtime, group.command, group.dependencies], ["python", undefined, undefined]);
  }
});

test("keys that do not fit a shorthand are refused", () => {
  const cases: [keys: RawStack, key: string, cause: RegExp][] = [
    [{ runtime: "node", wsgi: "shop" }, "wsgi", /not supported with runtime node/],
    [{ runtime: "node", environment: { PORT: "3000" } }, "environment.PORT", /must listen/],
    [{ runtime: "node", dependencies: "Gemfile" }, "dependencies", /not a dependency file/],
    [{ runtime: "node", processes: 1, threads: 1 }, "processes", /too low/],
    [{ runtime: "static", command: "serve" }, "command", /not supported with runtime static/],
    [{ runtime: "static", dependencies: "package.json" }, "documentRoot", /would be public/],
    [{ runtime: "static", documentRoot: "dist; id" }, "documentRoot", /inside the release/],
    [{ runtime: "nodejs" }, "runtime", /did you mean `node`/],
  ];
  for (const [keys, key, cause] of cases) {
    const { problems } = validate(stackWith(keys), "dev");
    assert.deepEqual(
      problems.map(({ path }) => path),
      [`appServers.app.${key}`],
    );
    assert.match(`${problems[0]!.cause} ${problems[0]!.hint}`, cause);
  }
});
