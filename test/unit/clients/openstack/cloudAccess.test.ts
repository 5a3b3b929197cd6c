import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { buildTokenRequest } from "../../../../clients/openstack/buildTokenRequest.ts";
import { resolveCloudAccess } from "../../../../clients/openstack/cloudAccess.ts";
import { temporaryFolder } from "../../../support/folder.ts";

const folder = temporaryFolder();
after(folder.remove);
const file = join(folder.path, "clouds.yaml");

function resolveEntry(fields: string) {
  writeFileSync(file, `base: &base { auth_url: "http://127.0.0.1" }\nclouds: { acme: { <<: *base, ${fields} } }`);
  return resolveCloudAccess({ cloud: "acme" }, { HOME: folder.path, OS_CLIENT_CONFIG_FILE: file });
}

test("reads numbers as text, null as unset, and old setting names", () => {
  const access = resolveEntry(
    "region_name: null, endpoint_type: internalURL, auth: { password: 0123, tenant_name: 12345678901234567890 }",
  );
  assert.deepEqual(
    [access.auth.password, access.auth.project_name, access.region, access.interface],
    ["0123", "12345678901234567890", undefined, "internal"],
  );
});

test("a YAML error names the line without quoting it", () => {
  assert.throws(() => resolveEntry("password: @secret"), /clouds.yaml is not valid YAML \(\w+\)\. Correct line 2$/);
});

test("an unusable login names the setting to change", () => {
  for (const [fields, message] of [
    ["auth: { username: ann }", /Set OS_PASSWORD/],
    ["auth: { auth_url: cloud.test }", /Correct OS_AUTH_URL/],
    ["auth_type: v3oidcpassword", /v3oidcpassword is not supported/],
    ["profile: vendor", /Replace the profile with auth.auth_url/],
    ["cacert: missing.pem", /missing.pem.*cacert in clouds.yaml/],
  ] as const)
    assert.throws(() => buildTokenRequest(resolveEntry(fields).auth), message);
});

test("a provider's own login overrides the variables", () => {
  const provider = { authUrl: "https://a.example", userName: "ann", tenantName: "shop", insecure: true };
  const { auth, tls } = resolveCloudAccess(provider, {
    OS_USERNAME: "bob",
    OS_PROJECT_NAME: "other",
    OS_PASSWORD: "p",
  });
  assert.deepEqual(
    [auth.auth_url, auth.username, auth.project_name, auth.password, tls],
    ["https://a.example", "ann", "shop", "p", { rejectUnauthorized: false }],
  );
});
