import assert from "node:assert/strict";
import { test } from "node:test";
import { chooseProtection } from "../../../../commands/init/chooseProtection.ts";
import { UsageError } from "../../../../commands/subcommand.ts";

const answering =
  (...answers: string[]) =>
  () =>
    Promise.resolve(answers.shift() ?? assert.fail("asked too often"));

test("asks only for the choices that were not given", async () => {
  const { settings, secrets, steps } = await chooseProtection(
    { alerts: "slack" },
    answering("s3://s3.example.com/acme/a/b"),
  );
  assert.deepEqual(settings, { backup: { s3: { endpoint: "https://s3.example.com", bucket: "acme" }, path: "a/b" } });
  assert.deepEqual(Object.keys(secrets), ["backup.password"]);
  assert.match(steps.join("\n"), /--secret .*s3\.secretAccessKey[^]*--secret .*monitoring\.alerts\.slack/);
});

test("empty answers decline nothing", async () => {
  assert.deepEqual(await chooseProtection({}, answering("", "")), { settings: {}, secrets: {}, steps: [] });
});

for (const backup of [
  "/mnt",
  "sftp://host/path",
  "sftp://ann:hunter2@host/path",
  "s3://ann:hunter2@host/a/b",
  "s3://host/bucket",
])
  test(`refuses the destination ${backup}`, async () => {
    const isRefusal = (error: Error) => error instanceof UsageError && !error.message.includes("hunter2");
    await assert.rejects(chooseProtection({ backup }, answering()), isRefusal);
  });
