import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { parse, stringify } from "yaml";
import { exec, type ExecResult } from "../../../clients/process/exec.ts";
import {
  assertStillHas,
  type Config,
  listFields,
  releasedState,
  ROOT,
  STACKS,
  type StateResource,
} from "./released.ts";
import { Sandbox } from "./sandbox.ts";
import { createProgram, loadSubcommand, SUBCOMMANDS } from "../../../commands/program.ts";

const {
  scripts,
  bin,
  exports: entryPoints,
} = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as Record<
  "scripts" | "bin" | "exports",
  Record<string, string>
>;

function runCli({ env }: Sandbox, commandLine: string): Promise<ExecResult> {
  return exec(process.execPath, [bin["ha-cluster"]!, ...commandLine.split(" ")], { cwd: ROOT, env });
}

function writeStackFile(sandbox: Sandbox): string {
  const encrypted = { secure: "v1:abc" };
  const { www } = STACKS["dual-stack"]["certificates"] as Record<string, Config>;
  const config = {
    ...STACKS["dual-stack"],
    rootSecret: encrypted,
    certificates: { www: { ...www, privateKey: encrypted } },
  };
  const entries = Object.entries(config).map(([key, value]) => [`ha-cluster:${key}`, value] as const);
  return sandbox.write("Pulumi.acme.yaml", stringify({ config: Object.fromEntries(entries) }));
}

test("package.json has the released npm scripts", () => assertStillHas("npm-scripts", Object.keys(scripts)));

test("the package has the released entry points", () =>
  assertStillHas("entry-points", [...Object.keys(bin), ...Object.keys(entryPoints)]));

test("`ha-cluster` has the released subcommands, flags and exit codes", () => {
  const lines = createProgram(Object.keys(SUBCOMMANDS)).commands.flatMap((command) =>
    [
      ...command.options.flatMap(({ short, long }) => [short ?? [], long ?? []].flat()),
      ...command.registeredArguments.flatMap(({ argChoices = [] }) => argChoices),
      ...Object.keys(loadSubcommand(command.name()).exitCodes).map((code) => `exits with ${code}`),
    ].map((item) => `${command.name()} ${item}`),
  );
  assertStillHas("subcommands", lines);
});

/** Every subcommand and flag that 1ccc81ab had for a deployed stack. */
const COMMAND_LINES = [
  "preflight --json",
  "preflight --diff",
  "verify --json --strict --repair --replace-servers",
  "recover run --unlock",
  "recover database --lost db-dc1 --lost db-dc2 --yes",
  "replace --yes --skip-decommission lb-dc1",
  "patch --only lb-dc1 lb-dc2 --only db-dc1,db-dc2 --reboot always --dry-run --list --yes",
  "release --group app --to previous",
  "server status",
  "server drain app-dc1-1 app-dc2-1 --seconds 5 --force",
  "server ready app-dc1-1",
  "backup now",
  "backup list",
  "backup check 0123abcd",
  "restore --from 0123abcd --skip-test-restore --discard --yes",
  "restore --at 2026-01-01T00:00:00Z --database shop --as-copy",
  "restore --reopen",
  "drill --fault writer-killed --of database --from env --out drills --hold 5 --rate 10 --yes",
];

/** The fake `pulumi` has no such stack. A command that asks for it has accepted its arguments, and then stops. */
async function queriesStack(commandLine: string): Promise<{ queried: boolean; result: ExecResult }> {
  const sandbox = new Sandbox();
  const result = await runCli(sandbox, `${commandLine} --stack acme --config-file ${writeStackFile(sandbox)}`);
  return { queried: /--stack acme\b/.test(sandbox.pulumiCalls()), result };
}

