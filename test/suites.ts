import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { ROOT } from "../operate/lab/places";
import { removeLeftovers } from "./lab/leftovers";
import type { Part } from "./parts";

function files(folder: string): string[] {
  return readdirSync(join(__dirname, folder), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".test.ts"))
    .sort()
    .map((name) => join(__dirname, folder, name));
}

function node(name: string, paths: string[], concurrency = 1): Part {
  return { name, command: [process.execPath, `--test-concurrency=${concurrency}`, ...paths], count: "node" };
}

function beside(part: Part): Part {
  return { ...part, beside: true };
}

/** Folders of test/unit whose tests wait for nothing, and so mind no load. */
const PURE = ["change", "config", "plan", "render", "rotation"];

function isPure(path: string): boolean {
  return PURE.some((folder) => dirname(path) === join(__dirname, "unit", folder));
}

/** What needs neither root nor the embedded cloud, and has deadlines. */
export function unit(): Part[] {
  return [
    node(
      "unit",
      files("unit").filter((path) => !isPure(path)),
    ),
  ];
}

/** What needs neither, and only computes: it takes what the others leave of the processors. */
export function pure(): Part[] {
  const bin = (name: string): string => join(ROOT, "node_modules", ".bin", name);
  return [
    beside({ name: "types", command: [bin("tsc"), "--project", ROOT], count: "exit" }),
    beside({ name: "lint", command: [bin("eslint"), "--max-warnings=0", ROOT], count: "exit" }),
    beside({
      name: "format",
      command: [bin("prettier"), "--check", "--log-level=warn", join(ROOT, "**/*.ts")],
      count: "exit",
    }),
    beside(node("unit: pure", files("unit").filter(isPure))),
  ];
}

/** Machines without a cloud, of this folder alone. They wait most of the time. */
function machines(name: string, folder: string): Part {
  return node(
    name,
    files(folder).filter((path) => dirname(path) === join(__dirname, folder)),
    3,
  );
}

/** What needs tools that the tests install, and root for some of them, but not the embedded cloud. */
export function tools(): Part[] {
  const lab = join(ROOT, "lab", "test.sh");
  return [
    // Those with deadlines first: later, machines leave them little.
    beside(node("golden files by daemons", files("golden"))),
    beside({ name: "toolchain: plugins", command: [join(ROOT, "toolchain", "test.sh"), "-json"], count: "go" }),
    beside({ name: "lab: unit", command: [lab, "unit"], count: "pytest" }),
    beside(node("engine: bad stacks", files("engine"))),
    beside({ name: "lab: lint", command: [lab, "lint", join(ROOT, "tiers")], count: "exit" }),
    beside({ name: "shell lint", command: [join(ROOT, "test", "shellcheck.sh")], count: "exit" }),
    machines("machines: pushes", "node"),
    // They keep each other waiting, and have longer timers than the default for that; others' tests have not.
    machines("machines: engines", "node/engines"),
  ];
}

/** The files of one folder, in order, as parts. */
function cluster(): Part[] {
  return files("lab").map((path) => node(`cluster: ${/\d-(.+)\.test\.ts$/.exec(path)![1]!}`, [path]));
}

/** Whether a file's cases are drawn. */
function drawn(path: string): boolean {
  return readFileSync(path, "utf8").includes("support/draws");
}

/** What takes too long for every run, on a cluster of its own; the upgrades and another engine build theirs. */
export function long(): Part[] {
  const named = (name: string): Part => cluster().find((part) => part.name === `cluster: ${name}`)!;
  const build = { ...named("build"), prepare: removeLeftovers };
  const parts = files("long").map((path) => node(`long: ${/([^/]+)\.test\.ts$/.exec(path)![1]!}`, [path]));
  const story = [named("ipv6-rollout"), ...parts, named("destroy")];
  return [
    { name: "lab: cloud", command: [join(ROOT, "lab", "test.sh"), "cloud"], count: "pytest", prepare: removeLeftovers },
    { ...node("long: draws", [...files("unit"), ...files("engine")].filter(drawn)), env: { HA_CLUSTER_DRAWS: "10" } },
    machines("machines: long", "node/long"),
    node("long: load", files("load")),
    build,
    ...story.map((part) => ({ ...part, needs: build.name })),
    node("long: postgresql", files("postgresql")),
    node("long: upgrade", files("upgrade")),
  ];
}

/** What needs the embedded cloud. The files are one story: the cluster is built in the first, and removed in the last. */
export function cloud(): Part[] {
  const [build, ...others] = cluster();
  const parts: Part[] = [build!, ...others.map((part) => ({ ...part, needs: build!.name }))];
  const alone = ["cluster: build", "cluster: existing"];
  return parts.map((part) => (alone.includes(part.name) ? { ...part, prepare: removeLeftovers } : part));
}
