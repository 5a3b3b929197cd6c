import assert from "node:assert/strict";
import { test } from "node:test";
import { INITIAL_SECRET_VERSIONS } from "../../../../core/config/spec.ts";
import { formatSecretVersion } from "../../../../core/plan/versions.ts";
import { formatSshUserAndKeyVersions, parseSshUserAndKeyVersions } from "../../../../core/state/login.ts";
import { fc } from "../../../support/randomCases.ts";

const VERSIONS = fc
  .tuple(fc.constantFrom(1, 2, 11), fc.option(fc.stringMatching(/^[0-9a-f]{8}$/), { nil: undefined, freq: 2 }))
  .map(([number, fingerprint]) => formatSecretVersion(number, fingerprint));

test("the SSH user and both key versions are read back", async () => {
  await fc.assert(
    fc.property(fc.stringMatching(/^[a-z_][\w-]{0,8}$/), VERSIONS, VERSIONS, (user, sshKey, hostKeys) => {
      const secretVersions = { ...INITIAL_SECRET_VERSIONS, sshKey, hostKeys };
      const stored = formatSshUserAndKeyVersions({ sshUser: user, secretVersions });
      assert.deepEqual(parseSshUserAndKeyVersions(stored), { user, sshKey, hostKeys });
    }),
  );
});
