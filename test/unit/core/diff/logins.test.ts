import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeClusterChange, NO_OPERATOR_OVERRIDES } from "../../../../core/diff/change";
import { deployedLayout } from "../../../../core/diff/deployedLayout";
import { renderConfigTextByServer } from "../../../../core/diff/files";
import type { SshAccessStep } from "../../../../core/diff/logins";
import { summarizeDiff } from "../../../../core/diff/summarizeDiff";
import { validate } from "../../../../core/config/validate";
import { createPlan } from "../../../../core/plan/plan";
import { findChangeProblems } from "../../../support/changes";
import { dualStack, type RawStack, specOf } from "../../../support/specs";
import { stateOf } from "../../../support/state";
import { SAMPLES } from "../../../support/samples";
import { parseDeployedState } from "../../../../core/state/parseState";
import type { StateResource } from "../../../../core/state/resources";

type StateEdit = (all: StateResource[]) => StateResource[];

const stackWithUser = (user: string): RawStack => dualStack({ ssh: { user, allowedFrom: ["192.0.2.0/24"] } });

/** The login step for each server when this stack file is applied to a cluster deployed with the user debian. */
function logins(now: RawStack, ...states: StateEdit[]): Record<string, SshAccessStep> {
  const resources = states.reduce((all, state) => state(all), stateOf(createPlan(specOf(stackWithUser("debian")))));
  return computeClusterChange(createPlan(specOf(now)), parseDeployedState(resources)).logins;
}

/** Edits the state to show that the previous run pushed to this server as `user`. */
const pushedAs =
  (id: string, user: string): StateEdit =>
  (all) =>
    all.map((each) =>
      each.urn.endsWith(`::${id}-scripts`)
        ? { ...each, inputs: { ...each.inputs, create: `sudo -n sh # as ${user}` } }
        : each,
    );

const withLoginCommand =
  (id: string, said: string): StateEdit =>
  (all) => [
    ...all,
    {
      urn: `urn:pulumi:dev::ha-cluster::x$command:remote:Command::${id}-login`,
      type: "command:remote:Command",
      inputs: { create: `sudo -n timeout -k 10 60 sh -s -- ops 'ssh-ed25519 AAAA x' # ${said}` },
    },
  ];

const without =
  (...names: string[]): StateEdit =>
  (all) =>
    all.filter(({ urn }) => !names.some((name) => urn.endsWith(`::${name}`)));

const withInstanceChanges =
  (id: string, changed: Partial<StateResource>): StateEdit =>
  (all) =>
    all.map((each) => (each.urn.endsWith(`Instance::${id}`) ? { ...each, ...changed } : each));

/** Edits the state to match an older release, which did not record each server's SSH user. */
const withoutRecordedUsers: StateEdit = (all) => [
  ...all.map((each) => {
    const { metadata, create, ...inputs } = each.inputs ?? {};
    return metadata === undefined && create === undefined ? each : { ...each, inputs };
  }),
  {
    urn: "urn:pulumi:dev::ha-cluster::pulumi:pulumi:Stack::ha-cluster-dev",
    type: "pulumi:pulumi:Stack",
    outputs: { ssh: { "lb-dc1": "ssh debian@203.0.113.11" } },
  },
];

