import { join } from "node:path";
import { createPlan, type Plan } from "../../core/plan/plan.ts";
import type { ConfigFile } from "../../core/base/file.ts";
import { renderAppServerFiles } from "../../core/tiers/app/render/server.ts";
import { renderDatabaseFiles } from "../../core/tiers/database/render/databaseFiles.ts";
import { renderLoadBalancerFiles } from "../../core/tiers/balancer/render/balancerFiles.ts";
import {
  dualStack,
  fullFeaturedStack,
  stackOnExistingHosts,
  fullFeaturedExistingStack,
  stackWithExistingAppHosts,
  ipv4Only,
  type RawStack,
  stackWithRouting,
  specOf,
} from "../support/specs.ts";
import { TESTABLE_RELEASES } from "./harness/roots.ts";
import { SAMPLES } from "../support/samples.ts";
import { type OsRelease, OS_RELEASES } from "../../core/hosts/hosts.ts";

export interface GoldenCase {
  /** Name of the golden file. */
  name: string;
  role: "load-balancer" | "database" | "app-server";
  /** The OS release whose daemons must accept the files. */
  release: OsRelease;
  stack: RawStack;
  files: ConfigFile[];
}

export const EXPECTED_FOLDER = join(import.meta.dirname, "expected");

const POSTGRESQL = dualStack({ database: { engine: "postgresql", readPort: 5433 } });

function planStack(raw: RawStack): Plan {
  return createPlan(specOf(raw));
}

function createBalancerCase(name: string, raw: RawStack, id: string): GoldenCase {
  const planned = planStack(raw);
  const node = findServerById(planned.loadBalancers, id);
  return {
    name,
    role: "load-balancer",
    release: node.release,
    stack: raw,
    files: renderLoadBalancerFiles(planned, node),
  };
}

function findServerById<T extends { id: string }>(nodes: readonly T[], id: string): T {
  const found = nodes.find((node) => node.id === id);
  if (!found) throw new Error(`no server ${id}`);
  return found;
}

export function goldenCases(): GoldenCase[] {
  const dual = planStack(dualStack());
  const hostsStack = stackWithExistingAppHosts({ environment: { DATABASE_HOST: "db.example.com" } });
  const hosts = planStack(hostsStack);
  return [
    ...OS_RELEASES.map((release) => createBalancerCase(`existing-${release}`, stackOnExistingHosts(release), "lb-dc1")),
    ...TESTABLE_RELEASES.map((release) =>
      createBalancerCase(`elaborate-${release}`, fullFeaturedExistingStack(release), "lb-dc1"),
    ),
    ...TESTABLE_RELEASES.map((release) => createBalancerCase(`routed-${release}`, stackWithRouting(release), "lb-dc1")),
    createBalancerCase("ipv4-lb-dc1", ipv4Only(), "lb-dc1"),
    createBalancerCase("dual-lb-dc1", dualStack(), "lb-dc1"),
    createBalancerCase("dual-lb-dc3", dualStack(), "lb-dc3"),
    createBalancerCase("elaborate-lb-ams", fullFeaturedStack(), "lb-ams"),
    {
      name: "dual-db-dc1",
      role: "database",
      release: "debian-12",
      stack: dualStack(),
      files: renderDatabaseFiles(dual, findServerById(dual.databases, "db-dc1")),
    },
    createBalancerCase("postgresql-lb-dc1", POSTGRESQL, "lb-dc1"),
    {
      name: "postgresql-db-dc1",
      role: "database",
      release: "debian-12",
      stack: POSTGRESQL,
      files: renderDatabaseFiles(planStack(POSTGRESQL), findServerById(planStack(POSTGRESQL).databases, "db-dc1")),
    },
    {
      name: "dual-db-dc3",
      role: "database",
      release: "debian-12",
      stack: dualStack(),
      files: renderDatabaseFiles(dual, findServerById(dual.databases, "db-dc3")),
    },
    {
      name: "dual-app-dc1-1",
      role: "app-server",
      release: "debian-12",
      stack: dualStack(),
      files: renderAppServerFiles(dual, findServerById(dual.appServers, "app-dc1-1"), SAMPLES),
    },
    {
      name: "existing-app-web1",
      role: "app-server",
      release: "debian-12",
      stack: hostsStack,
      files: renderAppServerFiles(hosts, findServerById(hosts.appServers, "app-web1"), SAMPLES),
    },
  ];
}
