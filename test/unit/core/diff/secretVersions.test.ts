import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeClusterChange, NO_OPERATOR_OVERRIDES, NO_CLOUD_FACTS } from "../../../../core/diff/change.ts";
import { checkPasswordRotation } from "../../../../core/diff/checks/secrets.ts";
import { renderConfigTextByServer } from "../../../../core/diff/files.ts";
import { checkDiff } from "../../../../core/diff/checkDiff.ts";
import { createRolloutRecord } from "../../../../core/diff/rollout.ts";
import { findPasswordRotationTarget } from "../../../../core/diff/sshRoutes.ts";
import { summarizeDiff } from "../../../../core/diff/summarizeDiff.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import type { SecretVersion } from "../../../../core/plan/versions.ts";
import { SECRETS } from "../../../support/changes.ts";
import { fc, scaledRunCount } from "../../../support/randomCases.ts";
import {
  dualStack,
  stackOnExistingHosts,
  ipv4StackOnExistingHosts,
  ipv4Only,
  type RawStack,
  specOf,
} from "../../../support/specs.ts";
import { stateOf, withServedSite } from "../../../support/state.ts";
import { SAMPLES } from "../../../support/samples.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import type { StateResource } from "../../../../core/state/resources.ts";
import type { RolloutRecord } from "../../../../core/state/rolloutRecord.ts";

const DEPLOYED_PLAN = createPlan(specOf(dualStack()));
const MACHINES = stateOf(DEPLOYED_PLAN);
const withPassword = (databasePassword: number) =>
  createPlan(specOf(dualStack({ secretVersions: { databasePassword } })));

const rolloutResources = (begun: RolloutRecord, ended: number): StateResource[] =>
  Object.entries({ Cluster: begun, Protection: ended }).map(([name, rollout]) => ({
    urn: `urn:pulumi:dev::ha-cluster::x::${name}`,
    type: `ha-cluster:index:${name}`,
    outputs: { rollout },
  }));

const EMPTY_ROLLOUT: RolloutRecord = { number: 1, left: {}, steps: [], made: [] };

/** Simulates the password versions on databases and applications, and the Pulumi state that records them. */
class PasswordRotationSimulator {
  accepted: SecretVersion[] = [1];
  readonly applications = [1, 1, 1];
  private begun = EMPTY_ROLLOUT;
  private ended = 1;
  private readonly storedCommands: Record<string, string> = {};

  private standing() {
    const commands = Object.entries(this.storedCommands).map(([name, text]) => ({
      urn: `urn:pulumi:dev::ha-cluster::x$command:remote:Command::${name}`,
      type: "command:remote:Command",
      inputs: { create: `sh # ${text}` },
    }));
    return parseDeployedState([...MACHINES, ...commands, ...rolloutResources(this.begun, this.ended)]);
  }

  /** Simulates `pulumi up` for `steps` steps. The last step is saved in the state only if `isLastStepSaved`. */
  up(version: number, steps: number, isLastStepSaved: boolean): void {
    const now = withPassword(version);
    const standing = this.standing();
    const change = computeClusterChange(now, standing);
    if (checkDiff(now, { mayDelete: [] }, SECRETS, standing, change).length > 0) return;
    this.begun = createRolloutRecord(now, change, standing, SAMPLES);
    const { password } = change;
    const tell = (step: "database-passwords" | "database-password", accepted: SecretVersion[]): void => {
      if (password!.labels[step] === this.storedCommands[step]) throw new Error(`Pulumi would not run ${step}`);
      this.accepted = accepted;
    };
    const all: { does: () => void; knows?: () => void }[] = this.applications.map((_, index) => ({
      does: () => (this.applications[index] = version),
    }));
    if (password?.isDue === true) {
      for (const [step, versions] of [
        ["database-passwords", password.versions],
        ["database-password", password.versions.slice(-1)],
      ] as const) {
        const told = {
          does: () => tell(step, versions),
          knows: () => (this.storedCommands[step] = password.labels[step]),
        };
        if (step === "database-passwords") all.unshift(told);
        else all.push(told);
      }
    }
    all.slice(0, steps).forEach(({ does, knows }, index) => {
      does();
      if (isLastStepSaved || index + 1 < steps) knows?.();
      for (const each of this.applications)
        assert.ok(this.accepted.includes(each), `the database rejects password version ${each}`);
    });
    if (steps > all.length) this.ended = this.begun.number;
  }
}

