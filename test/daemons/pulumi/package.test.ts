import assert from "node:assert/strict";
import { existsSync, globSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import ssh2, { type ParsedKey } from "ssh2";
import { parse } from "yaml";
import type { ClusterConfig, ClusterOutputs, createCluster } from "../../../api.ts";
import runCheckoutProgram from "../../../index.ts";
import { exec, execOrThrow } from "../../../clients/process/exec.ts";
import { PACKAGE_ROOT } from "../../../clients/project.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { EncryptedSecret } from "../../../core/base/encrypted.ts";
import { readStackFile } from "../../../core/config/readStackFile.ts";
import { keyPairFromSeed } from "../../../core/secrets/openssh.ts";
import { cloud, TRIXIE } from "../../support/mockCloud.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { runProgram } from "../../support/program.ts";
import { installPackage, packTarball, runInstalled } from "./install.ts";

describe("the package, installed from the `npm pack` tarball", () => {
  const folder = temporaryFolder();
  const project = join(folder.path, "my project");
  const installed = join(project, "node_modules", "ha-cluster");
  const passphraseFile = join(folder.path, ".ha-cluster-acme");
  const requireFromProject = createRequire(join(project, "main.js"));
  let env: NodeJS.ProcessEnv;
  let initOutput: string;

  before(async () => {
    await installPackage(await packTarball(folder.path), project);
    const { PATH, PULUMI_HOME } = (await Stack.openExisting({ name: "acme" })).env;
    env = { PATH, PULUMI_HOME, HOME: folder.path, PULUMI_SKIP_UPDATE_CHECK: "true" };
    initOutput = await succeed("init", "--stack", "acme");
    env.PULUMI_CONFIG_PASSPHRASE_FILE = passphraseFile;
  });
  after(() => folder.remove());

  async function succeed(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await runInstalled(project, args, env);
    assert.equal(code, 0, stdout + stderr);
    return stdout + stderr;
  }

  async function readConfig(): Promise<Record<string, unknown>> {
    const json = await execOrThrow("pulumi", ["config", "--json", "--show-secrets"], { cwd: project, env });
    const entries = Object.entries(JSON.parse(json) as Record<string, { value: string; objectValue?: unknown }>);
    return Object.fromEntries(
      entries.flatMap(([key, { value, objectValue }]) =>
        key.startsWith("ha-cluster:") ? [[key.slice("ha-cluster:".length), objectValue ?? value]] : [],
      ),
    );
  }

  test("contains compiled code with declarations, and no sources or tests", () => {
    const files = readdirSync(installed, { recursive: true, encoding: "utf8" });
    for (const file of ["dist/api.js", "dist/types/api.d.ts", "docs/configuration.md"])
      assert.ok(files.includes(file), file);
    assert.deepEqual(
      files.filter((file) => /(?<!\.d)\.ts$|(^|\/)(test|dev|lab)\/|[._]test\.|^Pulumi\./.test(file)),
      [],
    );
    assert.ok(!existsSync(join(PACKAGE_ROOT, "dist")), "npm pack leaves no build output in the checkout");
  });

  test("every subcommand loads", async () => {
    const names = globSync("dist/commands/*/command.js", { cwd: installed });
    assert.ok(names.length > 10);
    const script = names.map((name) => `require("./${name}");`).join("");
    await execOrThrow(process.execPath, ["-e", script], { cwd: installed });
    assert.match(await succeed("--version"), /^\d+\.\d+\.\d+\n$/);
  });

  test("init stores an encrypted root secret and a private passphrase file, and prints neither", async () => {
    const stackFile = readFileSync(join(project, "Pulumi.acme.yaml"), "utf8");
    const rootSecret = String((await readConfig())["rootSecret"]);
    assert.match(rootSecret, /^v2\.\S{44}$/);
    assert.match(stackFile, /ha-cluster:rootSecret:\s+secure: v1:/);
    assert.match(stackFile, /# The public addresses to put in DNS/);
    for (const secret of [rootSecret, readFileSync(passphraseFile, "utf8").trim()])
      assert.ok(!(initOutput + stackFile).includes(secret));
    assert.equal(statSync(passphraseFile).mode & 0o777, 0o600);
    assert.ok(initOutput.includes(`export PULUMI_CONFIG_PASSPHRASE_FILE=${passphraseFile}`), initOutput);
  });

  test("init keeps the dependency in package.json, and a second init changes nothing", async () => {
    const read = () =>
      ["package.json", "Pulumi.yaml", "Pulumi.acme.yaml"].map((name) => readFileSync(join(project, name), "utf8"));
    const files = read();
    assert.match(files[0]!, /"ha-cluster": ?"file:/);
    const { code, stderr } = await runInstalled(project, ["init", "--stack", "acme"], env);
    assert.equal(code, 1);
    assert.match(stderr, /already contains Pulumi\.acme\.yaml\. Choose another name/);
    assert.deepEqual(read(), files);
  });

  test("init --from keeps secrets with the right passphrase, drops them without one, and cleans up after a wrong one", async () => {
    const init = async (name: string, passphrase?: string) => {
      const cwd = join(folder.path, name);
      mkdirSync(cwd, { recursive: true });
      const variables = { ...env, PULUMI_CONFIG_PASSPHRASE_FILE: undefined, PULUMI_CONFIG_PASSPHRASE: passphrase };
      const result = await runInstalled(
        project,
        ["init", "--from", join(PACKAGE_ROOT, "Pulumi.dev.yaml")],
        variables,
        cwd,
      );
      return { ...result, cwd, variables };
    };
    const wrong = await init("copy", "wrong");
    assert.deepEqual([wrong.code, readdirSync(wrong.cwd)], [1, []], wrong.stderr);

    const { cwd, variables, stdout, stderr, code } = await init("copy", "lab");
    assert.equal(code, 0, stderr);
    assert.match(stdout, /reuses the passphrase from PULUMI_CONFIG_PASSPHRASE\. .*--new-passphrase/);
    const get = (key: string) => execOrThrow("pulumi", ["config", "get", "--path", key], { cwd, env: variables });
    assert.match(await get("certificates.www.privateKey"), /PRIVATE KEY/);
    assert.match(await get("rootSecret"), /^v2\./);

    const dropped = await init("without-secrets");
    assert.match(dropped.stdout, /pulumi config set --secret --path ha-cluster:certificates\.www\.privateKey < FILE/);
  });

  test("init sets up backups without writing a secret to a file, and git ignores the files that hold one", async () => {
    const cwd = join(folder.path, "protected");
    const hostKey = keyPairFromSeed("ed25519", Buffer.alloc(32, 7), Buffer.alloc(4), "").publicKey.trim();
    for (const path of [cwd, join(folder.path, ".ssh")]) mkdirSync(path);
    writeFileSync(join(folder.path, ".ssh", "known_hosts"), `[backup.example.com]:2222 ${hostKey}\n`);
    writeFileSync(join(cwd, ".gitignore"), "/state/\r\n*.swp");
    const choices = ["--backup", "sftp://acme@backup.example.com:2222/srv/backups", "--alerts", "none"];
    const { code, stdout, stderr } = await runInstalled(project, ["init", ...choices], env, cwd);
    assert.equal(code, 0, stderr);

    const get = (key: string) => execOrThrow("pulumi", ["config", "get", "--path", key], { cwd, env });
    assert.equal((await get("backup.hostKey")).trim(), hostKey);
    const publicKey = (ssh2.utils.parseKey(await get("backup.privateKey")) as ParsedKey)
      .getPublicSSH()
      .toString("base64");
    assert.ok(stdout.includes(`restrict,command="internal-sftp" ssh-ed25519 ${publicKey}`), stdout);
    assert.match(stdout, /useradd .* acme && install -d -o acme .* \/srv\/backups$/m);
    assert.ok(
      !(stdout + readFileSync(join(cwd, "Pulumi.dev.yaml"), "utf8")).includes((await get("backup.password")).trim()),
    );

    mkdirSync(join(cwd, "site"));
    writeFileSync(join(cwd, "site", "wsgi.py"), "");
    await execOrThrow("pulumi", ["config", "set", "--path", "appServers.app.release", "./site"], { cwd, env });
    const plan = await runInstalled(project, ["plan"], env, cwd);
    assert.deepEqual([plan.code, plan.stderr], [0, ""]);

    for (const name of ["clouds.yaml", "acme-openrc.sh", "PASSWORD", "key", "www.key", "acme-state.json", "a.swp"])
      writeFileSync(join(cwd, name), "");
    await execOrThrow("git", ["init", "--quiet"], { cwd });
    const added = await execOrThrow("git", ["ls-files", "--others", "--exclude-standard"], { cwd });
    assert.equal(added, ".gitignore\nPulumi.dev.yaml\nPulumi.yaml\nmain.js\npackage.json\nsite/wsgi.py\n");
  });

  test("commands act on the selected stack of the project in the current folder", async () => {
    const output = await succeed("plan");
    assert.match(output, /acme-lb-dc1[^]*what this changes/);
    assert.doesNotMatch(output, /warning|Not compared/);
    assert.match((await runInstalled(project, ["status"], env)).stderr, /Stack acme has no servers yet/);
    const outside = await runInstalled(project, ["status"], env, folder.path);
    assert.match(outside.stderr, /No Pulumi\.yaml in .*ha-cluster init/);
  });

  test("the stack file refers to a JSON Schema that knows its keys", () => {
    const text = readFileSync(join(project, "Pulumi.acme.yaml"), "utf8");
    const schemaPath = /^# yaml-language-server: \$schema=(.*)$/m.exec(text)![1]!;
    const schema = JSON.parse(readFileSync(join(project, schemaPath), "utf8")) as {
      properties: { config: { properties: Record<string, { description: string }>; required: string[] } };
    };
    const { properties, required } = schema.properties.config;
    const keys = Object.keys((parse(text) as { config: object }).config);
    for (const key of keys.filter((key) => key.startsWith("ha-cluster:"))) assert.ok(properties[key]?.description, key);
    assert.ok(required.length > 0 && required.every((key) => keys.includes(key)));
  });

  test("under Pulumi's mocks, main.js and createCluster({ config }) declare the same resources as a checkout", async () => {
    cloud.images = { "debian-13": { id: "id-of-debian-13", properties: TRIXIE } };
    cloud.zones = ["zone-1", "zone-2", "zone-3"];
    const config = await readConfig();
    const preview = async (program: () => Promise<ClusterOutputs>, stackConfig = config) => {
      const { result, error, resources } = await runProgram(program, { config: stackConfig, isPreview: true });
      assert.equal(error, undefined);
      return { urls: result!.urls, resources: resources.sort() };
    };
    const expected = await preview(() => runCheckoutProgram());
    assert.ok(expected.resources.includes("lb-dc1-config"));
    assert.deepEqual(await preview(requireFromProject("./main.js") as () => Promise<ClusterOutputs>), expected);
    const api = requireFromProject("ha-cluster") as { createCluster: typeof createCluster };
    assert.deepEqual(await preview(() => api.createCluster({ config: config as ClusterConfig }), {}), expected);
  });

  test("the package has every server script and sample of the checkout", async () => {
    const tracked = (await execOrThrow("git", ["ls-files"], { cwd: PACKAGE_ROOT })).split("\n");
    const shipped = tracked.filter((path) => /^(c\w+|program)\//.test(path) && !/\.ts$|\/\.|\/bin\.js$/.test(path));
    assert.ok(shipped.length > 30);
    assert.deepEqual(
      shipped.filter((path) => !existsSync(join(installed, "dist", path))),
      [],
    );
  });

  test("init adds a stack with its own passphrase, which commands find unless another one is exported", async () => {
    assert.match(await succeed("init", "--stack", "beta", "--new-passphrase"), /these files: Pulumi\.beta\.yaml\n/);
    const preflight = async (file?: string) =>
      (await runInstalled(project, ["preflight", "--json"], { ...env, PULUMI_CONFIG_PASSPHRASE_FILE: file })).stderr;
    assert.match(await preflight(passphraseFile), /PULUMI_CONFIG_PASSPHRASE_FILE is not for stack beta/);
    assert.match(await preflight(), /stack beta creates its servers in OpenStack/);
  });

  test("HaCluster's arguments are documented, and the SDK is the project's own", () => {
    const declaration = readFileSync(join(installed, "dist/types/api.d.ts"), "utf8");
    assert.match(declaration, /\/\*\* The internal subnet, .* \*\/\n\s+"cidr": pulumi\.Input<string>;/);
    const manifest = requireFromProject("ha-cluster/package.json") as Record<string, object>;
    assert.ok("@pulumi/pulumi" in manifest["peerDependencies"]! && !("@pulumi/pulumi" in manifest["dependencies"]!));
  });

  test("the type declarations accept the manual's program and the examples, and reject misspelled names", async () => {
    const page = readFileSync(join(PACKAGE_ROOT, "docs", "teams.md"), "utf8");
    writeFileSync(join(project, "readme.ts"), /```ts\n(.*?)```/s.exec(page)![1]!);
    const examples = readdirSync(join(PACKAGE_ROOT, "docs", "examples"))
      .filter((name) => name.endsWith(".yaml"))
      .map((name) => ({ ...readStackFile(join(PACKAGE_ROOT, "docs", "examples", name)).raw, rootSecret: "" }))
      .map((raw) => JSON.stringify(raw, (_, value: unknown) => (value instanceof EncryptedSecret ? "" : value)));
    writeFileSync(
      join(project, "program.ts"),
      `import { type ClusterConfig, createCluster, HaCluster, type HaClusterArgs } from "ha-cluster";
export const urls: Promise<string[]> = createCluster().then((cluster) => cluster.urls);
export const typo = createCluster().then((cluster) => cluster.ursl);
new HaCluster("shop", { rootSecret: "", vips: { www: { ipv5: "" } } });
export const configs: ClusterConfig[] = [${examples.join()}];
export const examples: HaClusterArgs[] = configs;
`,
    );
    for (const module of ["commonjs", "node16", "preserve"]) {
      const options = ["--noEmit", "--strict", "--module", module, "--target", "es2022", "--types", "node"];
      const tsc = join(PACKAGE_ROOT, "node_modules/.bin/tsc");
      const { stdout } = await exec(tsc, [...options, "program.ts", "readme.ts"], { cwd: project });
      const errors = stdout.split("\n").filter((line) => /^\S/.test(line));
      assert.equal(errors.length, 2, stdout);
      assert.match(stdout, /^program\.ts\(3,.*'ursl' does not exist.*\nprogram\.ts\(4,[^]*'ipv5' does not exist/);
    }
  });
});
