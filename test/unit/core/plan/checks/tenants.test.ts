import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { readOtherStackFiles } from "../../../../../core/config/stackFiles.ts";
import { addressesInUse } from "../../../../../core/diff/addressesInUse.ts";
import type { Problem } from "../../../../../core/config/problems.ts";
import { createPlan } from "../../../../../core/plan/plan.ts";
import {
  checkTenantConflicts,
  type DeployedAddressUsage,
  NO_DEPLOYED_ADDRESSES,
} from "../../../../../core/plan/checks/tenants.ts";
import { type Tenant, planTenants } from "../../../../../core/plan/tenants.ts";
import { fc } from "../../../../support/randomCases.ts";
import { temporaryFolder } from "../../../../support/folder.ts";
import { dualStack, stackOnExistingHosts, type RawStack, specOf } from "../../../../support/specs.ts";
import { stateOf } from "../../../../support/state.ts";
import { parseDeployedState } from "../../../../../core/state/parseState.ts";

/** The addresses that the provider has allocated to one customer. */
interface Allocation {
  name: string;
  /** The last octet of the first of three load balancer addresses in 203.0.113.0/24. */
  own: number;
  vip: number;
  /** The subnet ID of the first /64. */
  first: number;
  vip6: string;
}

const allocate = (number: number): Allocation => ({
  name: `customer${number}`,
  own: 20 + 10 * number,
  vip: 110 + number,
  first: 0x100 * (number + 1),
  vip6: `2001:db8:45:a${number}::1`,
});

function stackConfigFor({ own, vip, first, vip6 }: Allocation): RawStack {
  return dualStack({
    external: {
      ipv4: {
        cidr: "203.0.113.0/24",
        gateway: "203.0.113.1",
        loadBalancers: [`203.0.113.${own}-203.0.113.${own + 2}`],
      },
      ipv6: {
        prefix: "2001:db8:45::/48",
        gateway: "2001:db8:45::1",
        firstSubnet: `2001:db8:45:${first.toString(16)}::/64`,
      },
      vipRanges: [`203.0.113.${vip}`, `${vip6}/128`],
    },
    vips: { www: { ipv4: `203.0.113.${vip}`, ipv6: vip6 } },
  });
}

function tenant(raw: RawStack, name: string, cloud = "provider"): Tenant {
  const spec = specOf(raw, name);
  return { file: `Pulumi.${name}.yaml`, cloud, spec, plan: createPlan(spec) };
}

/** Returns the conflicts between two stacks. By default, `own` is treated as not yet deployed. */
const findConflicts = (own: Tenant, other: Tenant, held: DeployedAddressUsage = NO_DEPLOYED_ADDRESSES): Problem[] => {
  const found = checkTenantConflicts(own, [other], held);
  if (!held.isDeployed) assert.deepEqual(found.warnings, []);
  return found.problems;
};

const tenantFor = (each: Allocation): Tenant => tenant(stackConfigFor(each), each.name);

/** For each kind of conflict: how to cause it, and the key that is reported in each of the two stack files. */
const CONFLICT_CASES: Record<
  string,
  { allocate: (other: Allocation) => Partial<Allocation>; here: string; there: string }
> = {
  "a VIP": { allocate: ({ vip }) => ({ vip }), here: "vips.www.ipv4", there: "vips.www.ipv4" },
  "an IPv6 VIP": { allocate: ({ vip6 }) => ({ vip6 }), here: "vips.www.ipv6", there: "vips.www.ipv6" },
  "a load balancer address": {
    allocate: ({ own }) => ({ own: own + 2 }),
    here: "external.ipv4.loadBalancers",
    there: "external.ipv4.loadBalancers",
  },
  "an address that one uses for a load balancer and the other as a VIP": {
    allocate: ({ vip }) => ({ own: vip - 1 }),
    here: "external.ipv4.loadBalancers",
    there: "vips.www.ipv4",
  },
  "a /64": {
    allocate: ({ first }) => ({ first: first + 0x16 }),
    here: "external.ipv6.firstSubnet",
    there: "external.ipv6.firstSubnet",
  },
  "a /64 that contains a VIP": {
    allocate: ({ first }) => ({ vip6: `2001:db8:45:${first.toString(16)}::99` }),
    here: "vips.www.ipv6",
    there: "external.ipv6.firstSubnet",
  },
};

