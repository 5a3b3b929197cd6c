import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { EncryptedSecret } from "../../../../core/base/encrypted.ts";
import { validate } from "../../../../core/config/validate.ts";
import { goodStack } from "./fixtures/bad-stacks.ts";
import { stackOnExistingHosts } from "../../../support/specs.ts";
import { problemPathsOf, minimalStack, specOf } from "./fixtures/stacks.ts";
import { formatProblems } from "../../../../core/config/problems.ts";
import { fc } from "../../../support/randomCases.ts";

test("omitted optional keys get their defaults", () => {
  const small = { dc1: "m1.small", dc2: "m1.small", dc3: "m1.small" };
  assert.deepEqual(specOf(minimalStack()), {
    customer: "dev",
    clusterName: "dev",
    machines: { source: "openstack" },
    acceptSharedZone: false,
    image: "debian-12",
    datacenters: ["dc1", "dc2", "dc3"].map((name) => ({ name, availabilityZone: name, slot: Number(name.at(-1)) })),
    external: {
      network: "external",
      ipv4: { cidr: "203.0.113.0/24", gateway: "203.0.113.1" },
      reserveVips: true,
      vipRanges: ["203.0.113.96/28"],
    },
    internal: { cidr: "198.51.100.0/24", builtAs: "198.51.100.0/24", vip: "198.51.100.1" },
    vips: [{ name: "www", primary: true, advertised: true, ipv4: "203.0.113.100" }],
    services: [
      {
        name: "web",
        kind: "http",
        vips: ["www"],
        servers: "app",
        http: 80,
        hosts: [],
        paths: [],
        timeouts: {},
        healthCheck: {},
        underscoresInHeaders: false,
        trustedProxies: [],
      },
    ],
    clients: { connections: 1000, unlimited: [], abortOnClose: true },
    haproxy: { acceptProxyFrom: [], normalizePaths: true },
    certificates: [],
    loadBalancers: { flavor: small, image: "debian-12", packages: {} },
    appServers: [
      {
        name: "app",
        serversNamed: "app",
        workers: [],
        environment: [],
        secrets: [],
        runtime: "python",
        capacity: { processes: 2, threads: 12, isAutoSized: true },
        port: 8080,
        readsPasswordFile: false,
        count: { dc1: 1, dc2: 1, dc3: 1 },
        slots: [1],
        flavor: small,
        image: "debian-12",
        addresses: [],
        hosts: [],
        uses: [],
      },
    ],
    database: { engine: "galera", port: 3306, settings: {}, flavor: small, image: "debian-12" },
    stores: [],
    vrrp: {
      advertInterval: 0.3,
      routerIds: { ipv4: 51, ipv6: 52, internal: 53 },
      version: 3,
      authentication: false,
      transport: "unicast",
    },
    ssh: { user: "debian", allowedFrom: ["0.0.0.0/0", "::/0"], authorizedKeys: [] },
    monitoring: { from: [] },
    interfaces: { external: "eth0", internal: "eth1", server: "eth0" },
    mayReplace: [],
    secretVersions: { databasePassword: 1, vrrpPassword: 1, sshKey: 1, hostKeys: 1 },
    mayDelete: [],
    mayDestroy: false,
    nameservers: [],
  });
});

test("the advertisement interval defaults to one second with VRRPv2", () => {
  for (const vrrp of [{ version: 2 }, { password: new EncryptedSecret() }]) {
    assert.deepEqual(specOf({ ...minimalStack(), vrrp }).vrrp, {
      advertInterval: 1,
      routerIds: { ipv4: 51, ipv6: 52, internal: 53 },
      version: 2,
      authentication: true,
      transport: "unicast",
    });
  }
  assert.equal(specOf(stackOnExistingHosts()).vrrp.advertInterval, 1);
});

test("validate does not modify its input", () => {
  const raw = minimalStack();
  validate(raw, "dev");
  assert.deepEqual(raw, minimalStack());
});

