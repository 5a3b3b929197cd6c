import { dirname, matchesGlob, relative } from "node:path";
import { Argument, Option } from "commander";
import { findProjectFolder } from "../../clients/project.ts";
import { buildPulumiEnvironment } from "../../clients/pulumi/stack.ts";
import { readProjectFile } from "../../core/config/readStackFile.ts";
import { listStackNames } from "../../core/config/stackFiles.ts";
import { CANCELLED_MESSAGE, confirm } from "../shared/confirm.ts";
import { createWholeNumberParser, jsonOption, yesOption } from "../shared/options.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { createPatchChange, pulumiChange } from "./changes.ts";
import { collectRows, type FleetRow, type StackOutcome } from "./collectRows.ts";
import { FleetMember, type FleetProject } from "./fleetMember.ts";
import {
  type FleetColumns,
  formatFleetRows,
  PATCH_COLUMNS,
  PREVIEW_COLUMNS,
  STATUS_COLUMNS,
  VERIFY_COLUMNS,
} from "./formatFleetRows.ts";
import { readMemberStatus, verifyMember } from "./inspectMember.ts";
import { type FleetChange, rollOutInWaves } from "./rollOutInWaves.ts";

export interface FleetCommandOptions {
  exclude?: string[];
  parallel: number;
  canary?: string;
  reboot?: "needed" | "never";
  strict?: boolean;
  dryRun?: boolean;
  yes?: boolean;
  json?: boolean;
}

export const subcommand: Subcommand<FleetCommandOptions> = {
  define: (command) =>
    command
      .description(
        `Work on all stacks of the project, or on a selection, and print one row for each. Their full output goes to .fleet/logs.

\`status\`, \`verify\` and \`preview\` change nothing.

\`up\` and \`patch\` show the combined preview and ask once. They change and verify one stack, the canary, and then the others in waves. A failure stops the rollout; repeat the command to resume.`,
      )
      .addArgument(new Argument("<action>", "what to do").choices(["status", "verify", "preview", "up", "patch"]))
      .argument("[stacks...]", "stack names, or quoted patterns such as 'shop-*' (default: every stack file)")
      .option("--exclude <stacks...>", "leave out these stacks")
      .option(
        "--parallel <number>",
        "how many stacks to work on at once, and the size of a wave",
        createWholeNumberParser(1),
        4,
      )
      .option("--canary <stack>", "with `up` or `patch`: the stack to change first (default: the first with changes)")
      .option("--dry-run", "with `up` or `patch`: show the preview and exit")
      // With `always`, a resumed rollout could not tell which stacks are finished.
      .addOption(
        new Option("--reboot <when>", "with `patch`: when to reboot, by default if needed").choices([
          "needed",
          "never",
        ]),
      )
      .option("--strict", "with `verify`: count warnings as failures")
      .addOption(yesOption())
      .addOption(jsonOption("the rows")),
  exitCodes: {
    0: "all is well in every stack",
    1: "a stack is unhealthy, unreachable or locked, a step failed, or you cancelled",
    2: "invalid usage, or the project could not be read",
  },
  errorExitCode: 2,
  run: async (options, args) => {
    const env = await buildPulumiEnvironment({});
    return runFleetCommand(
      { folder: findProjectFolder(), env, cli: [process.execPath, process.argv[1]!] },
      options,
      args,
    );
  },
};