describe("stack files of customers on one network", () => {
  const two = fc.uniqueArray(fc.integer({ min: 0, max: 7 }), { minLength: 2, maxLength: 2 });

  test("stacks with separate addresses do not conflict", async () => {
    await fc.assert(
      fc.property(two, ([a, b]) => {
        const [own, other] = [tenantFor(allocate(a!)), tenantFor(allocate(b!))];
        assert.deepEqual(findConflicts(own, other), []);
      }),
      { numRuns: 30 },
    );
  });

  for (const [what, { allocate: taken, here, there }] of Object.entries(CONFLICT_CASES)) {
    test(`if two stacks share ${what}, each reports the keys of both files`, async () => {
      await fc.assert(
        fc.property(two, ([a, b]) => {
          const theirs = allocate(b!);
          const own = tenantFor({ ...allocate(a!), ...taken(theirs) });
          const other = tenantFor(theirs);
          for (const [one, another, path, key] of [
            [own, other, here, there],
            [other, own, there, here],
          ] as const) {
            const found = findConflicts(one, another).filter(
              (problem) => problem.path !== "external.vipRanges[0]" && problem.path !== "external.vipRanges[1]",
            );
            assert.ok(found.length > 0);
            for (const problem of found) {
              assert.equal(problem.path, path);
              assert.ok(problem.cause.includes(`\`${key}\``) && problem.cause.includes(another.file), problem.cause);
            }
          }
        }),
        { numRuns: 20 },
      );
    });
  }

  test("if two stacks use the default addresses, each address is reported, and the /64s once", () => {
    const [own, other] = [tenant(dualStack(), "one"), tenant(dualStack(), "two")];
    const problems = findConflicts(own, other);
    assert.deepEqual(problems.map(({ path }) => path).sort(), [
      "external.ipv4.loadBalancers",
      "external.ipv4.loadBalancers",
      "external.ipv4.loadBalancers",
      "external.ipv6.firstSubnet",
      "external.vipRanges[0]",
      "external.vipRanges[1]",
      "vips.www.ipv4",
      "vips.www.ipv6",
    ]);
    const cause = (wanted: string): string => problems.find(({ path }) => path === wanted)!.cause;
    assert.match(
      cause("external.ipv6.firstSubnet"),
      /^lb-dc3's 2001:db8:45:d::\/64 is also assigned to lb-dc3 in Pulumi\.two\.yaml \(`external\.ipv6\.firstSubnet`\), and 8 more \/64s overlap$/,
    );
    assert.equal(
      cause("external.vipRanges[1]"),
      "2001:db8:45:67bb::/64 overlaps 2001:db8:45:67bb::/64, `external.vipRanges[1]` of Pulumi.two.yaml",
    );
  });

  test("a conflict is a warning if the stack already uses the address, and an error otherwise", () => {
    const [own, other] = [tenantFor(allocate(1)), tenantFor({ ...allocate(1), name: "copy" })];
    const all = findConflicts(own, other);
    const held = addressesInUse(parseDeployedState(stateOf(own.plan)));
    assert.deepEqual(checkTenantConflicts(own, [other], held), { problems: [], warnings: all });

    // Introduce one new conflict at a time into the deployed stack.
    for (const [what, { allocate: taken, here }] of Object.entries(CONFLICT_CASES)) {
      const theirs = allocate(2);
      const now = tenantFor({ ...allocate(1), ...taken(theirs) });
      const paths = checkTenantConflicts(now, [tenantFor(theirs)], held).problems.map(({ path }) => path);
      assert.deepEqual([...new Set(paths)], [here], what);
    }
  });

  test("stacks are not compared if their networks have different names, or only one uses the lab cloud", () => {
    const raw = dualStack();
    const elsewhere = { ...raw, external: { ...(raw.external as object), network: "public" } };
    assert.deepEqual(findConflicts(tenant(raw, "one"), tenant(elsewhere, "two")), []);
    assert.deepEqual(findConflicts(tenant(raw, "one"), tenant(raw, "two", "lab-dev")), []);
    assert.notDeepEqual(findConflicts(tenant(raw, "one", "lab-x"), tenant(raw, "two", "lab-dev")), []);
  });

  test("stacks need different names only within one project", () => {
    const named = (number: number, name: string, cloud?: string): Tenant =>
      tenant({ ...stackConfigFor(allocate(number)), customer: "acme" }, name, cloud);
    const [problem, ...others] = findConflicts(named(1, "one"), named(2, "two"));
    assert.deepEqual([problem!.path, others], ["customer", []]);
    assert.match(problem!.cause, /^is also acme in Pulumi\.two\.yaml, which uses the same project/);
    const renamed = (number: number, clusterName: string): Tenant =>
      tenant({ ...stackConfigFor(allocate(number)), customer: "acme", clusterName }, clusterName);
    const alike = checkTenantConflicts(renamed(1, "web"), [renamed(2, "shop")], NO_DEPLOYED_ADDRESSES);
    assert.deepEqual([alike.problems, alike.warnings.map(({ path }) => path)], [[], ["customer"]]);
    assert.deepEqual(findConflicts(named(1, "one"), named(2, "two", "another")), []);
    const first = tenant({ ...stackConfigFor(allocate(2)), customer: "b", clusterName: "acme" }, "two");
    assert.deepEqual(
      findConflicts(tenant({ ...stackConfigFor(allocate(1)), customer: "a", clusterName: "acme" }, "one"), first).map(
        ({ path }) => path,
      ),
      ["clusterName"],
    );
  });

  test("stacks need different router ids if one of them uses multicast", () => {
    const hosts = (number: number, raw: RawStack): Tenant => {
      const host = (index: number): object => ({
        ...(stackOnExistingHosts().machines as { loadBalancers: Record<string, object> }).loadBalancers[`dc${index}`],
        external: { ipv4: `203.0.113.${200 + 10 * number + index}`, ipv6: `2001:db8:45:${number}0${index}::1` },
      });
      const { external, vips } = stackConfigFor(allocate(number)) as {
        external: { ipv4: object; ipv6: object };
        vips: object;
      };
      const { ipv4, ipv6 } = dualStack().external as { ipv4: object; ipv6: object };
      return tenant(
        stackOnExistingHosts("debian-12", {
          external: { ...external, ipv4, ipv6 },
          vips,
          machines: {
            ...(stackOnExistingHosts().machines as object),
            loadBalancers: { dc1: host(1), dc2: host(2), dc3: host(3) },
          },
          ...raw,
        }),
        `hosts${number}`,
      );
    };
    const speaking = (transport: string, ipv4: number): RawStack => ({
      vrrp: { transport, routerIds: { ipv4, ipv6: 14, internal: 13 } },
    });
    const paths = (a: RawStack, b: RawStack): string[] =>
      findConflicts(hosts(1, a), hosts(2, b)).map(({ path }) => path);
    assert.deepEqual(paths(speaking("multicast", 12), speaking("unicast", 12)), ["vrrp.routerIds.ipv4"]);
    assert.deepEqual(paths(speaking("unicast", 12), speaking("multicast", 12)), ["vrrp.routerIds.ipv4"]);
    assert.deepEqual(paths(speaking("unicast", 12), speaking("unicast", 12)), []);
    assert.deepEqual(paths(speaking("multicast", 12), speaking("multicast", 22)), []);
    const elsewhere: RawStack = {
      ...speaking("multicast", 12),
      external: { ipv4: { cidr: "192.0.2.0/24", gateway: "192.0.2.1" }, vipRanges: ["192.0.2.96/28"] },
      vips: { www: { ipv4: "192.0.2.100" } },
      machines: {
        ...(stackOnExistingHosts().machines as object),
        loadBalancers: Object.fromEntries(
          Object.entries(
            (stackOnExistingHosts().machines as { loadBalancers: Record<string, object> }).loadBalancers,
          ).map(([name, host], index) => [name, { ...host, external: { ipv4: `192.0.2.1${index}` } }]),
        ),
      },
    };
    assert.deepEqual(paths(speaking("multicast", 12), elsewhere), []);
    const raw = stackConfigFor({ ...allocate(0), own: 211, first: 0x900 });
    const made = tenant({ ...raw, external: { ...(raw.external as object), network: "public" } }, "made");
    assert.deepEqual(
      findConflicts(made, hosts(1, speaking("unicast", 12))).map(({ path, cause }) => [
        path,
        /`[^`]+`/.exec(cause)![0],
      ]),
      [
        ["external.ipv4.loadBalancers", "`machines.loadBalancers.dc3.external.ipv4`"],
        ["external.ipv4.loadBalancers", "`machines.loadBalancers.dc2.external.ipv4`"],
        ["external.ipv4.loadBalancers", "`machines.loadBalancers.dc1.external.ipv4`"],
      ],
    );
  });
});

test("the other stack files in a folder are read even if one is invalid", () => {
  const folder = temporaryFolder();
  try {
    const write = (name: string, text: string): void => writeFileSync(join(folder.path, name), text);
    const good = Object.entries(stackConfigFor(allocate(1)))
      .filter(([key]) => !["certificates", "rootSecret", "services"].includes(key))
      .map(([key, value]) => `  ha-cluster:${key}: ${JSON.stringify(value)}\n`)
      .join("");
    const secret =
      '  ha-cluster:rootSecret: { secure: "v1:AAAA:AAAA" }\n  ha-cluster:services: { web: { http: 80 } }\n';
    write("Pulumi.good.yaml", "");
    assert.deepEqual(readOtherStackFiles(folder.path, "own"), [], "a folder without Pulumi.yaml is ignored");
    write("Pulumi.yaml", "name: ha-cluster\n");
    write("Pulumi.own.yaml", "no: yaml: at all\n");
    write("Pulumi.good.yaml", `config:\n  openstack:cloud: theirs\n${good}${secret}`);
    write("Pulumi.bad.yaml", "config:\n  ha-cluster:vips: {}\n");
    write("Pulumi.tab.yaml", "config:\n\tx: 1\n");
    mkdirSync(join(folder.path, "Pulumi.folder.yaml"));
    const { tenants, warnings } = planTenants(readOtherStackFiles(folder.path, "own"));
    assert.deepEqual(
      tenants.map(({ file, cloud, spec }) => [file, cloud, spec.customer]),
      [["Pulumi.good.yaml", "theirs", "good"]],
    );
    assert.deepEqual(
      warnings.map(({ path, hint }) => [path, hint]),
      ["bad", "folder", "tab"].map((name) => [
        `(Pulumi.${name}.yaml)`,
        `run \`ha-cluster plan --stack ${name} --file-only\` to list them`,
      ]),
    );
  } finally {
    folder.remove();
  }
});
