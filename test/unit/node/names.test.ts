import assert from "node:assert/strict";
import { test } from "node:test";
import { readNodeFiles } from "../../../node/files";

const { scripts } = readNodeFiles();

/** What a script sources, and what that sources; `engine-*.sh` are found by their names. */
function sourced(name: string, found = new Set<string>()): Set<string> {
  if (found.has(name)) return found;
  found.add(name);
  for (const [, pattern] of scripts[name]!.matchAll(/^ *(?:\. |for \w+ in )"\$HERE"?\/([^" ;]+)"?;?/gm)) {
    const matching = new RegExp(`^${pattern!.replace("*", ".*")}$`);
    for (const each of Object.keys(scripts)) if (matching.test(each)) sourced(each, found);
  }
  return found;
}

test("no function takes the place of another one that is sourced beside it", () => {
  const twice = Object.keys(scripts).flatMap((name) => {
    const places = new Map<string, string[]>();
    for (const each of sourced(name))
      for (const [, called] of scripts[each]!.matchAll(/^([a-z_][a-z0-9_]*)\(\)/gm))
        places.set(called!, [...(places.get(called!) ?? []), each]);
    return [...places].flatMap(([called, all]) => (all.length > 1 ? [`${name}: ${called} in ${all.join(", ")}`] : []));
  });
  assert.deepEqual(twice, []);
  assert.ok(sourced("push.sh").size > 20);
});

const FUNCTION = /^(\w+)\(\) \{( .*\}$|$[^]*?^\}$)/gm;
const SETS =
  /(?:^ *|(?:[;&|!{]|[^\\]\)|\b(?:if|then|else|do)) )(?:([a-z]\w*)=|for ([a-z]\w*) in )|\bread -r ([\w ]+)/gm;

/** Variables in small letters that functions set for their callers too. */
function leaks(script: string): string[] {
  return [...script.replaceAll(/(^| )# .*/gm, "").matchAll(FUNCTION)].flatMap(([, called, body]) => {
    const own = /^ +local (.*)/m.exec(body!)?.[1]!.split(/\W+/) ?? [];
    const set = [...body!.matchAll(SETS)].flatMap(([, ...names]) => names.join(" ").match(/\b[a-z]\w*/g) ?? []);
    return set.filter((name) => !own.includes(name)).map((name) => `${called!}: ${name}`);
  });
}

test("what a function sets is local, or has a name in capitals", () => {
  const bad = "f() {\n    local a\n    a=1; b=2; C=3\n    for d in 1; do read -r _ e; done\n}\ng() { a=1; }\n";
  assert.deepEqual(leaks(bad), ["f: b", "f: d", "f: e", "g: a"]);
  assert.deepEqual(
    Object.entries(scripts).flatMap(([name, text]) => (name.endsWith(".sh") ? leaks(text) : [])),
    [],
  );
});
