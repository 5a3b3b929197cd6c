import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import type { StackFile } from "../../dev/harness/stackFile.ts";
import { Lab } from "../../dev/harness/lab/lab.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../support/folder.ts";
import { lastScreen } from "../support/lastScreen.ts";
import { readStateResources, snapshotServers, withForcedReplacement } from "./harness/deployedResources.ts";
import { createExternalPort, deletePort } from "./harness/ports.ts";
import { lab, openTestStack, stackFile } from "./harness/support.ts";

/** A dummy image whose metadata declares Debian 14. No server boots from it. */
const DEBIAN_14_IMAGE = "ha-cluster-test-debian-14";

describe("unsafe changes to a running cluster", () => {
  const folder = temporaryFolder();
  const stackOf = (file: StackFile): Promise<Stack> => openTestStack(file, folder.path);

  before(async () => {
    const content = join(folder.path, "image");
    writeFileSync(content, "no system\n");
    await deleteImage();
    const release = ["--property", "os_distro=debian", "--property", "os_version=14"];
    await lab.runAsAdmin(
      "image",
      "create",
      "--public",
      "--file",
      content,
      "--disk-format",
      "raw",
      ...release,
      DEBIAN_14_IMAGE,
    );
  });
  after(async () => {
    folder.remove();
    await deleteImage();
  });

  test("`up` refuses another customer name, a renamed datacenter and another root secret, and changes nothing", async () => {
    const changed = async (): Promise<Stack> => {
      const stack = await stackOf(
        stackFile()
          .set("customer", "acme")
          .set("datacenters", { dc1: {}, dc2: {}, ams: { availabilityZone: "dc3" } }),
      );
      const set = ["config", "set", "--secret", "ha-cluster:rootSecret", ...stackArguments(stack)];
      await stack.runOrThrow(set, { input: "another root secret of the tests, also 32 long" });
      return stack;
    };
    await assertRefused(changed, [
      /ha-cluster:customer\n\s+the cluster was created as test\. Renaming it to acme would replace all server groups/,
      /ha-cluster:datacenters\.ams\n\s+is new, while `dc3` would be deleted in the same run/,
      /ha-cluster:rootSecret\n\s+is not the root secret of this cluster/,
    ]);
  });

  test("`up` refuses swapped zones, a smaller disk, unsuitable images and a taken VIP, and changes nothing", async (t) => {
    const address = "203.0.113.246";
    await createExternalPort("somebody", address);
    t.after(() => deletePort("somebody"));
    const file = stackFile()
      .set("datacenters", { dc1: { availabilityZone: "dc2" }, dc2: { availabilityZone: "dc1" }, dc3: {} })
      .set("database.flavor", "m1.tiny")
      .set("database.image", DEBIAN_14_IMAGE)
      .set("appServers.app.image", "debian-99")
      .set("mayReplace", ["db-dc1", "app-dc1-1"])
      .set("vips.third", { ipv4: address });
    await assertRefused(
      () => stackOf(file),
      [
        /ha-cluster:datacenters\.dc1\.availabilityZone\n\s+is dc2, but test-\S+-dc1(-1)? runs in dc1: it would have to be deleted/,
        /ha-cluster:database\.flavor\n\s+m1\.tiny has a disk of 1 GiB, but test-db-dc\d has 10 GiB/,
        /ha-cluster:database\.image\n\s+ha-cluster-test-debian-14 is debian 14, but test-db-dc\d runs a different release/,
        /ha-cluster:appServers\.app\.image\n\s+image debian-99 was not found in this cloud/,
        /ha-cluster:vips\.third\.ipv4\n\s+203\.0\.113\.246 is taken by port somebody \(\S+\), which is not attached to a server\n\s+→ .*`openstack port delete \S+`/,
      ],
    );
  });

  /** Asserts that `up` refuses a change. All stacks here share one stack file, so `changed` must be called last. */
  async function assertRefused(changed: () => Promise<Stack>, expected: readonly RegExp[]): Promise<void> {
    const before = await readStateResources(await stackOf(stackFile()));
    const stack = await changed();
    // A preview runs the same checks, so it is not tested separately.
    const { code, stdout, stderr } = await stack.pulumi(["up", "--yes", "--skip-preview", ...stackArguments(stack)]);
    assert.notEqual(code, 0);
    for (const each of expected) assert.match(`${stdout}${stderr}`, each);
    assert.match(lastScreen(stdout), /ha-cluster:\S+\n.*\n +→ /);
    assert.deepEqual([...(await readStateResources(stack)).keys()], [...before.keys()]);
  }

  test("a replacement that only the provider plans fails the preview", async () => {
    const stack = await stackOf(stackFile());
    const { code, stdout } = await withForcedReplacement(stack, "db-dc2", () => stack.preview());
    assert.notEqual(code, 0);
    assert.match(stdout, /Pulumi would replace the server db-dc2/);
  });

  test("`destroy` deletes nothing without `mayDestroy`", async () => {
    const stack = await stackOf(stackFile());
    const [state, cloud] = [await readStateResources(stack), await snapshotServers()];
    const { code, stdout } = await stack.pulumi(["destroy", "--yes", "--skip-preview", ...stackArguments(stack)]);
    assert.notEqual(code, 0);
    assert.match(stdout, /set-mayDestroy\S* cannot be deleted/);
    assert.deepEqual([...(await readStateResources(stack)).keys()], [...state.keys()]);
    assert.deepEqual(await snapshotServers(), cloud);
  });
});

async function deleteImage(): Promise<void> {
  const admin = await new Lab("admin").openSession();
  const { images } = await admin.read<{ images: { id: string }[] }>("image", `v2/images?name=${DEBIAN_14_IMAGE}`);
  for (const { id } of images) await admin.call("image", `v2/images/${id}`, "DELETE");
}

function stackArguments({ options }: Stack): string[] {
  return ["--stack", options.name, ...(options.configFile === undefined ? [] : ["--config-file", options.configFile])];
}
