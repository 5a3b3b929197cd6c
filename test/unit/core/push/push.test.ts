import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join, basename } from "node:path";
import { test, describe } from "node:test";
import { readNodeFiles } from "../../../../core/push/readNodeFiles.ts";
import { ROOT } from "../../../../dev/harness/lab/paths.ts";

const { scripts } = readNodeFiles();

/** Lists a script and everything it sources, recursively. Expands globs such as `engine-*.sh`. */
function listSourcedScripts(name: string, found = new Set<string>()): Set<string> {
  if (found.has(name)) return found;
  found.add(name);
  for (const [, pattern] of scripts[name]!.matchAll(/^ *(?:\. |for \w+ in )"\$HERE"?\/([^" ;]+)"?;?/gm)) {
    const matching = new RegExp(`^${pattern!.replace("*", ".*")}$`);
    for (const each of Object.keys(scripts)) if (matching.test(each)) listSourcedScripts(each, found);
  }
  return found;
}

test("scripts that are sourced together do not define the same function", () => {
  const twice = Object.keys(scripts).flatMap((name) => {
    const places = new Map<string, string[]>();
    for (const each of listSourcedScripts(name))
      for (const [, called] of scripts[each]!.matchAll(/^([a-z_][a-z0-9_]*)\(\)/gm))
        places.set(called!, [...(places.get(called!) ?? []), each]);
    return [...places].flatMap(([called, all]) => (all.length > 1 ? [`${name}: ${called} in ${all.join(", ")}`] : []));
  });
  assert.deepEqual(twice, []);
  assert.ok(listSourcedScripts("push.sh").size > 20);
});

const FUNCTION = /^(\w+)\(\) \{( .*\}$|$[^]*?^\}$)/gm;
const ASSIGNMENT =
  /(?:^ *|(?:[;&|!{]|[^\\]\)|\b(?:if|then|else|do)) )(?:([a-z]\w*)=|for ([a-z]\w*) in )|\bread -r ([\w ]+)/gm;

/** Finds lowercase variables that a function assigns without declaring them local. */
function findLeakedVariables(script: string): string[] {
  return [...script.replaceAll(/(^| )# .*/gm, "").matchAll(FUNCTION)].flatMap(([, called, body]) => {
    const own = /^ +local (.*)/m.exec(body!)?.[1]!.split(/\W+/) ?? [];
    const set = [...body!.matchAll(ASSIGNMENT)].flatMap(([, ...names]) => names.join(" ").match(/\b[a-z]\w*/g) ?? []);
    return set.filter((name) => !own.includes(name)).map((name) => `${called!}: ${name}`);
  });
}

test("every variable that a function assigns is local or has an uppercase name", () => {
  const bad = "f() {\n    local a\n    a=1; b=2; C=3\n    for d in 1; do read -r _ e; done\n}\ng() { a=1; }\n";
  assert.deepEqual(findLeakedVariables(bad), ["f: b", "f: d", "f: e", "g: a"]);
  assert.deepEqual(
    Object.entries(scripts).flatMap(([name, text]) => (name.endsWith(".sh") ? findLeakedVariables(text) : [])),
    [],
  );
});

const SCRIPTS_FOLDER = join(ROOT, "core");

/** Scripts that run only on servers created by the stack, which have Debian 12 or later. */
const CLOUD_ONLY_SCRIPTS = [
  "drain.sh",
  "farewell.sh",
  "patch.sh",
  "updates.sh",
  "galera.sh",
  "galera-sync.sh",
  "galera-boot.sh",
  "galera-guard.sh",
  "galera-history.sh",
];

const portableScripts = globSync("{hosts,push,tiers/balancer}/**/*.sh", { cwd: SCRIPTS_FOLDER })
  .filter((path) => !CLOUD_ONLY_SCRIPTS.includes(basename(path)))
  .map((path) => ({ path, text: readFileSync(join(SCRIPTS_FOLDER, path), "utf8").replace(/^\s*#.*$/gm, "") }));

/** Features that are missing on hosts as old as Ubuntu 16.04 and 18.04. */
const UNPORTABLE_FEATURES: { what: string; pattern: RegExp; text?: (script: string) => string }[] = [
  { what: "ss -H (iproute2 4.3)", pattern: /\bss +-[A-Za-z]*H/ },
  { what: "systemctl show --value (systemd 229)", pattern: /systemctl show[^\n]*--value/ },
  { what: "classes like [[:space:]] in awk (mawk 1.3.3)", pattern: /\[\[:/, text: awkPrograms },
  { what: "intervals like {2} in awk (mawk 1.3.3)", pattern: /\{\d+(,\d*)?\}/, text: awkPrograms },
  { what: "gawk-only functions", pattern: /\b(gensub|strftime|systime|nextfile)\b/, text: awkPrograms },
];

function awkPrograms(script: string): string {
  return [...script.matchAll(/\bawk\b[^'\n]*'([^']*)'/g)].map(([, program]) => program).join("\n");
}

describe("portability of the scripts that run on existing hosts", () => {
  for (const { what, pattern, text = (script: string): string => script } of UNPORTABLE_FEATURES) {
    test(`no script uses ${what}`, () => {
      const users = portableScripts.filter((script) => pattern.test(text(script.text))).map(({ path }) => path);
      assert.deepEqual(users, []);
    });
  }

  test("the portability checks cover every awk program", () => {
    const shown = portableScripts.flatMap(({ text }) => text.match(/\bawk\b/g) ?? []).length;
    const read = portableScripts.flatMap(({ text }) => [...text.matchAll(/\bawk\b[^'\n]*'[^']*'/g)]).length;
    assert.ok(read > 20);
    assert.equal(read, shown);
  });

  test("every VRRP instance in a host's original keepalived.conf is lowered to priority 1", () => {
    const found = `vrrp_script check {
\tpriority_file x
}
vrrp_instance VI_1 {
\tpriority 150
}
  vrrp_instance VI_2
{
    interface eth0
    priority 100 # high
}
`;
    const lowered = spawnSync(
      "sh",
      ["-ec", `. ${join(SCRIPTS_FOLDER, "tiers/balancer/server/theirs.sh")}; lower_vrrp_priorities`],
      {
        encoding: "utf8",
        input: found,
      },
    );
    assert.equal(
      lowered.stdout,
      `vrrp_script check {
\tpriority_file x
}
vrrp_instance VI_1 {
    priority 1
}
  vrrp_instance VI_2
{
    priority 1
    interface eth0
}
`,
    );
  });
});
