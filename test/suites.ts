import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join, dirname } from "node:path";
import { type Area, AREAS, JOURNEYS, LONG_AREAS, RELEASE_AREAS } from "./areas.ts";
import type { SuitePart } from "./support/runner/parts.ts";
import type { PartQueue, Suite } from "./support/runner/runSuite.ts";

/** The paths are relative to the checkout, in which the parts run. */
function testFiles(folder: string, { recursive = false } = {}): string[] {
  const path = join(import.meta.dirname, folder);
  return (existsSync(path) ? readdirSync(path, { recursive, encoding: "utf8" }) : [])
    .filter((name) => name.endsWith(".test.ts"))
    .sort()
    .map((name) => join("test", folder, name));
}

function nodePart(name: string, ...paths: string[]): SuitePart {
  return { name, command: [process.execPath, ...paths], count: "node", testFiles: paths };
}

/** The slowest files that CI runs beside others. They start first, so that a stage doesn't end with one running alone. */
const CI_MINUTES: Record<string, number> = {
  "daemons: clients": 1.5,
  "daemons: health": 1.4,
  "daemons: ordinary-traffic": 1.2,
  "daemons: backend-options": 1,
  "machines: runtimes": 9,
  "machines: backups": 8,
  "machines: database": 8,
  "machines: configured-release": 6,
  "machines: failures": 4,
  "machines: release": 4,
  "machines: shared-folders": 4,
  "machines: load-balancer": 3,
  "machines: drain": 3,
  "machines: server-drain": 2,
  "machines: redis": 2,
  "machines: ipv4-only": 2,
  "machines: forged-packets": 2,
  "machines: boot-network": 1.5,
  "machines: access-log": 1.3,
  "machines: php-source": 1.2,
  "machines: storage-backups": 1.1,
  "machines: port-security": 1,
};

/** One part for each test file directly in the folder. */
function fileParts(prefix: string, folder: string): SuitePart[] {
  return testFiles(folder).map((path) => {
    const name = prefix + basename(path, ".test.ts");
    return { ...nodePart(name, path), minutes: CI_MINUTES[name] };
  });
}

/** Runs the test files in one process. They must restore any global state that they change, and may read any file. */
function sharedProcessPart(name: string, paths: string[]): SuitePart {
  const command: SuitePart["command"] = [process.execPath, "test/support/runner/runTogether.ts"];
  return { name, command, count: "node", env: { HA_CLUSTER_TEST_FILES: paths.join("\n") } };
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

/** Needs the cluster of `upgrade`, after its IPv6 rollout. */
function integrationStages(): Suite {
  const onCluster = (...names: string[]): SuitePart[] => names.map((name) => clusterPart(name, "upgrade"));
  const unassigned = new Set(fileParts("machines: ", "machines"));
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
        parts: onCluster("secrets", "preflight", "refusals", "verify", "rollouts"),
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

/** One part for each test file of these areas, in the order of the areas. CI runs the other files. */
function areaParts(areas: Record<string, Area>): SuitePart[] {
  const entries = Object.entries(AREAS)
    .flatMap(([area, { minutes }]) =>
      Object.entries(minutes).map(([prefix, each]) => ({ area, prefix, minutes: each })),
    )
    .sort((a, b) => b.prefix.length - a.prefix.length);
  const files = ["cloud", "machines"]
    .flatMap((folder) => testFiles(folder, { recursive: true }))
    .filter((path) => !/^test\/(cloud|machines|machines\/engines)$/.test(dirname(path)));
  return Object.keys(areas).flatMap((area) =>
    files.flatMap((path) => {
      const id = path.replace(/^test\/|\.test\.ts$/g, "");
      const entry = entries.find(({ prefix }) => `${id}/`.startsWith(`${prefix}/`));
      if (entry?.area !== area) return [];
      const name = `${area}: ${id.replace(new RegExp(`^(cloud/${area}|cloud|machines)/`), "")}`;
      return { ...nodePart(name, path), minutes: entry.minutes, ...(id.startsWith("cloud/") && { cluster: area }) };
    }),
  );
}

const usesCloud = ({ cluster }: SuitePart): boolean => cluster !== undefined;

/** @param parallel how many machine tests may run at a time */
function machineQueue(parts: SuitePart[], parallel: number): PartQueue {
  return { parts: parts.filter((part) => !usesCloud(part)), concurrency: parallel, waitsForIdleCpu: true };
}

/** `npm run test:release`: the journeys one after another, and then everything else side by side. */
export function releaseSuite(parallel: number): Suite {
  const others = areaParts(RELEASE_AREAS);
  const propertyTests = [...testFiles("unit", { recursive: true }), ...testFiles("daemons/pulumi")].filter((path) =>
    readFileSync(join(import.meta.dirname, "..", path), "utf8").includes("support/randomCases"),
  );
  others.push(
    // Together, they could take longer than one step of a run with a time limit.
    ...[1, 2, 3, 4].map((share) => ({
      ...nodePart(`tools: random cases ${share}`, ...propertyTests.filter((_, index) => index % 4 === share - 1)),
      env: { HA_CLUSTER_CASE_FACTOR: "10" },
      minutes: 5,
    })),
    {
      name: "tools: lab",
      command: ["dev/lab/test.sh", "cloud"],
      count: "pytest",
      testFiles: [],
      cluster: "tools",
      minutes: 8,
    },
  );
  // Even an idle whole cluster or PostgreSQL cluster can take half a core, so several at a time starve each other.
  const isHeavy = (part: SuitePart): boolean => /^compact:|dedicated\/cluster|postgresql/.test(part.name);
  const heavy = new Set([...others.filter(usesCloud), ...others.filter((part) => parallel === 1 || isHeavy(part))]);
  const rest = others.filter((part) => !heavy.has(part));
  return [
    [{ parts: areaParts(JOURNEYS).map((part) => ({ ...part, isJourneyStep: true })) }],
    [{ parts: [...heavy] }, machineQueue(rest, parallel - 1)],
  ];
}

/** `npm run test:long`: what is too slow for every release. */
export function longSuite(parallel: number): Suite {
  const parts = areaParts(LONG_AREAS);
  // MongoDB and Elasticsearch keep the cores busy.
  return [[machineQueue(parts, Math.min(parallel, 3))], [{ parts: parts.filter(usesCloud) }]];
}
