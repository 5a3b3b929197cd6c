import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  compactBundle,
  extractSharedFileContents,
  bundleFiles,
  expandBundle,
  parseBundle,
  diffBundles,
  applyBundleDiff,
} from "../../../../../core/push/render/bundle.ts";
import { fc } from "../../../../support/randomCases.ts";

describe("bundle", () => {
  test("files are sorted by path, each has a header, and the end is marked", () => {
    const text = bundleFiles([
      { path: "/etc/b", mode: "0600", text: "secret" },
      { path: "/etc/a", mode: "0644", text: "one\ntwo\n" },
    ]);
    assert.equal(text, "==> /etc/a 0644 root:root\none\ntwo\n==> /etc/b 0600 root:root\nsecret\n==> end\n");
  });

  test("a file with carriage returns is refused", () => {
    const text = "#!/bin/sh\r\nexit 0\r\n";
    assert.throws(
      () => bundleFiles([{ path: "/opt/ha-cluster/check.sh", mode: "0755", text }]),
      /check\.sh contains carriage returns/,
    );
  });

  test("a file that contains a bundle header is refused", () => {
    assert.throws(
      () => bundleFiles([{ path: "/etc/a", mode: "0644", text: "x\n==> /etc/shadow 0644 root:root\n" }]),
      /\/etc\/a/,
    );
  });

  const FILES = fc
    .dictionary(
      fc.constantFrom<string>("/etc/a", "/etc/b", "/etc/b/c"),
      fc.constantFrom("\n", "a\n", "a\n\n", "a ==> b\n==>\n"),
    )
    .map((texts) =>
      Object.keys(texts)
        .sort()
        .map((path) => ({ path, mode: "0640" as const, text: texts[path]! })),
    );

  test("a bundle is parsed into the files that it was built from", async () => {
    await fc.assert(
      fc.property(FILES, (files) => {
        assert.deepEqual(
          parseBundle(bundleFiles(files)),
          files.map((file) => ({ ...file, owner: "root:root" })),
        );
      }),
    );
  });

  test("the difference between two bundles turns one into the other", async () => {
    const bundles = FILES.map(bundleFiles);
    await fc.assert(fc.property(bundles, bundles, (old, now) => applyBundleDiff(old, diffBundles(old, now)) === now));
  });

  test("a compacted bundle omits the shared texts, and expands to the original", async () => {
    const texts = fc.array(fc.constantFrom("", "a", "b", "a\nb", "==", "b\na\n"), { minLength: 1, maxLength: 6 });
    await fc.assert(
      fc.property(texts, fc.subarray(["a\n", "b\n", "a\nb\n"]), (all, common) => {
        const scripts = common.map((text, index) => ({ path: `/opt/${index}.conf`, mode: "0755" as const, text }));
        const known = extractSharedFileContents(
          bundleFiles([...scripts, { path: "/opt/push.sh", mode: "0755", text: "a" }]),
        );
        assert.deepEqual(Object.values(known), common);
        const whole = bundleFiles(all.map((text, index) => ({ path: `/etc/${index}`, mode: "0644", text })));
        const short = compactBundle(whole, known);
        assert.equal(expandBundle(short, known), whole);
        const named = all.filter((text) => common.includes(text.endsWith("\n") ? text : `${text}\n`));
        assert.equal(short.match(/^==> \S+ \S+ \S+ \d\.conf$/gm)?.length ?? 0, named.length);
        assert.equal(expandBundle(short, {}), short);
      }),
    );
  });
});