describe("rotating the database password", () => {
  const run = fc.record({
    version: fc.integer({ min: 1, max: 3 }),
    steps: fc.integer({ min: 0, max: 7 }),
    known: fc.boolean(),
  });

  test("interrupted runs never lock an application out, and only the last version remains at the end", async () => {
    await fc.assert(
      fc.property(fc.array(run, { maxLength: 6 }), fc.integer({ min: 1, max: 3 }), (runs, last) => {
        const world = new PasswordRotationSimulator();
        for (const { version, steps, known } of runs) world.up(version, steps, known);
        // Try each version, because a third one is refused while two are in use. See checks/secrets.ts.
        for (const version of [1, 2, 3, last]) world.up(version, Infinity, true);
        assert.deepEqual([world.accepted, world.applications], [[last], [last, last, last]]);
      }),
      { numRuns: scaledRunCount(25) },
    );
  });

  const cutAt = (versions: number[]) => {
    const both = {
      ...EMPTY_ROLLOUT,
      number: 2,
      versions: { databasePassword: versions, vrrpPassword: [1], sshKey: [1], hostKeys: [1] },
    };
    return parseDeployedState([...MACHINES, ...rolloutResources(both, 1)]);
  };

  test("a third version is refused while two are in use", () => {
    const refused = (wanted: number): string[] => {
      const now = withPassword(wanted);
      const standing = cutAt([1, 2]);
      return checkDiff(now, { mayDelete: [] }, SECRETS, standing, computeClusterChange(now, standing)).map(
        ({ path }) => path,
      );
    };
    assert.deepEqual([1, 2, 3].map(refused), [[], [], ["secretVersions.databasePassword"]]);
  });

  test("runs on an available database server, through an available load balancer", () => {
    const [now, standing] = [withPassword(2), parseDeployedState(MACHINES)];
    const told = (mayRepair: string[], stoppedServers: string[]): (string | undefined)[] => {
      const found = findPasswordRotationTarget(
        computeClusterChange(
          now,
          standing,
          { ...NO_OPERATOR_OVERRIDES, mayRepair },
          { ...NO_CLOUD_FACTS, stoppedServers },
        ),
      );
      return [found?.database.id, found?.jumpHost.id];
    };
    assert.deepEqual(told([], []), ["db-dc3", "lb-dc3"]);
    assert.deepEqual(told(["dev-db-dc3"], []), ["db-dc2", "lb-dc2"]);
    assert.deepEqual(told(["dev-lb-dc3"], ["db-dc3", "lb-dc2"]), ["db-dc2", "lb-dc1"]);
  });

  test("is refused while no database is reachable, because applications would get an invalid password", () => {
    const cables = MACHINES.filter(({ urn }) => !/Port::lb-.*-external$/.test(urn));
    const refused = (version: number, resources: StateResource[], stoppedServers: string[] = []): string[] =>
      checkPasswordRotation(
        computeClusterChange(withPassword(version), parseDeployedState(resources), NO_OPERATOR_OVERRIDES, {
          ...NO_CLOUD_FACTS,
          stoppedServers,
        }),
      ).map(({ path }) => path);
    const why = ["secretVersions.databasePassword"];
    assert.deepEqual(
      [1, 2].map((version) => refused(version, cables)),
      [[], why],
    );
    const databases = ["db-dc1", "db-dc2", "db-dc3"];
    assert.deepEqual(
      [databases, databases.slice(1)].map((off) => refused(2, MACHINES, off)),
      [why, []],
    );
  });

  test("does not restart applications that read the password from a file", () => {
    const [built, standing] = [withPassword(2), parseDeployedState(MACHINES)];
    const now = {
      ...built,
      appServers: built.appServers.map((node) => ({ ...node, readsPasswordFile: true as const })),
    };
    const lines = summarizeDiff(
      computeClusterChange(now, standing),
      standing,
      renderConfigTextByServer(DEPLOYED_PLAN, SAMPLES),
    );
    assert.match(lines[0]!, /the application reads it from its file$/);
    assert.doesNotMatch(lines.join(), /application restarts/);
  });

  test("the summary describes the database password rotation", () => {
    const [now, standing] = [withPassword(2), withServedSite(parseDeployedState(MACHINES), DEPLOYED_PLAN)];
    const lines = summarizeDiff(
      computeClusterChange(now, standing),
      standing,
      renderConfigTextByServer(DEPLOYED_PLAN, SAMPLES),
    );
    assert.deepEqual(lines, [
      ...["dc1", "dc2", "dc3"].flatMap((dc) => [
        `${dc}  app-${dc}-1: gets the new database password; the application restarts`,
        `     db-${dc}: gets new TLS certificates, which rotate with the database password; after the rotation, the database restarts once the other nodes are synced; clients of the writer must reconnect`,
      ]),
      "databases: accept password versions 1 and 2 until every application has version 2, then only that version",
      "customers: servers are briefly unavailable one at a time, while the others keep serving",
    ]);
    const first = parseDeployedState([]);
    assert.equal(computeClusterChange(now, first).password, undefined);
  });
});

