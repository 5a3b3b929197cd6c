import type { Stack } from "../../clients/pulumi/stack.ts";
import { runRepairRound } from "./repair.ts";
import { formatVerifyJson, formatVerifyTable, getVerifyExitCode } from "./report.ts";
import { repairUntilVerified, hasRepairableFindings, type TimedVerification } from "./repairRounds.ts";
import { runVerification } from "./verify.ts";
import { addStackOptions, jsonOption, openSelectedStack, type StackSelection } from "../shared/options.ts";
import { type Subcommand, UsageError } from "../subcommand.ts";
import { withOperationLock } from "../shared/withOperationLock.ts";

interface VerifyOptions extends StackSelection {
  json?: boolean;
  strict?: boolean;
  repair?: boolean;
  replaceServers?: boolean;
}

export const subcommand: Subcommand<VerifyOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        "Compare the running cluster with what was last deployed. Checks the cloud resources, each server's files and daemons, and the public URLs.",
      )
      .addOption(jsonOption("the findings"))
      .option("--strict", "exit with code 3 if there are warnings")
      .option("--repair", "fix drift by deploying the affected parts again, then verify again")
      .option(
        "--replace-servers",
        "with --repair: allow deleting a half-provisioned server, but never a database server",
      ),
  exitCodes: {
    0: "the cluster matches the deployed state",
    1: "drift was found, or a repair failed",
    2: "invalid usage, or something could not be inspected",
    3: "there are warnings, and --strict was given",
  },
  errorExitCode: 2,
  run: verifyCluster,
};

async function verifyCluster(options: VerifyOptions): Promise<number> {
  const { json, strict, replaceServers = false } = options;
  if (replaceServers && !options.repair) throw new UsageError("--replace-servers needs --repair");
  const stack = await openSelectedStack(options);
  const printResult = ({ verifyResult: verdict, seconds }: TimedVerification): void => {
    const { name } = stack.options;
    console.log(json ? formatVerifyJson(name, verdict, strict) : formatVerifyTable(name, verdict, seconds));
  };
  const first = await runTimedVerification(stack);
  if (!options.repair) {
    printResult(first);
    return getVerifyExitCode(first.verifyResult.findings, strict);
  }
  if (hasRepairableFindings(first) && !json) printResult(first);
  const printProgress = (text: string): void => console.error(text);
  const echo = (text: string) => process.stderr.write(text);
  const repair = async (): Promise<number> => {
    const { last, failed } = await repairUntilVerified(first, {
      verify: () => runTimedVerification(stack),
      repair: (verdict) => runRepairRound(stack, verdict, { replaceServers, log: printProgress, echo }),
      log: printProgress,
    });
    printResult(last);
    const { findings } = last.verifyResult;
    return failed ? getVerifyExitCode(findings) || 1 : getVerifyExitCode(findings, strict);
  };
  if (!hasRepairableFindings(first)) return repair();
  return withOperationLock(stack, first.verifyResult.deployed, ["verify", "--repair"], repair);
}

async function runTimedVerification(stack: Stack): Promise<TimedVerification> {
  const startedAt = Date.now();
  const verdict = await runVerification(stack);
  return { verifyResult: verdict, seconds: (Date.now() - startedAt) / 1000 };
}
