import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { ROOT } from "./released";

/** Paths and names are strings, so that an automatic rename does not change them here. */
const COMPONENTS = {
  "components/cluster": "Cluster",
  "components/appServer": "AppServer",
  "components/databaseServer": "DatabaseServer",
  "components/loadBalancer": "LoadBalancer",
  "components/protection": "Protection",
  "components/storeServer": "StoreServer",
  "components/witness": "Witness",
  "components/openstack/networks": "Networks",
  "components/openstack/securityGroups": "SecurityGroups",
  "components/openstack/server": "NovaServer",
};

for (const [path, name] of Object.entries(COMPONENTS))
  test(`${path} exports the component class ${name}`, () => {
    const exported = createRequire(__filename)(join(ROOT, path)) as Partial<Record<string, { prototype: unknown }>>;
    assert.ok(exported[name]?.prototype instanceof pulumi.ComponentResource);
  });
