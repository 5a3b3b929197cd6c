import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeChange, NO_INTENT } from "../../../../core/diff/change";
import type { StateResource } from "../../../../core/diff/deployed";
import { deployedLayout } from "../../../../core/diff/deployedLayout";
import { renderBundles } from "../../../../core/diff/files";
import type { LoginStep } from "../../../../core/diff/logins";
import { summarizeDiff } from "../../../../core/diff/summarizeDiff";
import { validate } from "../../../../core/config/validate";
import { createPlan } from "../../../../core/plan/plan";
import { found } from "../../../support/changes";
import { dualStack, type Raw, specOf } from "../../../support/specs";
import { stateOf } from "../../../support/state";
import { SAMPLES } from "../../../support/samples";
import { parseDeployedState } from "../../../../core/diff/parseState";

type State = (all: StateResource[]) => StateResource[];

const as = (user: string): Raw => dualStack({ ssh: { user, allowedFrom: ["192.0.2.0/24"] } });

/** The login step for each server when this stack file is applied to a cluster deployed with the user debian. */
function logins(now: Raw, ...states: State[]): Record<string, LoginStep> {
  const resources = states.reduce((all, state) => state(all), stateOf(createPlan(specOf(as("debian")))));
  return computeChange(createPlan(specOf(now)), parseDeployedState(resources)).logins;
}

/** Edits the state to show that the previous run pushed to this server as `user`. */
const pushedAs =
  (id: string, user: string): State =>
  (all) =>
    all.map((each) =>
      each.urn.endsWith(`::${id}-scripts`)
        ? { ...each, inputs: { ...each.inputs, create: `sudo -n sh # as ${user}` } }
        : each,
    );

const letIn =
  (id: string, said: string): State =>
  (all) => [
    ...all,
    {
      urn: `urn:pulumi:dev::ha-cluster::x$command:remote:Command::${id}-login`,
      type: "command:remote:Command",
      inputs: { create: `sudo -n timeout -k 10 60 sh -s -- ops 'ssh-ed25519 AAAA x' # ${said}` },
    },
  ];

const without =
  (...names: string[]): State =>
  (all) =>
    all.filter(({ urn }) => !names.some((name) => urn.endsWith(`::${name}`)));

const machine =
  (id: string, changed: Partial<StateResource>): State =>
  (all) =>
    all.map((each) => (each.urn.endsWith(`Instance::${id}`) ? { ...each, ...changed } : each));

/** Edits the state to match an older release, which did not record each server's SSH user. */
const silent: State = (all) => [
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
    const all = logins(as("ops"));
    assert.equal(Object.keys(all).length, 9);
    for (const each of Object.values(all))
      assert.deepEqual(each, { by: "debian", words: "debian lets ops in", due: true });
    assert.deepEqual(found({ now: as("ops"), before: as("debian") }), []);
  });

  test("skips a server that `ha-cluster replace` recreates, because it may be unreachable", () => {
    const standing = parseDeployedState(stateOf(createPlan(specOf(as("debian")))));
    const intent = { ...NO_INTENT, mayRepair: ["dev-db-dc1"] };
    const told = Object.keys(computeChange(createPlan(specOf(as("ops"))), standing, intent).logins);
    assert.deepEqual([told.length, told.includes("db-dc1")], [8, false]);
  });

  test("an unchanged user needs no login step", () => assert.deepEqual(logins(as("debian")), {}));

  test("after an interrupted run, the user is authorized on the remaining servers, regardless of stack outputs", () => {
    const cut = [
      letIn("lb-dc3", "debian lets ops in"),
      letIn("db-dc3", "debian lets ops in"),
      pushedAs("lb-dc3", "ops"),
    ];
    const onwards = logins(as("ops"), ...cut);
    // The user is authorized and has pushed, so nothing is left to do.
    assert.deepEqual(onwards["lb-dc3"], { by: "ops", words: "debian lets ops in", due: false });
    // The user is authorized but has not pushed yet. Repeating the step is harmless.
    assert.deepEqual(onwards["db-dc3"], { by: "debian", words: "debian lets ops in, again", due: true });
    assert.deepEqual(onwards["lb-dc1"], { by: "debian", words: "debian lets ops in", due: true });

    const back = logins(as("debian"), ...cut);
    assert.deepEqual(back["lb-dc3"], { by: "ops", words: "ops lets debian in", due: true });
    assert.deepEqual(back["db-dc3"], { by: "debian", words: "debian lets ops in", due: false });
    assert.equal(back["lb-dc1"], undefined);
  });

  test("authorizes the new user on a server that was recreated with its original user", () => {
    const states = [pushedAs("lb-dc1", "ops"), machine("lb-dc1", { id: "another" })];
    assert.deepEqual(logins(as("ops"), ...states)["lb-dc1"], { by: "debian", words: "debian lets ops in", due: true });
  });

  test("authorizes the new user on a server that never received a push", () => {
    const states = [without("app-dc1-1-scripts", "app-dc1-1-config")];
    assert.equal(logins(as("ops"), ...states)["app-dc1-1"]!.by, "debian");
  });

  test("the user and the push trigger are both parsed from the stored scripts command", () => {
    const cut = pushedAs(
      "lb-dc1",
      "ops",
    )(stateOf(createPlan(specOf(as("debian"))))).map((each) => {
      const create = each.inputs?.["create"];
      return each.urn.endsWith("::lb-dc1-scripts") && typeof create === "string"
        ? { ...each, inputs: { ...each.inputs, create: create.replace(" # as", " # after: rollout 7 was cut # as") } }
        : each;
    });
    const { servers, othersAfter } = parseDeployedState(cut);
    assert.equal(servers.find(({ id }) => id === "lb-dc1")!.user, "ops");
    assert.equal(othersAfter.scripts["lb-dc1"], "rollout 7 was cut");
    assert.equal(othersAfter.scripts["lb-dc2"], undefined);
  });

  test("the user can be changed to and from root", () => {
    assert.equal(logins(as("root"))["lb-dc1"]!.words, "debian lets root in");
    const root: State = (all) =>
      pushedAs(
        "lb-dc1",
        "root",
      )(all).map((each) =>
        each.urn.endsWith("::lb-dc1-scripts") ? { ...each, inputs: { ...each.inputs, create: "sh # as root" } } : each,
      );
    assert.equal(logins(as("debian"), root)["lb-dc1"]!.words, "root lets debian in");
  });

  test("is refused while the state does not record each server's user", () => {
    const [problem, ...others] = found({ now: as("ops"), before: as("debian"), state: silent });
    assert.deepEqual([problem?.path, others], ["ssh.user", []]);
    assert.match(problem!.cause, /is ops, but only debian can log in to `app-dc1-1`, .* older release of ha-cluster$/);
    assert.match(problem!.mend, /first run `pulumi up` with debian, then change the user/);
    assert.deepEqual(found({ now: as("debian"), before: as("debian"), state: silent }), []);
  });

  test("the summary lists the login step for each server", () => {
    const standing = parseDeployedState(stateOf(createPlan(specOf(as("debian")))));
    const planned = createPlan(validate(as("ops"), "dev", deployedLayout(standing)).spec!);
    const lines = summarizeDiff(computeChange(planned, standing), standing, renderBundles(planned, SAMPLES));
    assert.equal(lines[0], "dc1  app-dc1-1: the new SSH user or key is authorized; nothing stops");
    assert.equal(lines.length, 10);
    assert.equal(lines.at(-1), "customers: no impact");
  });
});
