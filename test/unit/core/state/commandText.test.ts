import assert from "node:assert/strict";
import { test } from "node:test";
import { toShellWord } from "../../../../core/diff/author.ts";
import type { Role } from "../../../../core/plan/servers.ts";
import {
  formatInstallCommand,
  formatPushCommand,
  formatReleaseCommand,
  parseCommandText,
  withLabel,
  withLogin,
  withTrigger,
} from "../../../../core/state/commandText.ts";
import { fc } from "../../../support/randomCases.ts";

const ROLES = fc.constantFrom<Role>("load-balancer", "database", "witness", "store", "storage", "app-server");
const REASONS = fc.stringMatching(/^[\w(][\w ,;:.()$&/-]{0,30}$/);
const TRIGGERS = fc.option(REASONS, { nil: undefined });
const LOGINS = fc.stringMatching(/^[a-z_][\w-]{0,8}(\/\d(-[0-9a-f]{8})?){0,2}$/);
const PREFIX = "sudo -n timeout -k 300 900 ";

test("a label is read back, even if it looks like another comment", async () => {
  const labels = fc.oneof(REASONS, fc.constantFrom("m1 # as large", "after: a # b"));
  await fc.assert(fc.property(labels, (label) => parseCommandText(withLabel("sleep 5", label)).label === label));
});

test("the script version, trigger and login of an installation are read back", async () => {
  await fc.assert(
    fc.property(ROLES, fc.stringMatching(/^[0-9a-f]{12}$/), TRIGGERS, LOGINS, (role, version, trigger, login) => {
      const facts = parseCommandText(
        withLogin(withTrigger(PREFIX + formatInstallCommand(role, version), trigger), login),
      );
      assert.deepEqual([facts.scriptVersion, facts.trigger, facts.login], [version, trigger, login]);
    }),
  );
});

test("the author and trigger of a push are read back", async () => {
  const authors = fc.option(fc.string({ minLength: 1 }).map(toShellWord), { nil: undefined });
  await fc.assert(
    fc.property(ROLES, authors, TRIGGERS, (role, author, trigger) => {
      const facts = parseCommandText(withTrigger(PREFIX + formatPushCommand(role, "files", author), trigger));
      assert.deepEqual([facts.author, facts.trigger, facts.login], [author, trigger, undefined]);
    }),
  );
});

test("a release counts as uploaded only if the command unpacks it", async () => {
  await fc.assert(
    fc.property(fc.stringMatching(/^releases\/[\w.-]{1,20}$/), (path) => {
      const [checked, unpacked] = (["release-room.sh", "bring-release.sh"] as const).map(
        (script) => parseCommandText(`${PREFIX}${formatReleaseCommand(script, path)} tar 12`).release,
      );
      assert.deepEqual([checked, unpacked], [undefined, path]);
    }),
  );
});

test("replacing a trigger or a login keeps the other", async () => {
  await fc.assert(
    fc.property(TRIGGERS, TRIGGERS, LOGINS, LOGINS, (oldTrigger, trigger, oldLogin, login) => {
      const old = withLogin(withTrigger("sh", oldTrigger), oldLogin);
      assert.equal(withTrigger(withLogin(old, login), trigger), withLogin(withTrigger("sh", trigger), login));
    }),
  );
});
