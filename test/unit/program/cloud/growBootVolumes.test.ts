import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { CloudSession } from "../../../../clients/openstack/session.ts";
import { SshPool, type SshServer } from "../../../../clients/ssh/sshPool.ts";
import type { PlannedAndDeployedServer } from "../../../../core/diff/matched.ts";
import { growBootVolumes } from "../../../../program/cloud/growBootVolumes.ts";

const IDS = ["db-dc1", "db-dc2"];

/** Grows two volumes from 20 to 30 GiB in a fake cloud, and lists the changes in their order. */
async function grow(t: TestContext, { extended = [] as string[], canExtend = true, sshError = "" }) {
  const steps: string[] = [];
  const session = {
    endpoint: () => "cinder",
    read: (_: string, path: string) => {
      const id = path.split("/")[1]!;
      return Promise.resolve({
        volumeAttachments: [
          { volumeId: "data", device: "/dev/vdb" },
          { volumeId: id, device: "/dev/vda" },
        ],
        volume: { bootable: "true", status: "in-use", size: extended.includes(id) ? 30 : 20 },
      });
    },
    call: (_: string, path: string, __: string, { body }: { body: { metadata?: object } }) => {
      if (canExtend) extended.push(path.split("/")[1]!);
      steps.push(`${path} ${Object.values(body.metadata ?? {}).join()}`.trim());
      return Promise.resolve();
    },
  } as unknown as CloudSession;
  t.mock.method(SshPool.prototype, "run", ({ host }: { host: string }, command: string) => {
    steps.push(`${host}: ${command}`);
    return sshError ? Promise.reject(new Error(sshError)) : Promise.resolve("");
  });
  const growing = IDS.map((id) => ({
    planned: { id, role: "database", bootVolume: { size: 30, keep: false } },
    current: { hostname: id, machine: id, bootVolume: { size: 20, keep: true } },
  })) as PlannedAndDeployedServer[];
  const logins = IDS.map((name) => ({ name, connection: { host: name } })) as SshServer[];
  return { problems: await growBootVolumes(growing, logins, session), steps };
}

test("each server is finished before the next, and an extended volume is not extended again", async (t) => {
  assert.deepEqual(await grow(t, { extended: ["db-dc1"] }), {
    problems: [],
    steps: [
      "db-dc1: sh -s -- 30",
      'servers/db-dc1/metadata {"size":30,"keep":true}',
      "volumes/db-dc2/action",
      "db-dc2: sh -s -- 30",
      'servers/db-dc2/metadata {"size":30,"keep":true}',
    ],
  });
});

test("a file system that did not grow is not recorded, and stops the run", async (t) => {
  const { problems, steps } = await grow(t, { sshError: "growpart is missing" });
  assert.deepEqual(steps, ["volumes/db-dc1/action", "db-dc1: sh -s -- 30"]);
  assert.equal(problems[0]!.path, "database.bootVolume.size");
  assert.match(problems[0]!.cause, /db-dc1 to 30 GiB: growpart is missing/);
});

test("if Cinder does not extend the volume, the error names the way out", async (t) => {
  const { problems, steps } = await grow(t, { canExtend: false });
  assert.deepEqual(steps, ["volumes/db-dc1/action"]);
  assert.match(problems[0]!.hint, /ha-cluster replace db-dc1/);
});