describe("canonical form", () => {
  test("addresses and networks are normalised", () => {
    const spec = specOf({
      ...minimalStack(),
      external: {
        ipv4: { cidr: "203.0.113.0/24", gateway: "203.0.113.1" },
        ipv6: { prefix: "2001:0DB8:0045::/48", gateway: "2001:DB8:45:0:0:0:0:1" },
        vipRanges: ["2001:DB8:45:67BB::/64", "203.0.113.100", "203.0.113.96/28", "203.0.113.100/32"],
      },
      vips: { www: { ipv4: "203.0.113.100", ipv6: "2001:DB8:45:67BB:0:0:0:01" } },
    });
    assert.deepEqual(spec.external.ipv6, { prefix: "2001:db8:45::/48", gateway: "2001:db8:45::1" });
    assert.deepEqual(spec.external.vipRanges, ["203.0.113.96/28", "203.0.113.100/32", "2001:db8:45:67bb::/64"]);
    assert.equal(spec.vips[0]!.ipv6, "2001:db8:45:67bb::1");
  });

  test("unordered lists are sorted, with the primary VIP first", () => {
    const spec = specOf({
      ...minimalStack(),
      datacenters: { ghi: {}, abc: {}, def: {} },
      vips: { b: { ipv4: "203.0.113.98" }, z: { ipv4: "203.0.113.97", primary: true }, a: { ipv4: "203.0.113.99" } },
      services: { web: { http: 80, vips: ["z", "a", "z"] }, api: { tcp: 9000 } },
    });
    assert.deepEqual(
      spec.datacenters.map(({ name }) => name),
      ["abc", "def", "ghi"],
    );
    assert.deepEqual(
      spec.vips.map(({ name }) => name),
      ["z", "a", "b"],
    );
    assert.deepEqual(
      spec.services.map(({ name, vips }) => [name, vips]),
      [
        ["api", ["a", "b", "z"]],
        ["web", ["a", "z"]],
      ],
    );
  });

  test("a single value applies to every datacenter, and a per-datacenter map is kept", () => {
    const spec = specOf({
      ...minimalStack(),
      appServers: { app: { perDatacenter: { dc3: 3, dc1: 1, dc2: 2 }, flavor: "big" } },
    });
    assert.deepEqual(spec.appServers[0]!.count, { dc1: 1, dc2: 2, dc3: 3 });
    assert.deepEqual(spec.appServers[0]!.flavor, { dc1: "big", dc2: "big", dc3: "big" });
  });

  test("a service may name one VIP without a list", () => {
    assert.deepEqual(specOf({ ...minimalStack(), services: { web: { http: 80, vips: "www" } } }).services[0]!.vips, [
      "www",
    ]);
  });
});

describe("two datacenters", () => {
  const two = (quorumRisk: unknown) => ({ ...minimalStack(), datacenters: { dc1: {}, dc2: {} }, quorumRisk });

  test("are accepted with the customer's acceptance", () => {
    const risk = { acceptedBy: "J. Doe, Acme BV", on: "2026-11-22" };
    assert.deepEqual(specOf(two(risk)).quorumRisk, risk);
  });

  test("accept an unquoted date, which Pulumi passes as a timestamp", () => {
    const risk = { acceptedBy: "J. Doe, Acme BV", on: "2026-11-22 00:00:00 +0000 UTC" };
    assert.equal(specOf(two(risk)).quorumRisk!.on, "2026-11-22");
  });

  for (const on of ["2026-02-30", "2026-13-01", "22/11/2026", "yesterday", "2026-11-22T10:00:00Z"]) {
    test(`${on} is not a valid date`, () =>
      assert.deepEqual(problemPathsOf(two({ acceptedBy: "J. Doe", on })), ["quorumRisk.on"]));
  }
});

describe("the customer's name", () => {
  test("defaults to the stack name", () => {
    assert.equal(specOf(minimalStack(), "acme").customer, "acme");
    assert.equal(specOf({ ...minimalStack(), customer: "acme" }, "My_Stack").customer, "acme");
  });
  test("is required if the stack name is not a valid customer name", () => {
    const { problems } = validate(minimalStack(), "My_Stack");
    assert.deepEqual(
      problems.map(({ path }) => path),
      ["customer"],
    );
    assert.match(problems[0]!.cause, /"My_Stack", is not a valid customer name/);
  });
  test("does not fall back to the stack name if it is invalid", () => {
    assert.deepEqual(problemPathsOf({ ...minimalStack(), customer: ["acme"] }, "My_Stack"), ["customer"]);
  });
  test("is rejected if it makes host names too long", () => {
    const raw = {
      ...minimalStack(),
      datacenters: { "datacenter-east": {}, b: {}, c: {} },
      appServers: { "application-one": {} },
    };
    assert.deepEqual(problemPathsOf({ ...raw, customer: "a".repeat(31) }), ["appServers.application-one"]);
    assert.deepEqual(problemPathsOf({ ...raw, customer: "a".repeat(29) }), []);
  });
});