describe("released flags", { concurrency: 2 }, () => {
  for (const commandLine of COMMAND_LINES)
    test(commandLine, async () => {
      const { queried, result } = await queriesStack(commandLine);
      assert.ok(queried, result.stderr);
    });

  test("an unknown flag exits with 2 before the stack is queried", async () => {
    const { queried, result } = await queriesStack("verify --nonsense");
    assert.deepEqual([queried, result.code], [false, 2]);
  });

  for (const commandLine of ["plan --help", "backup -h"])
    test(commandLine, async () => {
      const { code, stdout } = await runCli(new Sandbox(), commandLine);
      assert.equal(code, 0);
      assert.match(stdout, / --\w+/);
    });

  test("drill --list names the released faults", async () => {
    const { stdout } = await runCli(new Sandbox(), "drill --list");
    assertStillHas("drill-faults", stdout.match(/^[a-z][a-z0-9-]+(?= )/gm) ?? []);
  });

  test("plan FILE --file-only --files ID prints the files of a server without reading the state", async () => {
    const sandbox = new Sandbox();
    const { stdout } = await runCli(sandbox, `plan ${writeStackFile(sandbox)} --file-only --files lb-dc1`);
    assert.match(stdout, /^==> \/etc\/haproxy\/haproxy\.cfg /m);
    assert.equal(sandbox.pulumiCalls(), "");
  });

  test("plan FILE --file-only --pin writes the slots into the file", async () => {
    const sandbox = new Sandbox();
    const file = writeStackFile(sandbox);
    assert.equal((await runCli(sandbox, `plan ${file} --file-only --pin`)).code, 0);
    const { config } = parse(readFileSync(file, "utf8")) as { config: Config };
    assertStillHas("plan-pin", listFields("datacenters", config["ha-cluster:datacenters"], /^$/));
  });
});

/** Commands refuse a state whose last run was made by a release before 0.3.0. */
function asUpgraded(state: StateResource[]): StateResource[] {
  const { rollout } = state.find(({ type }) => type === "ha-cluster:index:Cluster")!.outputs;
  (rollout as { by: Config }).by["version"] = "0.3.0";
  return state;
}

test("a command asks for `pulumi up` while the servers have the scripts of 0.2.0", async () => {
  const sandbox = new Sandbox();
  sandbox.setState(releasedState("a8e81376"));
  const { code, stderr } = await runCli(sandbox, "status --stack acme");
  assert.notEqual(code, 0);
  assert.match(stderr, /pulumi up/);
});

describe("released output fields", { concurrency: 2 }, () => {
  test("plan", async () => {
    const sandbox = new Sandbox();
    const { stdout } = await runCli(sandbox, `plan ${writeStackFile(sandbox)} --file-only`);
    assertStillHas("plan-output", listFields("plan", parse(stdout), /./));
  });

  test("verify --json, with a state written by 1ccc81ab", async () => {
    const sandbox = new Sandbox();
    const state = asUpgraded(releasedState());
    // Without URLs, verify sends no HTTP request.
    Object.assign(state.find(({ type }) => type === "pulumi:pulumi:Stack")!.outputs, { urls: [], quorumRisk: "text" });
    sandbox.setState(state);
    const { stdout } = await runCli(sandbox, "verify --json --stack acme");
    assertStillHas("verify-json", listFields("verify", JSON.parse(stdout), /\.(where|what|expected|found|hint)$/));
  });

  test("status --json, with a state written by 65dddb98", async () => {
    const sandbox = new Sandbox();
    sandbox.setState(asUpgraded(releasedState("65dddb98")));
    const { stdout } = await runCli(sandbox, "status --json --stack acme");
    assertStillHas("status-json", listFields("status", JSON.parse(stdout), /\.(reason|daysLeft|problems\[\]|server)$/));
  });

  test("preflight --json", async () => {
    const sandbox = new Sandbox();
    sandbox.setConfig(STACKS["existing-hosts"]);
    const { code, stdout } = await runCli(sandbox, "preflight --json --stack acme");
    assert.equal(code, 1);
    assertStillHas("preflight-json", listFields("preflight", JSON.parse(stdout), /\.(what|hint)$/));
  });
});
