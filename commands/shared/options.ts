import { resolve } from "node:path";
import { type Command, InvalidArgumentError, Option } from "commander";
import { Stack } from "../../clients/pulumi/stack.ts";

/** The options of every command that works on an existing stack. */
export interface StackSelection {
  stack?: string;
  configFile?: string;
}

/** The file's path becomes absolute, because Pulumi runs in the project folder, which need not be the current one. */
export function addStackOptions(command: Command): Command {
  return command
    .addOption(stackOption("the Pulumi stack (default: the selected stack)"))
    .option("--config-file <file>", "the stack file (default: Pulumi.<stack>.yaml)", (file) => resolve(file));
}

export function openSelectedStack({ stack: name, configFile }: StackSelection): Promise<Stack> {
  return Stack.openExisting({ ...(name && { name }), ...(configFile && { configFile }) });
}

export function stackOption(description: string): Option {
  return new Option("-s, --stack <name>", description);
}

export function jsonOption(subject: string): Option {
  return new Option("--json", `print ${subject} as JSON`);
}

export function yesOption(): Option {
  return new Option("-y, --yes", "do not ask for confirmation");
}

/** Returns a parser for a numeric option. */
export function createMinimumNumberParser(minimum: number): (value: string) => number {
  return (value) => {
    if (!(Number(value) >= minimum)) throw new InvalidArgumentError(`Expected a number, ${minimum} or higher.`);
    return Number(value);
  };
}

/** Returns a parser for an option that takes a whole number. */
export function createWholeNumberParser(minimum: number, maximum = Infinity): (value: string) => number {
  return (value) => {
    if (/^\d+$/.test(value) && Number(value) >= minimum && Number(value) <= maximum) return Number(value);
    const range = maximum === Infinity ? `, ${minimum} or higher` : ` from ${minimum} to ${maximum}`;
    throw new InvalidArgumentError(`Expected a whole number${range}.`);
  };
}

/** Parses the name of a database or of a database user. */
export function parseSqlName(value: string): string {
  if (!/^\w+$/.test(value)) throw new InvalidArgumentError("Expected only letters, digits and underscores.");
  return value;
}
