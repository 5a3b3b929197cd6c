import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import { INITIAL_SECRET_VERSIONS, type SecretVersions } from "../../../../core/config/spec.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { type ServerSecretFiles, detectSecretVersions } from "../../../../commands/recover/secretVersions.ts";
import { renderAppServerSecretFiles } from "../../../../core/tiers/app/render/server.ts";
import { renderVrrpPassword } from "../../../../core/tiers/balancer/render/keepalived.ts";
import { DerivedSecrets } from "../../../../core/secrets/derive.ts";
import { SECRETS } from "../../../support/changes.ts";
import { fc } from "../../../support/randomCases.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import type { StateResource } from "../../../../core/state/resources.ts";
import { formatSshUserAndKeyVersions } from "../../../../core/state/login.ts";
import { recordDetectedSecretVersions } from "../../../../core/state/recordDetectedSecretVersions.ts";

const secrets = new DerivedSecrets(SECRETS.root);
const planWithVersions = (secretVersions: SecretVersions) => createPlan(specOf(dualStack({ secretVersions })));

/** Builds the state after a completed run with these secret versions. */
function stateWith(versions: SecretVersions): StateResource[] {
  const built = planWithVersions(versions);
  const noted = Object.fromEntries(Object.entries(versions).map(([kind, version]) => [kind, [version]]));
  const begun = { number: 7, left: {}, steps: [], made: [], versions: noted };
  return [
    ...stateOf(built).map((each) => {
      const create = String(each.inputs?.["create"]);
      if (!create.includes(" # as ")) return each;
      return { ...each, inputs: { ...each.inputs, create: `sudo -n sh # as ${formatSshUserAndKeyVersions(built)}` } };
    }),
    ...Object.entries({ Cluster: begun, Protection: 7 }).map(([name, rollout]) => ({
      urn: `urn:pulumi:dev::ha-cluster::x::${name}`,
      type: `ha-cluster:index:${name}`,
      outputs: { rollout },
    })),
  ];
}

/** Builds each server's secret files for these versions. */
function createServerSecretFiles(versions: SecretVersions, user = "debian"): Map<string, ServerSecretFiles> {
  const text = [
    secrets.clientKey(versions.sshKey).publicKey,
    renderAppServerSecretFiles({ password: secrets.databasePassword("app", versions.databasePassword) })[0]!.text,
    renderVrrpPassword(secrets.vrrpPassword(versions.vrrpPassword)),
  ].join("\n");
  return new Map(parseDeployedState(stateWith(versions)).servers.map(({ id }) => [id, { user, text }]));
}

describe("a state that predates a secret rotation", () => {
  const versions = fc.record({
    databasePassword: fc.integer({ min: 1, max: 4 }),
    vrrpPassword: fc.integer({ min: 1, max: 4 }),
    sshKey: fc.integer({ min: 1, max: 4 }),
    hostKeys: fc.constant(1),
  });

  test("the next run uses the SSH key that the servers accept, and keeps the applications' current password valid", async () => {
    await fc.assert(
      fc.property(versions, versions, versions, (before, truth, wanted) => {
        const now = planWithVersions(wanted);
        const state = stateWith(before);
        const learnt = detectSecretVersions(parseDeployedState(state), now, secrets, createServerSecretFiles(truth));
        assert.equal(learnt === undefined, JSON.stringify(before) === JSON.stringify(truth));
        const standing = parseDeployedState(
          learnt
            ? (recordDetectedSecretVersions({ resources: state.map((each) => ({ ...each })) }, learnt).resources ?? [])
            : state,
        );
        const { logins, password, versions: about } = computeClusterChange(now, standing);
        for (const { id } of standing.servers) {
          const login = logins[id];
          const by = login?.isDue === true ? login.previousLogin : formatSshUserAndKeyVersions(now);
          assert.equal(by, formatSshUserAndKeyVersions(planWithVersions(truth)), id);
        }
        assert.deepEqual(about.vrrpPassword, [...new Set([truth.vrrpPassword, wanted.vrrpPassword])]);
        const both = [...new Set([truth.databasePassword, wanted.databasePassword])];
        assert.deepEqual(password?.isDue === true ? password.versions : [wanted.databasePassword], both);
        // The servers' files may differ from the state, even if the state matches the stack file.
        assert.equal(standing.rollout.isComplete, learnt === undefined);
      }),
      { numRuns: 25 },
    );
  });

  test("records a different SSH user if the servers accept that one", () => {
    const learnt = detectSecretVersions(
      parseDeployedState(stateWith(INITIAL_SECRET_VERSIONS)),
      planWithVersions(INITIAL_SECRET_VERSIONS),
      secrets,
      createServerSecretFiles(INITIAL_SECRET_VERSIONS, "ops"),
    );
    assert.equal(learnt?.logins["db-dc2"], "ops");
  });

  test("detects no versions from unreachable servers, or from passwords set in the stack file", () => {
    const standing = parseDeployedState(stateWith(INITIAL_SECRET_VERSIONS));
    assert.equal(
      detectSecretVersions(standing, planWithVersions(INITIAL_SECRET_VERSIONS), secrets, new Map()),
      undefined,
    );
    const text = `${secrets.clientKey(1).publicKey}\n${renderVrrpPassword("theirs")}`;
    const own = new Map([["lb-dc1", { user: "debian", text }]]);
    assert.equal(detectSecretVersions(standing, planWithVersions(INITIAL_SECRET_VERSIONS), secrets, own), undefined);
  });
});