describe("rotating the VRRP password", () => {
  const refused = (raw: RawStack, beside: RawStack = {}): string[] => {
    const before = createPlan(specOf(raw));
    const now = createPlan(specOf({ ...raw, ...beside, secretVersions: { vrrpPassword: 2 } }));
    const made = Object.entries(renderConfigTextByServer(before, SAMPLES)).map(([id, stdin]) => ({
      urn: `urn:pulumi:dev::ha-cluster::x$command:remote:Command::${id}-config`,
      type: "command:remote:Command",
      inputs: { stdin },
    }));
    const standing = parseDeployedState(before.source === "existing" ? made : stateOf(before));
    return checkDiff(now, { mayDelete: [] }, SECRETS, standing, computeClusterChange(now, standing)).map(
      ({ path }) => path,
    );
  };

  test("is refused if every VRRP instance uses the password", () => {
    assert.deepEqual(refused(dualStack({ vrrp: { advertInterval: 1 } })), []);
    assert.deepEqual(refused(ipv4Only({ vrrp: { advertInterval: 1 } })), []);
    assert.deepEqual(refused(stackOnExistingHosts()), []);
    assert.deepEqual(refused(ipv4StackOnExistingHosts()), ["secretVersions.vrrpPassword"]);
  });

  test("is refused if the only instance without a password changes in the same run", () => {
    const slow = { advertInterval: 1 };
    const other = { vrrp: { ...slow, routerIds: { ipv4: 51, ipv6: 52, internal: 60 } } };
    assert.ok(refused(ipv4Only({ vrrp: slow }), other).includes("secretVersions.vrrpPassword"));
    assert.deepEqual(
      refused(dualStack({ vrrp: slow }), other),
      [],
      "the IPv6 instance has no password and is unchanged",
    );
  });

  test("the summary describes the VRRP password rotation", () => {
    const now = createPlan(specOf(dualStack({ secretVersions: { vrrpPassword: 2 } })));
    const standing = parseDeployedState(MACHINES);
    const [first] = summarizeDiff(
      computeClusterChange(now, standing),
      standing,
      renderConfigTextByServer(DEPLOYED_PLAN, SAMPLES),
    );
    assert.equal(first, "dc1  lb-dc1: gets a new VRRP password; if active, it hands over the VIPs and drains first");
  });
});
