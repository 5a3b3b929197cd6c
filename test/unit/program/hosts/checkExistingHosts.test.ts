import assert from "node:assert/strict";
import { test } from "node:test";
import { renderConfigTextByServer } from "../../../../core/diff/files.ts";
import { checkExistingHosts, type ExistingHostFacts } from "../../../../program/hosts/checkExistingHosts.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { ALL_SECRETS } from "../../../support/changes.ts";
import { stackOnExistingHosts, ipv4StackOnExistingHosts, type RawStack, specOf } from "../../../support/specs.ts";
import { SAMPLES } from "../../../support/samples.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import { splitConfigLines } from "../../../../core/base/configLine.ts";

/** The problems found on hosts that have these facts and were deployed with this stack file. */
function findProblems(raw: RawStack, ...said: Partial<ExistingHostFacts>[]): string[] {
  const planned = createPlan(specOf(raw));
  const pushed = Object.entries(renderConfigTextByServer(planned, SAMPLES)).map(([id, stdin]) => ({
    urn: `urn:pulumi:dev::ha-cluster::x$command:remote:Command::${id}-config`,
    type: "command:remote:Command",
    inputs: { stdin },
  }));
  const all = said.map((each, index) => ({ name: `lb${index + 1}`, refusesSftp: false, ...each }));
  return checkExistingHosts(all, planned, ALL_SECRETS, parseDeployedState(pushed)).map(
    ({ path, cause }) => `${path} ${cause}`,
  );
}

const [OLD, NEW] = [{ vrrpPassword: "before" }, { vrrpPassword: ALL_SECRETS.vrrpPassword }];

test("if every VRRP instance uses the password, a new password is refused until all hosts have it", () => {
  assert.match(
    findProblems(ipv4StackOnExistingHosts(), NEW, OLD, OLD).join("\n"),
    /^vrrp\.password differs from the password on `lb2` and `lb3`\. /,
  );
  assert.deepEqual(findProblems(ipv4StackOnExistingHosts(), NEW, NEW, {}), []);
  assert.deepEqual(findProblems(stackOnExistingHosts(), OLD, OLD, OLD), [], "IPv6 has an instance without a password");
});

test("a host without SFTP is reported before anything is changed", () => {
  const [said, ...more] = findProblems(stackOnExistingHosts(), NEW, { ...NEW, refusesSftp: true });
  assert.match(said!, /^machines\.loadBalancers `lb2`: sshd does not offer sftp/);
  assert.deepEqual(more, []);
});

test("up refuses a takeover that would drop a rule", () => {
  const haproxy = splitConfigLines("/etc/haproxy/haproxy.cfg", "frontend old\n  bind :9000");
  const [problem, ...others] = findProblems(
    stackOnExistingHosts(),
    {},
    { config: { haproxy, keepalived: [], unmodifiedPackageFiles: [] } },
  );
  assert.match(problem!, /^machines\.acceptLostRules lb2 would lose .*\n.*haproxy\.cfg:2: frontend old: bind :9000/);
  assert.deepEqual(others, []);
});

test("a configuration that cannot be read blocks a takeover, but not an update of a deployed host", () => {
  const unreadable = { name: "lb1", refusesSftp: false, config: { error: "Connection refused" } };
  const problems = checkExistingHosts(
    [unreadable],
    createPlan(specOf(stackOnExistingHosts())),
    ALL_SECRETS,
    parseDeployedState([]),
  );
  assert.deepEqual(
    problems.map(({ path }) => path),
    ["machines.loadBalancers.dc1"],
  );
  assert.match(problems[0]!.cause, /Connection refused/);
  assert.deepEqual(findProblems(stackOnExistingHosts(), unreadable), []);
});
