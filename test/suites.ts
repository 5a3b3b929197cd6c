import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { AREAS } from "./areas.ts";
import type { SuitePart } from "./support/runner/parts.ts";
import type { PartQueue, Suite } from "./support/runner/runSuite.ts";

function testFiles(folder: string, { recursive = false } = {}): string[] {
  const path = join(import.meta.dirname, folder);
  return (existsSync(path) ? readdirSync(path, { recursive, encoding: "utf8" }) : [])
    .filter((name) => name.endsWith(".test.ts"))
    .sort()
    .map((name) => join(path, name));
}

function nodePart(name: string, ...paths: string[]): SuitePart {
  return { name, command: [process.execPath, ...paths], count: "node" };
}

/** One part for each test file directly in the folder. */
function fileParts(prefix: string, folder: string): SuitePart[] {
  return testFiles(folder).map((path) => nodePart(prefix + basename(path, ".test.ts"), path));
}

/** Runs the test files in one process. They must restore any global state that they change. */
function sharedProcessPart(name: string, paths: string[]): SuitePart {
  return { ...nodePart(name, "test/support/runner/runTogether.ts"), env: { HA_CLUSTER_TEST_FILES: paths.join("\n") } };
}

function atLowPriority(part: SuitePart): SuitePart {
  return { ...part, isLowPriority: true };
}

/** For CPU-bound parts, which use the time that the other tests spend waiting. */
function inBackground(parts: SuitePart[]): PartQueue {
  return { parts: parts.map(atLowPriority), isBackground: true };
}

function checkPart(name: string, ...command: SuitePart["command"]): SuitePart {
  return atLowPriority({ name, command, count: "exit" });
}

/** @param needs the file that builds this one's cluster, unless it builds its own */
function clusterPart(name: string, needs?: string): SuitePart {
  return {
    ...nodePart(`cluster: ${name}`, `test/cloud/${name}.test.ts`),
    cluster: needs ?? name,
    ...(needs !== undefined && { needs: `cluster: ${needs}` }),
  };
}

/** Unit tests in these folders only compute, and take the longest. */
const PURE_FOLDERS = ["core/diff", "core/config", "core/plan", "core/push/render", "commands/server"];

const LINT = checkPart("lint", "npm", "run", "--silent", "lint");

function unitParts(): SuitePart[] {
  const unassigned = new Set(testFiles("unit", { recursive: true }));
  const take = (name: string, folders: string[]): SuitePart => {
    const paths = folders.flatMap((folder) => testFiles(join("unit", folder), { recursive: true }));
    return sharedProcessPart(
      `unit: ${name}`,
      paths.filter((path) => unassigned.delete(path)),
    );
  };
  return [
    take("pure", PURE_FOLDERS),
    take("commands and clients", ["commands", "clients"]),
    take("scripts and operations", ["core"]),
    take("components", ["components"]),
    take("program", ["program"]),
    take("compatibility", ["compatibility"]),
    take("tools", ["."]),
    checkPart("types", "npm", "run", "--silent", "typecheck"),
    checkPart("format", "node_modules/.bin/prettier", "--check", "--cache", "--log-level=warn", "**/*.ts"),
  ];
}

/** `npm run test:unit`: needs neither root nor the lab. */
export function unitSuite(): Suite {
  return [[{ parts: [LINT, ...unitParts()], concurrency: 2 }]];
}

/** The unit suite, the linters and real daemons. */
function firstStage(): PartQueue[] {
  const linters = [
    LINT,
    checkPart("shell lint", "test/shellcheck.sh"),
    checkPart("lab: lint", "dev/lab/test.sh", "lint", "../../core/tiers"),
    checkPart("new Python and Go", "test/check-new-code.sh"),
  ];
  const units = unitParts();
  const hasNoDeadlines = ({ name, count }: SuitePart): boolean => name === "unit: pure" || count === "exit";
  return [
    inBackground(units.filter(hasNoDeadlines)),
    inBackground(linters),
    { parts: units.filter((part) => !hasNoDeadlines(part)), concurrency: 2 },
    { parts: fileParts("daemons: ", "daemons"), concurrency: 2 },
  ];
}

/** @param build the file that builds an IPv4 cluster for the other files */
function clusterStage(build: string, ...names: string[]): PartQueue[] {
  return [{ parts: [clusterPart(build), ...names.map((name) => clusterPart(name, build))] }];
}

const BASIC_CLUSTER_TESTS = ["ipv4-cluster", "ipv6-rollout", "failover"];

