import assert from "node:assert/strict";
import { test } from "node:test";
import { buildSecrets, buildSpec } from "../../../../core/config/build.ts";
import { findFieldDescription } from "../../../../core/config/schema/introspect.ts";
import { listSchemaKeys } from "../../../../dev/package/stackKeys.ts";
import { type StackFile, stackFileSchema } from "../../../../core/config/schema/stackFile.ts";
import { BACKUP, dualStack, type RawStack, stackOnExistingHosts } from "../../../support/specs.ts";

const MARKER = "marker-of-the-test";

/** Returns a copy with {@link MARKER} at the path. `<name>` stands for the first entry of a map. */
function withMarker(section: RawStack = {}, [key, ...rest]: string[]): RawStack {
  const name = key === "<name>" ? (Object.keys(section)[0] ?? "first") : key!;
  return { ...section, [name]: rest.length === 0 ? MARKER : withMarker(section[name] as RawStack, rest) };
}

test("every secret key reaches the secrets, and none reaches the spec", () => {
  const s3 = { endpoint: "https://s3.example.com", bucket: "acme", accessKeyId: "id", secretAccessKey: "key" };
  const sections = {
    backup: { ...BACKUP, s3 },
    database: { users: { reports: { password: "password" } } },
    monitoring: { alerts: { pushover: { token: "token", userKey: "key" } } },
  };
  const secretKeys = listSchemaKeys(stackFileSchema)
    .map(({ key }) => key.split("."))
    .filter((path) => findFieldDescription(stackFileSchema, path)?.secret);
  assert.ok(secretKeys.length > 20);
  for (const raw of [dualStack(sections), stackOnExistingHosts("debian-12", sections)])
    for (const path of secretKeys) {
      const file = withMarker(stackFileSchema.parse(raw), path) as StackFile;
      assert.ok(!JSON.stringify(buildSpec(file, "dev")).includes(MARKER), `${path.join(".")} is in the spec`);
      assert.ok(JSON.stringify(buildSecrets(file)).includes(MARKER), `${path.join(".")} is not among the secrets`);
    }
});

test("a key that the builder does not know reaches the spec", () => {
  const sections = ["external", "external.ipv4", "external.ipv6", "internal", "clients", "haproxy", "loadBalancers"];
  const maps = ["datacenters", "vips", "services", "appServers", "stores"].map((key) => `${key}.<name>`);
  const file = stackFileSchema.parse(dualStack({ backup: BACKUP, storage: { size: 1 }, stores: { redis: {} } }));
  for (const key of [...sections, ...maps, "database", "backup", "storage", "vrrp", "ssh", "monitoring", ""]) {
    const extended = withMarker(file, [...key.split(".").filter(Boolean), "newKey"]) as StackFile;
    assert.ok(JSON.stringify(buildSpec(extended, "dev")).includes(`"newKey":"${MARKER}"`), key);
  }
});
