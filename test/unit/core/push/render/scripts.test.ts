import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { renderConfigTextByServer } from "../../../../../core/diff/files.ts";
import { minimalStoreConfig } from "../../../../support/vendors.ts";
import { DATABASE_ENGINES } from "../../../../../core/tiers/database/engines.ts";
import { RUNTIMES } from "../../../../../core/tiers/app/runtimes.ts";
import { STORES } from "../../../../../core/tiers/store/stores.ts";
import { readNodeFiles } from "../../../../../core/push/readNodeFiles.ts";
import { createPlan, listServers } from "../../../../../core/plan/plan.ts";
import { type Role, ROLES } from "../../../../../core/plan/servers.ts";
import { SERVER_SCRIPTS_DIR } from "../../../../../core/base/file.ts";
import {
  parseScriptManifest,
  type Scripts,
  selectScriptsForRole,
  createScriptManifest,
  listSoftwareWithScripts,
} from "../../../../../core/push/render/scripts.ts";
import { COMPACT_KEYS, dualStack, specOf, WITH_WITNESS } from "../../../../support/specs.ts";

const NODE_FILES = readNodeFiles();
const ROLE_TIER_PAIRS = ROLES.flatMap((role): [Role, string?][] =>
  role === "load-balancer" || role === "storage" || role === "host"
    ? [[role]]
    : listSoftwareWithScripts(NODE_FILES, role).map((tier) => [role, tier]),
);

/** Renders the files bundle of a server with this role and tier. */
function bundleOf(role: Role, tier = ""): string {
  const database = { database: { engine: tier } };
  const keys = {
    "load-balancer": { stores: { redis: {} } },
    host: { ...COMPACT_KEYS },
    database,
    witness: { ...WITH_WITNESS, ...database },
    store: { stores: { [tier]: role === "store" && minimalStoreConfig(tier) } },
    storage: { storage: { size: 1, datacenters: ["dc2", "dc3"] } },
    "app-server": { appServers: { app: { runtime: tier } } },
  }[role];
  const planned = createPlan(specOf(dualStack(keys)));
  return renderConfigTextByServer(planned, NODE_FILES.samples)[
    listServers(planned).find((each) => each.role === role)!.id
  ]!;
}

test("every tier has scripts of its own", () => {
  const tiers = new Set(ROLE_TIER_PAIRS.flatMap(([, tier]) => tier ?? []));
  assert.deepEqual(tiers, new Set(Object.keys({ ...DATABASE_ENGINES, ...RUNTIMES, ...STORES })));
});

/** Matches function and constant definitions. Skips one-word function names, which also occur in messages. */
const DEFINED = /^ *(?:sub )?([a-z0-9]+_\w+)(?:\(\)| \{)|^([A-Z_]+)=/gm;
const USED = /\b([a-z0-9]+_\w+)\b|\$\{?([A-Z_]+)/g;

function findNames(pattern: RegExp, scripts: Scripts): Set<string> {
  const code = Object.entries(scripts).flatMap(([name, text]) =>
    name.endsWith(".sh") ? text.replaceAll(/(^| )# .*/gm, "") : [],
  );
  return new Set([...code.join("").matchAll(pattern)].map(([, first, second]) => first ?? second!));
}

for (const [role, tier] of ROLE_TIER_PAIRS)
  describe(`the scripts of a ${role} of ${tier ?? "the core"}`, () => {
    const own = selectScriptsForRole(NODE_FILES, role, tier);
    const files = bundleOf(role, tier);

    test("use no function or constant that is only installed for another role or tier", () => {
      // systemd units pass variables to their scripts from environment files in the bundle.
      const [anywhere, here] = [
        findNames(DEFINED, NODE_FILES.scripts),
        findNames(DEFINED, { ...own, "its bundle.sh": files }),
      ];
      // Optional hooks are only called if they are defined.
      for (const name of findNames(/command -v (\w+)/g, own)) here.add(name);
      assert.ok(anywhere.size > here.size + 50);
      assert.deepEqual(
        [...findNames(USED, own)].filter((name) => anywhere.has(name) && !here.has(name)),
        [],
      );
    });

    test("include every script that they or the server's files refer to", () => {
      const named = findNames(/(?:\$HERE|\/opt\/ha-cluster)\/([\w-]+\.(?:sh|pl|py))/g, {
        ...own,
        "its bundle.sh": files,
      });
      // The Pulumi program and the CLI commands call these scripts directly.
      for (const name of ["push.sh", "upgrade.sh", "patch.sh", "farewell.sh"]) named.add(name);
      assert.ok(named.size > 20);
      assert.deepEqual(
        [...named].filter((name) => !(name in own)),
        [],
      );
    });

    test("can be reconstructed from the manifest in the Pulumi state", () => {
      assert.deepEqual(
        selectScriptsForRole(parseScriptManifest(createScriptManifest(NODE_FILES, SERVER_SCRIPTS_DIR)), role, tier),
        own,
      );
    });
  });
