import { join } from "node:path";
import { createPlan, type Plan } from "../../core/plan/plan";
import type { ConfigFile } from "../../core/base/file";
import { appServerFiles, databaseFiles, loadBalancerFiles } from "../../core/render/files";
import {
  dualStack,
  elaborate,
  existing,
  existingElaborate,
  existingHosts,
  ipv4Only,
  type Raw,
  routed,
  specOf,
} from "../support/specs";
import { READERS } from "./releases/roots";
import { SAMPLES } from "../support/samples";
import { type OsRelease, OS_RELEASES } from "../../core/config/hosts";

export interface GoldenCase {
  /** Name of the golden file. */
  name: string;
  role: "load-balancer" | "database" | "app-server";
  /** The OS release whose daemons must accept the files. */
  release: OsRelease;
  files: ConfigFile[];
}

export const EXPECTED = join(__dirname, "expected");

const POSTGRESQL = dualStack({ database: { engine: "postgresql", readPort: 5433 } });

function load(raw: Raw): Plan {
  return createPlan(specOf(raw));
}

function balancer(name: string, raw: Raw, id: string): GoldenCase {
  const planned = load(raw);
  const node = byId(planned.loadBalancers, id);
  return { name, role: "load-balancer", release: node.release, files: loadBalancerFiles(planned, node) };
}

function byId<T extends { id: string }>(nodes: readonly T[], id: string): T {
  const found = nodes.find((node) => node.id === id);
  if (!found) throw new Error(`no server ${id}`);
  return found;
}

export function goldenCases(): GoldenCase[] {
  const dual = load(dualStack());
  const hosts = load(existingHosts({ environment: { DATABASE_HOST: "db.example.com" } }));
  return [
    ...OS_RELEASES.map((release) => balancer(`existing-${release}`, existing(release), "lb-dc1")),
    ...READERS.map((release) => balancer(`elaborate-${release}`, existingElaborate(release), "lb-dc1")),
    ...READERS.map((release) => balancer(`routed-${release}`, routed(release), "lb-dc1")),
    balancer("ipv4-lb-dc1", ipv4Only(), "lb-dc1"),
    balancer("dual-lb-dc1", dualStack(), "lb-dc1"),
    balancer("dual-lb-dc3", dualStack(), "lb-dc3"),
    balancer("elaborate-lb-ams", elaborate(), "lb-ams"),
    {
      name: "dual-db-dc1",
      role: "database",
      release: "debian-12",
      files: databaseFiles(dual, byId(dual.databases, "db-dc1")),
    },
    balancer("postgresql-lb-dc1", POSTGRESQL, "lb-dc1"),
    {
      name: "postgresql-db-dc1",
      role: "database",
      release: "debian-12",
      files: databaseFiles(load(POSTGRESQL), byId(load(POSTGRESQL).databases, "db-dc1")),
    },
    {
      name: "dual-db-dc3",
      role: "database",
      release: "debian-12",
      files: databaseFiles(dual, byId(dual.databases, "db-dc3")),
    },
    {
      name: "dual-app-dc1-1",
      role: "app-server",
      release: "debian-12",
      files: appServerFiles(dual, byId(dual.appServers, "app-dc1-1"), SAMPLES),
    },
    {
      name: "existing-app-web1",
      role: "app-server",
      release: "debian-12",
      files: appServerFiles(hosts, byId(hosts.appServers, "app-web1"), SAMPLES),
    },
  ];
}