export async function runFleetCommand(
  project: FleetProject,
  options: FleetCommandOptions,
  [action = "", ...patterns]: string[],
): Promise<number> {
  const { exclude = [], parallel, canary, reboot, strict, dryRun } = options;
  const isRollout = action === "up" || action === "patch";
  if (strict && action !== "verify") throw new UsageError("--strict applies only to `fleet verify`");
  if (reboot && action !== "patch") throw new UsageError("--reboot applies only to `fleet patch`");
  if (canary !== undefined && !isRollout) throw new UsageError("--canary applies only to `fleet up` and `fleet patch`");
  const names = selectStacks(listStackNames(project.folder, readProjectFile(project.folder)), patterns, exclude);
  if (canary !== undefined && !names.includes(canary))
    throw new UsageError(`the canary ${canary} is not selected. Choose from: ${names.join(", ")}`);
  // Only a rollout keeps its logs, so that a cron job doesn't fill the disk.
  const runName = isRollout && !dryRun ? `${action}-${new Date().toISOString().replace(/[-:]|\.\d+/g, "")}` : action;
  const members = names.map((name) => new FleetMember(project, name, runName));
  if (process.stderr.isTTY) console.error(`Reading ${members.length === 1 ? "1 stack" : `${members.length} stacks`}…`);
  switch (action) {
    case "status":
      return printRows(await collectRows(members, parallel, readMemberStatus), STATUS_COLUMNS, options);
    case "verify":
      return printRows(
        await collectRows(members, parallel, (each) => verifyMember(each, strict)),
        VERIFY_COLUMNS,
        options,
      );
    case "patch":
      return runChange(members, createPatchChange(reboot ?? "needed"), PATCH_COLUMNS, options);
    default:
      return runChange(members, pulumiChange, PREVIEW_COLUMNS, { ...options, dryRun: dryRun ?? !isRollout });
  }
}

async function runChange<Preview extends StackOutcome>(
  members: FleetMember[],
  change: FleetChange<Preview>,
  columns: FleetColumns<Preview>,
  options: FleetCommandOptions,
): Promise<number> {
  const { parallel, canary, dryRun, json, yes } = options;
  if (dryRun) return printRows(await collectRows(members, parallel, change.preview), columns, options);
  const log = json ? console.error : console.log;
  let failureMessage = "Nothing was changed, because a preview failed. Fix that stack, or leave it out with --exclude.";
  const rows = await rollOutInWaves(members, change, {
    parallel,
    canary,
    log,
    approve: async (previews, waves) => {
      const order = waves.map((names, index) => `${index === 0 ? "Canary" : `Wave ${index}`}: ${names.join(", ")}`);
      log(`${formatFleetRows(previews, columns)}\n${formatLogFolder(previews)}\n\n${order.join("\n")}`);
      const isApproved = yes === true || (await confirm(process.stdin, json ? process.stderr : process.stdout));
      failureMessage = isApproved
        ? "The rollout stopped. Fix the cause, then repeat the command to resume."
        : CANCELLED_MESSAGE;
      return isApproved;
    },
  });
  log("");
  const exitCode = printRows(rows, columns, options);
  if (exitCode !== 0) console.error(failureMessage);
  return exitCode;
}

function printRows<Outcome>(
  rows: FleetRow<Outcome>[],
  columns: FleetColumns<Outcome>,
  { json }: FleetCommandOptions,
): number {
  const exitCode = rows.every(({ ok }) => ok) ? 0 : 1;
  console.log(
    json
      ? JSON.stringify({ version: 1, exitCode, stacks: rows }, undefined, 2)
      : `${formatFleetRows(rows, columns)}\n${formatLogFolder(rows)}`,
  );
  return exitCode;
}

function formatLogFolder([first]: FleetRow[]): string {
  return `Full output: ${relative(".", dirname(first!.log))}`;
}

/**
 * Selects stacks by name, with `*` as a wildcard, in the order of the patterns.
 *
 * @throws if a pattern matches no stack, because a mistyped exclusion would change the wrong customer
 */
export function selectStacks(
  all: readonly string[],
  included: readonly string[],
  excluded: readonly string[],
): string[] {
  if (all.length === 0)
    throw new Error("This project has no stack files. Create one with: ha-cluster init --stack NAME");
  const match = (pattern: string): string[] => {
    const names = all.filter((name) => matchesGlob(name, pattern));
    if (names.length === 0) throw new Error(`No stack matches "${pattern}". Choose from: ${all.join(", ")}`);
    return names;
  };
  const selected = new Set(included.length === 0 ? all : included.flatMap(match));
  for (const name of excluded.flatMap(match)) selected.delete(name);
  if (selected.size === 0) throw new Error("--exclude leaves no stack. Exclude fewer, or select more.");
  return [...selected];
}
