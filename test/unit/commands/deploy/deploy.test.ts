import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { execOrThrow } from "../../../../clients/process/exec.ts";
import { buildSshAccess } from "../../../../clients/pulumi/sshAccess.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { DEPLOY_SETTINGS_FILE, type DeploySettings } from "../../../../core/tiers/app/deployKeys.ts";
import { renderDeployJumpFiles, renderDeployKeyFiles } from "../../../../core/tiers/app/render/deployKeys.ts";
import { DerivedSecrets } from "../../../../core/secrets/derive.ts";
import { createDeployTarget, readDeployTarget } from "../../../../commands/deploy/deployTarget.ts";
import { readLocalRelease } from "../../../../commands/deploy/localRelease.ts";
import { writeDamagedArchives } from "../../../support/damagedArchives.ts";
import { temporaryFolder } from "../../../support/folder.ts";
import { writeRelease } from "../../../support/sampleReleases.ts";
import { dualStack, specOf } from "../../../support/specs.ts";

const folder = temporaryFolder();
after(() => folder.remove());

const secrets = new DerivedSecrets("of-the-tests-9xQ7-32-long-Lm4P-fGh2");
const publicKey = (version: number): string => secrets.clientKey(version).publicKey.split(" ", 2).join(" ").trim();
const [ann, ci] = [publicKey(1), publicKey(2)];
const plan = createPlan(
  specOf(dualStack({ appServers: { app: { deployKeys: { ann, ci } }, blog: { deployKeys: { ci } } } })),
);
const SETTINGS = { group: "app", runtime: "java", addresses: [], hasMigration: false };

test("load balancers forward each key only to its own groups", () => {
  const lines = renderDeployJumpFiles(plan)[0]!.text.split("\n");
  const listGroups = (key: string): string[] => {
    const line = lines.find((each) => each.endsWith(key))!;
    return plan.appServers.filter(({ internal }) => line.includes(`"${internal}:22"`)).map(({ group }) => group);
  };
  assert.deepEqual(listGroups(ann), ["app", "app", "app"]);
  assert.deepEqual(listGroups(ci).sort(), ["app", "app", "app", "blog", "blog", "blog"]);
});

test("a target file has only addresses and host keys, and cannot add ssh options", () => {
  const proxy = { host: "2001:db8::1", user: "debian", hostKey: ann, privateKey: secrets.clientKey(3).privateKey };
  const connections = { lb: proxy, web: { ...proxy, host: "198.51.100.5", hostKey: ci, proxy } };
  const access = { sshAccess: { ...buildSshAccess(new Map(Object.entries(connections))), jumpHosts: ["lb"] } };
  const files = renderDeployKeyFiles(plan.appServers.find(({ group }) => group === "blog")!);
  const target = createDeployTarget({ ...access, servers: [{ name: "web", files }] });
  assert.deepEqual(target, {
    version: 1,
    group: "blog",
    loadBalancers: [{ name: "lb", address: "2001:db8::1", hostKey: ann }],
    servers: [{ name: "web", address: "198.51.100.5", hostKey: ci }],
  });
  assert.throws(() => createDeployTarget({ ...access, servers: [{ name: "web", files: [] }] }), /no deploy keys/);
  const path = join(folder.path, "target.json");
  writeFileSync(path, JSON.stringify(target).replace("100.5", "100.5\\nPort 2"));
  assert.throws(() => readDeployTarget(path), /servers\.0\.address is invalid/);
});

test("archives are unpacked, and a jar gets the name that the group starts", async () => {
  const cwd = join(folder.path, "build");
  writeRelease(cwd, { "WEB-INF/web.xml": "text" });
  const pack = "tar -czf a.tgz WEB-INF && python3 -m zipfile -c a.war WEB-INF && cp a.war shop-1.jar";
  await execOrThrow("sh", ["-c", pack], { cwd });
  const expected = { "a.tgz": "WEB-INF/web.xml", "a.war": "WEB-INF/web.xml", "shop-1.jar": "lib/shop.jar" };
  for (const [archive, file] of Object.entries(expected)) {
    const release = await readLocalRelease(join(cwd, archive), { ...SETTINGS, jar: "lib/shop.jar" }, []);
    assert.deepEqual(
      readFileSync(join(release.folder, file)),
      readFileSync(join(cwd, file.endsWith(".jar") ? archive : file)),
    );
  }
  await assert.rejects(readLocalRelease(cwd, { ...SETTINGS, dependencies: "Gemfile" }, []), /lacks Gemfile/);
  await assert.rejects(readLocalRelease(cwd, { ...SETTINGS, exclude: ["*"] }, []), /is empty/);
});

test("an archive with a changed byte or without its checksum is refused", async () => {
  for (const file of writeDamagedArchives(join(folder.path, "damaged")))
    await assert.rejects(
      readLocalRelease(file, SETTINGS, []),
      /it is damaged or invalid\. Create or copy it again/,
      file,
    );
});

test("a release is refused if the group's servers would each keep their own uploads", async () => {
  const path = join(folder.path, "blog");
  writeRelease(path, { "public/wp-includes/version.php": "", "manage.py": "" });
  const files = renderDeployKeyFiles(plan.appServers[0]!);
  const settings = JSON.parse(files.find((each) => each.path === DEPLOY_SETTINGS_FILE)!.text) as DeploySettings;
  await assert.rejects(readLocalRelease(path, settings, []), /add `shared: \[public\/wp-content\/uploads\]`/);
  const shared = ["public/wp-content"];
  await readLocalRelease(path, { ...settings, folders: { shared } }, []);
  const writable = ["media"];
  await assert.rejects(readLocalRelease(path, { ...settings, folders: { shared, writable } }, []), /media \(Django\)/);
});
