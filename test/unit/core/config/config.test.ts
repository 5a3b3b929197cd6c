import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { validate } from "../../../../core/config/validate.ts";
import { badStacks, existingStack, goodStack } from "./fixtures/bad-stacks.ts";

test("the base stacks that the invalid ones modify are valid", () => {
  assert.deepEqual(validate(goodStack(), "dev").problems, []);
  assert.deepEqual(validate(existingStack(), "dev").problems, []);
});

describe("each invalid stack file reports the problems in its `# expect` lines, and no others", () => {
  const stacks = badStacks();
  assert.ok(stacks.length >= 28, `only ${stacks.length} bad stack files found`);
  for (const { name, raw, problems: ofFile, expected } of stacks) {
    test(name, () => {
      const problems = ofFile.length > 0 ? ofFile : validate(raw, "dev").problems;
      assert.ok(expected.length > 0, "the file has no line `# expect: <path> | <part of the message>`");
      for (const { path, fragment } of expected) {
        const found = problems.filter((problem) => problem.path === path);
        const texts = found.flatMap(({ cause, hint }) => [cause, hint]);
        assert.ok(
          texts.some((text) => text.includes(fragment)),
          `no problem at ${path} contains ${JSON.stringify(fragment)}; problems are ${JSON.stringify(problems, null, 2)}`,
        );
      }
      const unexpected = problems.filter((problem) => !expected.some(({ path }) => path === problem.path));
      assert.deepEqual(unexpected, []);
    });
  }
});