describe("changing the SSH user", () => {
  test("the previous user authorizes the new one on every server", () => {
    const all = logins(stackWithUser("ops"));
    assert.equal(Object.keys(all).length, 9);
    for (const each of Object.values(all))
      assert.deepEqual(each, { previousLogin: "debian", label: "debian lets ops in", isDue: true });
    assert.deepEqual(findChangeProblems({ now: stackWithUser("ops"), before: stackWithUser("debian") }), []);
  });

  test("skips a server that `ha-cluster replace` recreates, because it may be unreachable", () => {
    const standing = parseDeployedState(stateOf(createPlan(specOf(stackWithUser("debian")))));
    const intent = { ...NO_OPERATOR_OVERRIDES, mayRepair: ["dev-db-dc1"] };
    const told = Object.keys(computeClusterChange(createPlan(specOf(stackWithUser("ops"))), standing, intent).logins);
    assert.deepEqual([told.length, told.includes("db-dc1")], [8, false]);
  });

  test("an unchanged user needs no login step", () => assert.deepEqual(logins(stackWithUser("debian")), {}));

  test("after an interrupted run, the user is authorized on the remaining servers, regardless of stack outputs", () => {
    const cut = [
      withLoginCommand("lb-dc3", "debian lets ops in"),
      withLoginCommand("db-dc3", "debian lets ops in"),
      pushedAs("lb-dc3", "ops"),
    ];
    const onwards = logins(stackWithUser("ops"), ...cut);
    // The user is authorized and has pushed, so nothing is left to do.
    assert.deepEqual(onwards["lb-dc3"], { previousLogin: "ops", label: "debian lets ops in", isDue: false });
    // The user is authorized but has not pushed yet. Repeating the step is harmless.
    assert.deepEqual(onwards["db-dc3"], { previousLogin: "debian", label: "debian lets ops in, again", isDue: true });
    assert.deepEqual(onwards["lb-dc1"], { previousLogin: "debian", label: "debian lets ops in", isDue: true });

    const back = logins(stackWithUser("debian"), ...cut);
    assert.deepEqual(back["lb-dc3"], { previousLogin: "ops", label: "ops lets debian in", isDue: true });
    assert.deepEqual(back["db-dc3"], { previousLogin: "debian", label: "debian lets ops in", isDue: false });
    assert.equal(back["lb-dc1"], undefined);
  });

  test("authorizes the new user on a server that was recreated with its original user", () => {
    const states = [pushedAs("lb-dc1", "ops"), withInstanceChanges("lb-dc1", { id: "another" })];
    assert.deepEqual(logins(stackWithUser("ops"), ...states)["lb-dc1"], {
      previousLogin: "debian",
      label: "debian lets ops in",
      isDue: true,
    });
  });

  test("authorizes the new user on a server that never received a push", () => {
    const states = [without("app-dc1-1-scripts", "app-dc1-1-config")];
    assert.equal(logins(stackWithUser("ops"), ...states)["app-dc1-1"]!.previousLogin, "debian");
  });

  test("the user and the push trigger are both parsed from the stored scripts command", () => {
    const cut = pushedAs(
      "lb-dc1",
      "ops",
    )(stateOf(createPlan(specOf(stackWithUser("debian"))))).map((each) => {
      const create = each.inputs?.["create"];
      return each.urn.endsWith("::lb-dc1-scripts") && typeof create === "string"
        ? { ...each, inputs: { ...each.inputs, create: create.replace(" # as", " # after: rollout 7 was cut # as") } }
        : each;
    });
    const { servers, steps } = parseDeployedState(cut);
    assert.equal(servers.find(({ id }) => id === "lb-dc1")!.user, "ops");
    assert.equal(steps.scripts["lb-dc1"]!.trigger, "rollout 7 was cut");
    assert.equal(steps.scripts["lb-dc2"]!.trigger, undefined);
  });

  test("the user can be changed to and from root", () => {
    assert.equal(logins(stackWithUser("root"))["lb-dc1"]!.label, "debian lets root in");
    const root: StateEdit = (all) =>
      pushedAs(
        "lb-dc1",
        "root",
      )(all).map((each) =>
        each.urn.endsWith("::lb-dc1-scripts") ? { ...each, inputs: { ...each.inputs, create: "sh # as root" } } : each,
      );
    assert.equal(logins(stackWithUser("debian"), root)["lb-dc1"]!.label, "root lets debian in");
  });

  test("is refused while the state does not record each server's user", () => {
    const [problem, ...others] = findChangeProblems({
      now: stackWithUser("ops"),
      before: stackWithUser("debian"),
      state: withoutRecordedUsers,
    });
    assert.deepEqual([problem?.path, others], ["ssh.user", []]);
    assert.match(problem!.cause, /is ops, but only debian can log in to `app-dc1-1`, .* older release of ha-cluster$/);
    assert.match(problem!.hint, /first run `pulumi up` with debian, then change the user/);
    assert.deepEqual(
      findChangeProblems({
        now: stackWithUser("debian"),
        before: stackWithUser("debian"),
        state: withoutRecordedUsers,
      }),
      [],
    );
  });

  test("the summary lists the login step for each server", () => {
    const standing = parseDeployedState(stateOf(createPlan(specOf(stackWithUser("debian")))));
    const planned = createPlan(validate(stackWithUser("ops"), "dev", deployedLayout(standing)).spec!);
    const lines = summarizeDiff(
      computeClusterChange(planned, standing),
      standing,
      renderConfigTextByServer(planned, SAMPLES),
    );
    assert.equal(lines[0], "dc1  app-dc1-1: the new SSH user or key is authorized; nothing stops");
    assert.equal(lines.length, 10);
    assert.equal(lines.at(-1), "customers: no impact");
  });
});
