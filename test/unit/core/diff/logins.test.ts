import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeClusterChange, NO_OPERATOR_OVERRIDES } from "../../../../core/diff/change.ts";
import { deployedLayout } from "../../../../core/diff/deployedLayout.ts";
import { renderConfigTextByServer } from "../../../../core/diff/files.ts";
import type { SshAccessStep } from "../../../../core/diff/logins.ts";
import { summarizeDiff } from "../../../../core/diff/summarizeDiff.ts";
import { validate } from "../../../../core/config/validate.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { findChangeProblems, SECRETS } from "../../../support/changes.ts";
import { dualStack, type RawStack, specOf } from "../../../support/specs.ts";
import { stateOf, withServedSite } from "../../../support/state.ts";
import { SAMPLES } from "../../../support/samples.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import type { StateResource } from "../../../../core/state/resources.ts";
import { checkDiff } from "../../../../core/diff/checkDiff.ts";
import { createRolloutRecord } from "../../../../core/diff/rollout.ts";
import { withSecretVersions } from "../../../../core/diff/rootSecret.ts";
import { INITIAL_SECRET_VERSIONS } from "../../../../core/config/spec.ts";
import { HOST_KEY_METADATA_KEY } from "../../../../core/plan/serverMetadata.ts";
import { DerivedSecrets } from "../../../../core/secrets/derive.ts";
import type { KeyKind } from "../../../../core/secrets/openssh.ts";
import { scaledRunCount, fc } from "../../../support/randomCases.ts";
import { formatSshUserAndKeyVersions, parseSshUserAndKeyVersions } from "../../../../core/state/login.ts";
import type { RolloutRecord } from "../../../../core/state/rolloutRecord.ts";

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
    const standing = withServedSite(
      parseDeployedState(stateOf(createPlan(specOf(stackWithUser("debian"))))),
      createPlan(specOf(stackWithUser("debian"))),
    );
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

const withKeys = (secretVersions: { sshKey?: number; hostKeys?: number }, user = "debian") =>
  createPlan(specOf(dualStack({ ssh: { user }, secretVersions })));
const DEPLOYED_PLAN = withKeys({});
const IDS = [...DEPLOYED_PLAN.loadBalancers, ...DEPLOYED_PLAN.databases, ...DEPLOYED_PLAN.appServers].map(
  ({ id }) => id,
);

const ROOTS = [
  "fGh2-of-the-tests-9xQ7-32-long-Lm4P",
  "kT5w-another-of-the-tests-2Rz8-Yb6N",
  "qV3d-a-third-of-the-tests-7Hs1-Jc9X",
];
const INITIAL_SECRETS = DerivedSecrets.of({ root: ROOTS[0]! }, DEPLOYED_PLAN);

/** The stack file settings that affect SSH keys. */
interface KeySettings {
  sshKey: number;
  hostKeys: number;
  user: string;
  root: number;
  former?: number | undefined;
}

interface Server {
  /** The accepted logins, each as `USER PUBLIC-KEY`. */
  letsIn: Set<string>;
  /** The server's public host keys, by key type. */
  shows: Map<KeyKind, string>;
}

interface Step {
  name: string;
  id: string;
  by: string;
  text: string;
  does?: (server: Server) => void;
}

/** Simulates each server's authorized keys and host keys, and the Pulumi state that records them. */
class KeyRotationSimulator {
  readonly servers = new Map(
    IDS.map((id): [string, Server] => {
      const { kind, publicKey } = INITIAL_SECRETS.hostKey(id);
      return [
        id,
        { letsIn: new Set([`debian ${INITIAL_SECRETS.clientKey().publicKey}`]), shows: new Map([[kind, publicKey]]) },
      ];
    }),
  );
  private readonly storedCommands = new Map<string, string>();
  private begun: RolloutRecord = { number: 1, left: {}, steps: [], made: [] };
  private ended = 1;

