import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { bundlesOf } from "../../../change/files";
import { readNodeFiles } from "../../../node/files";
import { plan, serversOf } from "../../../plan/plan";
import { ROLES } from "../../../plan/servers";
import { SCRIPTS } from "../../../base/file";
import { readShown, type Scripts, scriptsOf, shown } from "../../../render/scripts";
import { dualStack, specOf, WITH_WITNESS } from "../../support/specs";

const ALL = readNodeFiles();
const PLANNED = plan(specOf(dualStack({ ...WITH_WITNESS, stores: { redis: {} } })));

/** Functions and constants. Not functions of a single word, which messages have too. */
const DEFINED = /^ *(?:sub )?([a-z0-9]+_\w+)(?:\(\)| \{)|^([A-Z_]+)=/gm;
const USED = /\b([a-z0-9]+_\w+)\b|\$\{?([A-Z_]+)/g;

function found(pattern: RegExp, scripts: Scripts): Set<string> {
  const code = Object.entries(scripts).flatMap(([name, text]) =>
    name.endsWith(".sh") ? text.replaceAll(/(^| )# .*/gm, "") : [],
  );
  return new Set([...code.join("").matchAll(pattern)].map(([, first, second]) => first ?? second!));
}

for (const role of ROLES)
  describe(`the scripts of a ${role}`, () => {
    const own = scriptsOf(ALL, role);
    const files = bundlesOf(PLANNED, ALL.samples)[serversOf(PLANNED).find((each) => each.role === role)!.id]!;

    test("use no function and no constant of another role's, which would fail on a machine in mid-change", () => {
      // Units give their scripts the lines of a file as variables.
      const [anywhere, here] = [found(DEFINED, ALL.scripts), found(DEFINED, { ...own, "its bundle.sh": files })];
      assert.ok(anywhere.size > here.size + 50);
      assert.deepEqual(
        [...found(USED, own)].filter((name) => anywhere.has(name) && !here.has(name)),
        [],
      );
    });

    test("are all that they and the machine's files name", () => {
      const named = found(/(?:\$HERE|\/opt\/ha-cluster)\/([\w-]+\.(?:sh|pl|py))/g, { ...own, "its bundle.sh": files });
      // The program and its verbs call these.
      for (const name of ["push.sh", "upgrade.sh", "patch.sh", "farewell.sh"]) named.add(name);
      assert.ok(named.size > 20);
      assert.deepEqual(
        [...named].filter((name) => !(name in own)),
        [],
      );
    });

    test("are known from the state", () => {
      assert.deepEqual(scriptsOf(readShown(shown(ALL, SCRIPTS)), role), own);
    });
  });