/** `npm test`: the unit suite, real daemons, and one cluster that is built, given IPv6 and failed over. */
export function defaultSuite(): Suite {
  return [firstStage(), clusterStage("build", ...BASIC_CLUSTER_TESTS)];
}

/** The slowest machine tests, slowest last. They start first, so that a stage doesn't end with one running alone. */
const SLOW_MACHINE_TESTS = [
  ...["redis", "server-drain", "shared-folders", "load-balancer", "drain", "release", "failures", "backups"],
  ...["configured-release", "database", "runtimes", "galera-tls", "postgresql", "redis-faults", "jobs"],
  ...["elasticsearch-faults", "galera-point-in-time", "postgresql-point-in-time"],
];

function machineParts(prefix: string, folder: string): SuitePart[] {
  const rank = ({ name }: SuitePart): number => SLOW_MACHINE_TESTS.indexOf(name.slice(prefix.length));
  return fileParts(prefix, folder).sort((a, b) => rank(b) - rank(a));
}

/** Needs the cluster of `upgrade`, after its IPv6 rollout. */
function integrationStages(): Suite {
  const onCluster = (...names: string[]): SuitePart[] => names.map((name) => clusterPart(name, "upgrade"));
  const unassigned = new Set(machineParts("machines: ", "machines"));
  const takeMachines = (...names: string[]): SuitePart[] =>
    [...unassigned].filter((part) => names.includes(part.name.replace("machines: ", "")) && unassigned.delete(part));
  const tools: SuitePart[] = [
    { name: "toolchain: plugins", command: ["toolchain/test.sh", "-json"], count: "go" },
    { name: "lab: unit", command: ["dev/lab/test.sh", "unit"], count: "pytest" },
  ];
  return [
    [
      inBackground([...tools, ...fileParts("pulumi: ", "daemons/pulumi")]),
      {
        parts: onCluster("port-security", "secrets", "preflight", "refusals", "database-restart", "rollouts", "verify"),
      },
    ],
    // `existing` leaves a core idle, which is enough for tests of application servers.
    [
      { parts: [clusterPart("existing")] },
      { parts: takeMachines("configured-release", "release", "builds"), concurrency: 2 },
    ],
    // The handover test raises its CPU priority, which would cause timeouts in tests beside it.
    [{ parts: takeMachines("handover") }],
    [{ parts: [clusterPart("routed")] }],
    // `destroy` mostly waits for the OpenStack provider's fixed delays.
    [{ parts: [clusterPart("destroy", "routed")] }, { parts: [...unassigned], concurrency: 4 }],
    // These slow each other down, and use longer timers than the other machine tests for that reason.
    [{ parts: fileParts("machines: engines/", "machines/engines"), concurrency: 3 }],
  ];
}

/** `npm run test:integration`: operations on a running cluster, the server scripts on real machines, and the toolchain. */
export function integrationSuite(): Suite {
  return [clusterStage("upgrade", "ipv6-rollout"), ...integrationStages()];
}

/** `.ci/run`: both suites, with the upgraded cluster in place of the one that `npm test` builds. */
export function ciSuite(): Suite {
  return [firstStage(), clusterStage("upgrade", ...BASIC_CLUSTER_TESTS), ...integrationStages()];
}

/** The parts of all three suites, for running some of them by name. */
export function selectableSuite(): Suite {
  return [firstStage(), clusterStage("build"), ...ciSuite().slice(1)];
}

function longToolParts(): SuitePart[] {
  const propertyTests = [...testFiles("unit", { recursive: true }), ...testFiles("daemons/pulumi")].filter((path) =>
    readFileSync(path, "utf8").includes("support/randomCases"),
  );
  return [
    { name: "tools: lab: cloud", command: ["dev/lab/test.sh", "cloud"], count: "pytest" },
    { ...nodePart("tools: random cases", ...propertyTests), env: { HA_CLUSTER_CASE_FACTOR: "10" } },
  ];
}

/** `npm run test:long`: an area consists of the folders with its name in test/machines and test/cloud. */
export function longSuite(): Suite {
  const areas = Object.keys(AREAS);
  const cloudParts = (area: string): SuitePart[] =>
    (area === "tools" ? longToolParts() : fileParts(`${area}: cloud/`, `cloud/${area}`)).map((part) => ({
      ...part,
      cluster: area,
      timeoutHours: 3,
    }));
  return [
    // Machine tests mostly wait, and many areas have fewer than three, so all areas share one queue.
    [{ parts: areas.flatMap((area) => machineParts(`${area}: machines/`, `machines/${area}`)), concurrency: 3 }],
    [{ parts: areas.flatMap(cloudParts) }],
  ];
}