  standing() {
    const state = stateOf(DEPLOYED_PLAN).map((each): StateResource => {
      const text = this.storedCommands.get(each.urn.slice(each.urn.lastIndexOf("::") + 2));
      return text === undefined ? each : { ...each, inputs: { ...each.inputs, create: text } };
    });
    const others = [...this.storedCommands].filter(([name]) => !name.endsWith("-scripts"));
    const components = Object.entries({ Cluster: this.begun, Protection: this.ended }).map(([name, rollout]) => ({
      urn: `urn:pulumi:dev::ha-cluster::x::${name}`,
      type: `ha-cluster:index:${name}`,
      outputs: { rollout, publicKey: INITIAL_SECRETS.clientKey().publicKey },
    }));
    const commands = others.map(([name, create]) => ({
      urn: `urn:pulumi:dev::ha-cluster::x$command:remote:Command::${name}`,
      type: "command:remote:Command",
      inputs: { create },
    }));
    return withServedSite(parseDeployedState([...state, ...commands, ...components]), DEPLOYED_PLAN);
  }

  /** Simulates `pulumi up` for `steps` steps. The last step is saved in the state only if `isLastStepSaved`. */
  up({ root, former, user, ...versions }: KeySettings, steps: number, isLastStepSaved: boolean): boolean {
    const standing = this.standing();
    const secrets = { ...SECRETS, root: ROOTS[root]!, ...(former !== undefined && { formerRoot: ROOTS[former]! }) };
    const now = withSecretVersions(withKeys(versions, user), secrets, standing);
    const change = computeClusterChange(now, standing);
    if (checkDiff(now, { mayDelete: [] }, secrets, standing, change).length > 0) return false;
    this.begun = createRolloutRecord(now, change, standing, SAMPLES);
    const derived = DerivedSecrets.of(secrets, now);
    const login = formatSshUserAndKeyVersions(now);
    const who = (each: string): string => {
      const { user: name, sshKey } = parseSshUserAndKeyVersions(each);
      return `${name} ${derived.clientKey(sshKey).publicKey}`;
    };
    const all: Step[] = IDS.flatMap((id) => [
      ...stepIfDue(id, "login", change.logins[id], ({ letsIn }) => letsIn.add(who(login))),
      ...stepIfDue(id, "host-key", change.hostKeys[id], ({ shows }) => {
        const { kind, publicKey } = derived.hostKey(id);
        shows.set(kind, publicKey);
      }),
      { name: `${id}-scripts`, id, by: login, text: `sh # as ${login}` },
    ]);
    for (const id of IDS) {
      const [clientKeyRemovals, hostKeyRemovals] = [change.clientKeyRemovals[id], change.hostKeyRemovals[id]];
      all.push(
        ...stepIfDue(
          id,
          "old-key",
          clientKeyRemovals && { ...clientKeyRemovals, previousLogin: login },
          ({ letsIn }) => {
            const old = clientKeyRemovals!.versions.map((version) => derived.clientKey(version).publicKey);
            for (const each of letsIn) if (old.some((key) => each.endsWith(` ${key}`))) letsIn.delete(each);
          },
        ),
        ...stepIfDue(
          id,
          "old-host-key",
          hostKeyRemovals && { ...hostKeyRemovals, previousLogin: login },
          ({ shows }) => {
            for (const kind of shows.keys()) if (kind !== derived.hostKey(id).kind) shows.delete(kind);
          },
        ),
      );
    }
    all.slice(0, steps).forEach(({ name, id, by, text, does }, index) => {
      const { letsIn, shows } = this.servers.get(id)!;
      const { kind, publicKey } = derived.hostKey(id, parseSshUserAndKeyVersions(by).hostKeys);
      assert.ok(letsIn.has(who(by)), `${name}: the server rejects the login ${by}`);
      assert.equal(shows.get(kind), publicKey, `${name}: the host key does not match the one expected for ${by}`);
      if (does)
        assert.notEqual(text, this.storedCommands.get(name), "the command must change, or Pulumi would skip it");
      does?.({ letsIn, shows });
      if (isLastStepSaved || index + 1 < steps) this.storedCommands.set(name, text);
    });
    if (steps > all.length) this.ended = this.begun.number;
    return true;
  }

