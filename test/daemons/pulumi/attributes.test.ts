import assert from "node:assert/strict";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { removeEmptyAttributesFiles } from "../../../commands/recover/backend.ts";
import { temporaryFolder } from "../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());

for (const zstd of ["true", ""])
  test(`a state whose attributes file was left empty by a killed run is readable${zstd === "" ? " (uncompressed)" : ""}`, async () => {
    const state = join(folder.path, `state-${zstd}`);
    mkdirSync(state);
    const stack = await Stack.open({
      name: "killed",
      state,
      passphrase: "lab",
      environment: { PULUMI_DIY_BACKEND_ZSTD: zstd },
    });
    const states = join(state, ".pulumi", "stacks", "ha-cluster");
    const attributes = readdirSync(states).find((name) => /^killed\.json[^b]*\.attrs$/.test(name))!;
    writeFileSync(join(states, attributes), "");
    const said: string[] = [];
    const read = (): Promise<string> => stack.runOrThrow(["stack", "export", "--stack", "killed"]);
    const error: unknown = await read().then(
      () => assert.fail("it was read"),
      (reason: unknown) => reason,
    );
    assert.ok(await removeEmptyAttributesFiles(stack, error, (line) => said.push(line)));
    assert.deepEqual(said, [
      `Deleted ${join(states, attributes)}, which a killed Pulumi process left empty. The state file itself is intact.`,
    ]);
    await read();
  });
