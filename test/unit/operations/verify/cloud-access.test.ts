import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { resolveCloudAccess } from "../../../../clients/openstack/session";
import { temporaryFolder } from "../../../support/folder";

test("the region comes from the stack file, then the environment, then clouds.yaml, as in the provider", () => {
  const folder = temporaryFolder();
  try {
    const file = join(folder.path, "clouds.yaml");
    writeFileSync(file, "clouds: { acme: { region_name: yaml, auth: { auth_url: 'http://127.0.0.1/' } } }\n");
    const from = { OS_CLIENT_CONFIG_FILE: file };
    const region = (provider: object, environment = {}): string | undefined =>
      resolveCloudAccess({ cloud: "acme", ...provider }, { ...from, ...environment }).region;
    assert.equal(region({}), "yaml");
    assert.equal(region({}, { OS_REGION_NAME: "environment" }), "environment");
    assert.equal(region({ region: "stack" }, { OS_REGION_NAME: "environment" }), "stack");
    assert.equal(
      resolveCloudAccess({}, { OS_AUTH_URL: "http://127.0.0.1/", OS_REGION_NAME: "environment" }).region,
      "environment",
    );
  } finally {
    folder.remove();
  }
});
