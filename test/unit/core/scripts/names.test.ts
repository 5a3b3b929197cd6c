import assert from "node:assert/strict";
import { test } from "node:test";
import { readNodeFiles } from "../../../../core/scripts/readNodeFiles";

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

/** What a file's name stands for, beside its own words. */
const ALSO: Record<string, string[]> = { galera: ["mariadb"], postgresql: ["pg", "patroni", "etcd"] };
const CALLS = /(?:^ *|[;&|(!{] *|\b(?:if|then|else|elif|do|while|until|settle_step|wait_for \S+) )(\w+)(?=[ ;)]|$)/gm;

test("a function that another file calls has a word of its own file's name", () => {
  const found = (name: string, pattern: RegExp): string[] =>
    [...scripts[name]!.replaceAll(/(^| )# .*/gm, "").matchAll(pattern)].map(([, word]) => word!);
  const names = Object.keys(scripts).filter((name) => name.endsWith(".sh"));
  const defined = names.flatMap((file) => found(file, FUNCTION).map((called) => ({ file, called })));
  const calls = new Map(names.map((name) => [name, new Set(found(name, CALLS))]));
  const together = names.map((name) => [...sourced(name)]);
  const shared = defined.filter(
    ({ file, called }) =>
      file !== "common.sh" &&
      // One that several files have is a hook, and named by who calls it.
      defined.filter((each) => each.called === called).length === 1 &&
      together.some((all) => all.indexOf(file) > 0 && all.some((by) => by !== file && calls.get(by)!.has(called))),
  );
  assert.ok(shared.length > 200, `${shared.length}`);
  const wordsOf = (file: string): string[] =>
    file
      .slice(0, -3)
      .split("-")
      .flatMap((word) => [word.replace(/s$/, ""), ...(ALSO[word] ?? [])]);
  assert.deepEqual(
    shared.filter(
      ({ file, called }) => !called.split("_").some((part) => wordsOf(file).some((word) => part.startsWith(word))),
    ),
    [],
  );
});