  /** Reaches the settings in several runs. Each run allows two root secrets, and new host keys must differ in type. */
  settle(file: KeySettings): void {
    const roots = [0, 1, 2];
    const done = (wanted: Partial<KeySettings>): boolean => this.up({ ...file, ...wanted }, Infinity, true);
    const withAny = (root: number): boolean =>
      roots.some((former) => [1, 2, 3, 4].some((hostKeys) => done({ root, former, hostKeys })));
    assert.ok(roots.some(withAny) && withAny(file.root), "some sequence of runs must reach the target root secret");
    for (const hostKeys of [file.hostKeys, file.hostKeys + 1, file.hostKeys]) done({ hostKeys });
  }
}

function stepIfDue(id: string, what: string, found: SshAccessStep | undefined, does: (server: Server) => void): Step[] {
  return found?.isDue === true
    ? [{ name: `${id}-${what}`, id, by: found.previousLogin, text: `sh # ${found.label}`, does }]
    : [];
}

test("interrupted key rotations never lose SSH access, and only the new keys remain at the end", async () => {
  const [version, root] = [fc.integer({ min: 1, max: 4 }), fc.constantFrom(0, 0, 1, 2)];
  const file = fc.record({
    sshKey: version,
    hostKeys: version,
    user: fc.constantFrom("debian", "ops"),
    root,
    former: fc.option(root, { nil: undefined }),
  });
  const run = fc.record({ file, steps: fc.integer({ min: 0, max: 50 }), known: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(run, { maxLength: 6 }), file, (runs, last) => {
      const world = new KeyRotationSimulator();
      for (const { file: each, steps, known } of runs) world.up(each, steps, known);
      world.settle(last);
      const derived = new DerivedSecrets(ROOTS[last.root]!, { ...INITIAL_SECRET_VERSIONS, ...last });
      for (const [id, { letsIn, shows }] of world.servers) {
        assert.ok(letsIn.has(`${last.user} ${derived.clientKey().publicKey}`));
        for (const each of letsIn) assert.ok(each.endsWith(derived.clientKey().publicKey), each);
        assert.deepEqual([...shows.values()], [derived.hostKey(id).publicKey]);
      }
    }),
    { numRuns: scaledRunCount(8) },
  );
});

test("a server that missed a key rotation while it was due for removal also has the old key revoked", () => {
  const versions = { databasePassword: [1], vrrpPassword: [1], sshKey: [2] };
  const last = { number: 7, left: {}, steps: [], made: [], versions };
  const standing = parseDeployedState([
    ...stateOf(DEPLOYED_PLAN).map((each): StateResource => {
      const isTold = each.urn.endsWith("-scripts") && !each.urn.endsWith("::db-dc3-scripts");
      return isTold ? { ...each, inputs: { ...each.inputs, create: "sh # as debian/2" } } : each;
    }),
    ...Object.entries({ Cluster: last, Protection: 7 }).map(([name, rollout]) => ({
      urn: `urn:pulumi:dev::ha-cluster::x::${name}`,
      type: `ha-cluster:index:${name}`,
      outputs: { rollout },
    })),
  ]);
  const now = withKeys({ sshKey: 2 });
  const change = computeClusterChange(now, standing);
  assert.deepEqual(change.clientKeyRemovals["db-dc3"], { versions: [1], label: "without key 1", isDue: true });
  assert.deepEqual(
    createRolloutRecord(now, change, standing, SAMPLES).versions?.sshKey,
    [1, 2],
    "both versions must be recorded in case this run is interrupted",
  );
});

