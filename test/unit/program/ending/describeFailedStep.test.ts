import assert from "node:assert/strict";
import { test } from "node:test";
import { describeFailedStep } from "../../../../program/ending/describeFailedStep.ts";

const describeOutput = (...lines: string[]) =>
  describeFailedStep(
    "lb-1-config",
    "acme-lb-1",
    `Process exited with status 1: running "a \\"b\\": c":\n${lines.join("\n")}`,
  );

test("a short error is kept whole, without the command and the progress, and gets a next step", () => {
  const { text, isShortened } = describeOutput("progress", "load-balancer files: refused, invalid", "unknown keyword");
  assert.match(text, /^.*acme-lb-1.*\n.*refused, invalid\n +unknown keyword\n.*pulumi up.*$/);
  assert.equal(isShortened, false);
});

test("a long error keeps its first lines, its error messages, its hints and its end", () => {
  const noise = (name: string): string[] => Array.from({ length: 30 }, (_, index) => `    ${name} ${index}`);
  const kept = ["the build failed:", "    KeyError: 'URL'", "Set it in `environment`.", "Then run pulumi up."] as const;
  const { text, isShortened } = describeOutput(kept[0], ...noise("a"), kept[1], ...noise("b"), kept[2], kept[3]);
  for (const line of kept) assert.ok(text.includes(line), text);
  assert.ok(isShortened && text.split("\n").length <= 12, text);
});

test("a failed connection points to `status`", () => {
  assert.match(describeFailedStep("a-copy", "a", "dial tcp: i/o timeout").text, /i\/o timeout\n.*ha-cluster status/);
});
