import assert from "node:assert/strict";
import { test } from "node:test";
import {
  formatImageReference,
  looksLikeImageReference,
  parseImageReference,
} from "../../../../../../core/tiers/app/container/imageReference.ts";

const DIGEST = `sha256:${"a".repeat(64)}`;

test("references get Docker's defaults, and paths are not references", () => {
  const expected = {
    nginx: "docker.io/library/nginx:latest",
    "acme/shop:1.2": "docker.io/acme/shop:1.2",
    "registry:5000/a/b/c": "registry:5000/a/b/c:latest",
    [`ghcr.io/acme/shop:1.2@${DIGEST}`]: `ghcr.io/acme/shop@${DIGEST}`,
    "./shop": undefined,
    "build/shop.tar": undefined,
    "ghcr.io/Acme/shop": undefined,
    "shop; reboot": undefined,
  };
  for (const [text, full] of Object.entries(expected)) {
    const reference = parseImageReference(text);
    assert.equal(reference && formatImageReference(reference), full, text);
  }
});

test("the usual names of server images are not mistaken for references", () => {
  for (const name of ["debian-13", "debian:12", "Debian 13 (2027/01)", "public/debian-13"])
    assert.equal(looksLikeImageReference(name), false, name);
  for (const name of ["ghcr.io/acme/shop", "acme/shop:1.2", `shop@${DIGEST}`])
    assert.equal(looksLikeImageReference(name), true, name);
});
