import assert from "node:assert/strict";
import { test } from "node:test";
import { type CloudChoices, fillStackTemplate } from "../../../../commands/init/generateStackFile.ts";
import type { CloudOffer } from "../../../../clients/openstack/readCloudOffer.ts";

const OFFER: CloudOffer = {
  zones: ["a", "b", "c", "d"],
  networks: [
    { name: "other", nameservers: [] },
    { name: "public", is_default: true, nameservers: ["203.0.113.53"] },
  ],
  flavors: [
    { name: "diskless", vcpus: 1, ram: 2000, disk: 0 },
    { name: "large", vcpus: 2, ram: 8192, disk: 50 },
    { name: "small", vcpus: 1, ram: 2048, disk: 20 },
  ],
  images: [{ name: "Debian 13 - Docker" }, { name: "Debian 12" }, { name: "Debian 13" }, { name: null }],
  hasCinder: false,
  ipv6Pools: [{ name: "pool" }],
};

const fill = (offer: Partial<CloudOffer> = {}, choices: CloudChoices = {}) =>
  fillStackTemplate("acme", { ...OFFER, ...offer }, { cloud: "mine", sshFrom: ["192.0.2.7"], ...choices });

test("init chooses the default network, Debian 13 and the smallest flavors with a disk", () => {
  const { text, plan } = fill();
  assert.deepEqual(
    [plan.loadBalancers[0]!, plan.databases[0]!].map((node) => [node.availabilityZone, node.image, node.flavor]),
    [
      ["c", "Debian 13", "small"],
      ["c", "Debian 13", "large"],
    ],
  );
  assert.deepEqual([plan.external.network, plan.nameservers], ["public", ["203.0.113.53"]]);
  assert.match(text, /openstack:cloud: mine\n[^]*openstack:maxRetries: 5\n[^]*\n {4}# ipv6: { subnetPool: "pool" }\n/);
  assert.doesNotMatch(fill({}, { cloud: undefined }).text, /openstack:cloud|clouds\.yaml/);
});

test("init falls back to Debian 12, but to no other release", () => {
  const others = [{ name: "Debian 11" }, { name: "Debian 14" }];
  assert.equal(fill({ images: [...others, { name: "bookworm" }] }).plan.databases[0]!.image, "bookworm");
  assert.throws(() => fill({ images: others }), /--image NAME/);
});

test("init gives a diskless flavor a boot volume, but prefers an equal flavor with a disk", () => {
  const flavors = [...OFFER.flavors, { name: "large-diskless", vcpus: 2, ram: 8192, disk: 0 }];
  const { plan } = fill({ flavors, hasCinder: true });
  assert.deepEqual(
    [plan.loadBalancers[0]!, plan.databases[0]!].map((node) => [node.flavor, node.bootVolume?.size]),
    [
      ["diskless", 20],
      ["large", undefined],
    ],
  );
});

test("a single zone needs the user's acceptance", () => {
  assert.throws(() => fill({ zones: ["nova"] }), /--accept-shared-zone/);
  const { plan } = fill({ zones: ["nova"] }, { acceptSharedZone: true });
  assert.deepEqual(
    plan.databases.map((node) => node.availabilityZone),
    ["nova", "nova", "nova"],
  );
});

test("init explains what it cannot choose, and refuses invalid options", () => {
  assert.throws(() => fill({}, { network: "typo" }), /--network NAME.*"other", "public"/);
  assert.throws(() => fill({}, { network: "other" }), /--nameservers/);
  assert.throws(
    () => fill({ images: [...OFFER.images, { name: "debian-13-arm" }] }),
    /: "Debian 13", "debian-13-arm"$/,
  );
  assert.throws(() => fill({ flavors: OFFER.flavors.slice(0, 1) }), /No flavor has/);
  assert.throws(() => fill({}, { privateRange: "192.0.2.0/25" }), /--private-range/);
  assert.throws(() => fill({}, { sshFrom: ["office"] }), /ssh\.allowedFrom/);
});