describe("schema validation", () => {
  test("reports every missing key with its expected value", () => {
    assert.deepEqual(problemPathsOf({}), [
      "appServers",
      "datacenters",
      "external",
      "internal",
      "rootSecret",
      "services",
      "vips",
    ]);
  });
  test("never shows zod's own messages", () => {
    const wrong = [null, "", "x", 1, true, [], [[]], { x: 1 }, new EncryptedSecret()];
    const fields = [...Object.keys(goodStack()), "quorumRisk"];
    const nested = (value: unknown) => ({
      ...goodStack(),
      services: { web: { http: value, vips: value, certificate: value, redirect: value } },
    });
    const stacks = wrong.flatMap((value) => [
      ...fields.map((key) => ({ ...goodStack(), [key]: value })),
      nested(value),
    ]);
    for (const { cause, hint } of stacks.flatMap((raw) => validate(raw, "dev").problems)) {
      assert.doesNotMatch(
        `${cause} ${hint}`,
        /Invalid|Too small|Too big|: expected|received|undefined|\[object|NaN|Unrecognized/,
      );
    }
  });
  test("rejects a line break in a string", () => {
    assert.deepEqual(problemPathsOf({ ...minimalStack(), image: "debian\n12", database: { flavor: "a\u2028b" } }), [
      "database.flavor",
      "image",
    ]);
  });
  test("rejects an encrypted value for a key that is not a secret", () => {
    const { problems } = validate({ ...minimalStack(), image: new EncryptedSecret() }, "dev");
    assert.deepEqual(
      problems.map(({ path }) => path),
      ["image"],
    );
    assert.match(problems[0]!.hint, /this key is not a secret; set it again without --secret/);
  });
  test("rejects `__proto__` as a key", () => {
    const raw = {
      ...minimalStack(),
      vips: JSON.parse('{"www": {"ipv4": "203.0.113.100"}, "__proto__": {"ipv4": "203.0.113.101"}}') as unknown,
    };
    assert.deepEqual(problemPathsOf(raw), ["vips.__proto__"]);
  });
  test("reports a misspelled key once, not also as missing", () => {
    const { rootSecret, ...rest } = minimalStack();
    assert.deepEqual(problemPathsOf({ ...rest, rootSecert: rootSecret }), ["rootSecert"]);
  });
});

type Container = Record<string | number, unknown>;

const good = goodStack();
const json = fc.jsonValue({ maxDepth: 4 });

/** Lists the path of every nested value, parents before their children. */
function listPaths(value: unknown, path: (string | number)[] = []): (string | number)[][] {
  if (typeof value !== "object" || value === null || value instanceof EncryptedSecret) return [path];
  const keys = Array.isArray(value) ? value.map((_, index) => index) : Object.keys(value);
  const inside = keys.flatMap((key) => listPaths((value as Container)[key], [...path, key]));
  return path.length === 0 ? inside : [path, ...inside];
}

function replaceAtPath(value: unknown, path: (string | number)[], by: unknown): unknown {
  const [key, ...rest] = path;
  if (key === undefined) return by;
  if (Array.isArray(value))
    return value.map((item: unknown, index) => (index === key ? replaceAtPath(item, rest, by) : item));
  return { ...(value as Container), [key]: replaceAtPath((value as Container)[key], rest, by) };
}

/** Generates the valid stack with arbitrary values at up to three paths. */
const damaged = fc
  .array(
    fc.tuple(
      fc.constantFrom(...listPaths(good)),
      fc.oneof(json, fc.constantFrom(...listPaths(good).map((path) => String(path.at(-1))))),
    ),
    { minLength: 1, maxLength: 3 },
  )
  .map((changes) =>
    changes.reduce<Record<string, unknown>>((stack, [path, by]) => {
      // An earlier change may have removed this path.
      const holder = path.slice(0, -1).reduce<unknown>((at, key) => (at as Container | null | undefined)?.[key], stack);
      return typeof holder === "object" && holder !== null
        ? (replaceAtPath(stack, path, by) as Record<string, unknown>)
        : stack;
    }, good),
  );

function assertWellFormedResult(raw: unknown): void {
  const result = validate(raw as Record<string, unknown>, "dev");
  assert.equal(result.spec === undefined, result.problems.length > 0);
  for (const { path, cause, hint } of result.problems) {
    assert.ok(path !== "" && cause !== "" && hint !== "", JSON.stringify({ path, cause, hint }));
    assert.doesNotMatch(`${cause} ${hint}`, /\n|undefined|\[object Object\]/);
  }
  formatProblems(result.problems, "Pulumi.dev.yaml");
}

test("validate returns a result for arbitrary JSON", async () => {
  await fc.assert(
    fc.property(
      fc.oneof(json, fc.dictionary(fc.constantFrom(...Object.keys(good), "__proto__", "vip"), json)),
      assertWellFormedResult,
    ),
    { numRuns: 300 },
  );
});

test("validate returns a result for any corruption of a valid stack", async () => {
  await fc.assert(fc.property(damaged, assertWellFormedResult), { numRuns: 500 });
});

test("the order of keys in the file changes neither the spec nor the problems", async () => {
  const shuffled = (stack: Record<string, unknown>) =>
    fc
      .shuffledSubarray(Object.keys(stack), { minLength: Object.keys(stack).length })
      .map((keys) => Object.fromEntries(keys.map((key) => [key, stack[key]])));
  const reversed = (value: unknown): unknown =>
    typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof EncryptedSecret)
      ? Object.fromEntries(
          Object.entries(value)
            .reverse()
            .map(([key, item]) => [key, reversed(item)]),
        )
      : value;
  const pairs = fc
    .oneof(fc.constant(good), damaged)
    .chain((stack) => shuffled(stack).map((other) => [stack, reversed(other)] as const));
  await fc.assert(
    fc.property(pairs, ([stack, other]) => {
      const texts = [stack, other].map((raw) => JSON.stringify(validate(raw as Record<string, unknown>, "dev")));
      assert.equal(texts[0], texts[1]);
    }),
    { numRuns: 200 },
  );
});
