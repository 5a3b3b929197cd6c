import assert from "node:assert/strict";
import { test } from "node:test";
import { EncryptedSecret } from "../../../../core/base/encrypted";
import { formatProblems } from "../../../../core/config/problems";
import { validate } from "../../../../core/config/validate";
import { goodStack } from "./fixtures/bad-stacks";
import { fc } from "../../../support/randomCases";

type Container = Record<string | number, unknown>;

const good = goodStack();
const json = fc.jsonValue({ maxDepth: 4 });

/** Lists the path of every nested value, parents before their children. */
function listPaths(value: unknown, path: (string | number)[] = []): (string | number)[][] {
  if (typeof value !== "object" || value === null || value instanceof EncryptedSecret) return [path];
  const keys = Array.isArray(value) ? value.map((_, index) => index) : Object.keys(value);
  const inside = keys.flatMap((key) => listPaths((value as Container)[key], [...path, key]));
  return path.length === 0 ? inside : [path, ...inside];
}

function replaceAtPath(value: unknown, path: (string | number)[], by: unknown): unknown {
  const [key, ...rest] = path;
  if (key === undefined) return by;
  if (Array.isArray(value))
    return value.map((item: unknown, index) => (index === key ? replaceAtPath(item, rest, by) : item));
  return { ...(value as Container), [key]: replaceAtPath((value as Container)[key], rest, by) };
}

/** Generates the valid stack with arbitrary values at up to three paths. */
const damaged = fc
  .array(
    fc.tuple(
      fc.constantFrom(...listPaths(good)),
      fc.oneof(json, fc.constantFrom(...listPaths(good).map((path) => String(path.at(-1))))),
    ),
    { minLength: 1, maxLength: 3 },
  )
  .map((changes) =>
    changes.reduce<Record<string, unknown>>((stack, [path, by]) => {
      // An earlier change may have removed this path.
      const holder = path.slice(0, -1).reduce<unknown>((at, key) => (at as Container | null | undefined)?.[key], stack);
      return typeof holder === "object" && holder !== null
        ? (replaceAtPath(stack, path, by) as Record<string, unknown>)
        : stack;
    }, good),
  );

function assertWellFormedResult(raw: unknown): void {
  const result = validate(raw as Record<string, unknown>, "dev");
  assert.equal(result.spec === undefined, result.problems.length > 0);
  for (const { path, cause, hint } of result.problems) {
    assert.ok(path !== "" && cause !== "" && hint !== "", JSON.stringify({ path, cause, hint }));
    assert.doesNotMatch(`${cause} ${hint}`, /\n|undefined|\[object Object\]/);
  }
  formatProblems(result.problems, "Pulumi.dev.yaml");
}

test("validate returns a result for arbitrary JSON", () => {
  fc.assert(
    fc.property(
      fc.oneof(json, fc.dictionary(fc.constantFrom(...Object.keys(good), "__proto__", "vip"), json)),
      assertWellFormedResult,
    ),
    { numRuns: 300 },
  );
});

test("validate returns a result for any corruption of a valid stack", () => {
  fc.assert(fc.property(damaged, assertWellFormedResult), { numRuns: 500 });
});

test("the order of keys in the file changes neither the spec nor the problems", () => {
  const shuffled = (stack: Record<string, unknown>) =>
    fc
      .shuffledSubarray(Object.keys(stack), { minLength: Object.keys(stack).length })
      .map((keys) => Object.fromEntries(keys.map((key) => [key, stack[key]])));
  const reversed = (value: unknown): unknown =>
    typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof EncryptedSecret)
      ? Object.fromEntries(
          Object.entries(value)
            .reverse()
            .map(([key, item]) => [key, reversed(item)]),
        )
      : value;
  const pairs = fc
    .oneof(fc.constant(good), damaged)
    .chain((stack) => shuffled(stack).map((other) => [stack, reversed(other)] as const));
  fc.assert(
    fc.property(pairs, ([stack, other]) => {
      const texts = [stack, other].map((raw) => JSON.stringify(validate(raw as Record<string, unknown>, "dev")));
      assert.equal(texts[0], texts[1]);
    }),
    { numRuns: 200 },
  );
});