test("the summary describes an SSH key rotation", () => {
  const standing = new KeyRotationSimulator().standing();
  const lines = summarizeDiff(
    computeClusterChange(withKeys({ sshKey: 2 }), standing),
    standing,
    renderConfigTextByServer(DEPLOYED_PLAN, SAMPLES),
  );
  assert.equal(lines[0], "dc1  app-dc1-1: the new SSH user or key is authorized; nothing stops");
  assert.deepEqual(lines.slice(-2), [
    "ssh: key version 1 is revoked once all servers accept the new key",
    "customers: no impact",
  ]);
});

test("the summary describes a host key rotation, and rotating to the same key type is refused", () => {
  const standing = new KeyRotationSimulator().standing();
  const now = withKeys({ hostKeys: 2 });
  const lines = summarizeDiff(
    computeClusterChange(now, standing),
    standing,
    renderConfigTextByServer(DEPLOYED_PLAN, SAMPLES),
  );
  assert.equal(lines[0], "dc1  app-dc1-1: the new SSH host key is added; nothing stops");
  assert.deepEqual(lines.slice(-2), [
    "ssh: host key version 1 is removed once all servers have the new host key",
    "customers: no impact",
  ]);
  const refused = (hostKeys: number) => {
    const wanted = withKeys({ hostKeys });
    return checkDiff(wanted, { mayDelete: [] }, SECRETS, standing, computeClusterChange(wanted, standing));
  };
  assert.deepEqual([1, 2, 4].flatMap(refused), []);
  const [problem, ...others] = refused(3);
  assert.deepEqual([problem?.path, problem?.hint, others], ["secretVersions.hostKeys", "set it to 2", []]);
});

test("a server kept after an interrupted deletion loses the SSH and host keys that were rotated meanwhile", () => {
  const versions = { databasePassword: [1], vrrpPassword: [1], sshKey: [2], hostKeys: [2] };
  const begun: RolloutRecord = { number: 2, left: {}, steps: [], made: [], versions };
  const notes = Object.entries({ Cluster: begun, Protection: 2 }).map(([name, rollout]) => ({
    urn: `urn:pulumi:dev::ha-cluster::x::${name}`,
    type: `ha-cluster:index:${name}`,
    outputs: { rollout },
  }));
  const { clientKeyRemovals, hostKeyRemovals } = computeClusterChange(
    withKeys({ sshKey: 2, hostKeys: 2 }),
    parseDeployedState([...stateOf(DEPLOYED_PLAN), ...notes]),
  );
  assert.deepEqual(clientKeyRemovals["db-dc1"], { versions: [1], label: "without key 1", isDue: true });
  assert.deepEqual(hostKeyRemovals["db-dc1"], { versions: [1], label: "without host key 1", isDue: true });
});

test("the host key from user data is trusted only before the first login or after a rebuild", async () => {
  const some = fc.subarray(IDS);
  const property = fc.property(some, some, some, (have, fresh, rebuilt) => {
    const state = stateOf(DEPLOYED_PLAN).map((each): StateResource => {
      const id = each.urn.split("::").at(-1)!;
      if (!have.includes(id)) return each;
      const outputs = { ...each.outputs, allMetadata: { [HOST_KEY_METADATA_KEY]: `of ${id}` } };
      return { ...each, outputs, ...(fresh.includes(id) && { id: "another" }) };
    });
    const { firstHostKeys } = computeClusterChange(DEPLOYED_PLAN, parseDeployedState(state), {
      ...NO_OPERATOR_OVERRIDES,
      rebuilt: rebuilt.map((id) => `dev-${id}`),
    });
    const believed = have.filter((id) => [...fresh, ...rebuilt].includes(id));
    assert.deepEqual(firstHostKeys, Object.fromEntries(believed.map((id) => [id, `of ${id}`])));
  });
  await fc.assert(property, { numRuns: scaledRunCount(20) });
});
