import type { Command, Option } from "commander";
import { createProgram, loadSubcommand, SUBCOMMANDS } from "../commands/program.ts";
import { stackFileSchema } from "../core/config/schema/stackFile.ts";
import { getStackKeyDocs, listSchemaKeys } from "./package/stackKeys.ts";

/** Keys that several roles or hosts have, with the prefix under which the reference lists them once. */
const SHARED_KEYS = {
  "<role>.": /^.+\.(?=(flavor|image|bootVolume\.\w+)$)/,
  "<host>.": /^(machines\.loadBalancers|appServers\.<name>\.hosts)\.<name>\.(?=(user|port|jump\.\w+)$)/,
  "stores.<name>.": /^stores\.\w+\.(?=backup$)/,
};

/** The exit codes' meanings that the reference gives once for all commands. */
const COMMON_EXIT_CODES = /^(success|invalid usage)$/;

/** Fills in a reference page between its markers: `<!-- commands -->` or `<!-- keys: PREFIX… -->`, and `<!-- end -->`. */
export function renderReference(page: string): string {
  const allPrefixes = page.match(/(?<=<!-- keys: ).+(?= -->)/g)?.flatMap((prefixes) => prefixes.split(" ")) ?? [];
  return page.replace(
    /(<!-- (?:keys: (.+)|commands) -->)[^]*?(?=<!-- end -->)/g,
    (_, marker: string, prefixes?: string) =>
      `${marker}\n\n${prefixes ? renderKeys(prefixes.split(" "), allPrefixes) : renderCommands()}\n\n`,
  );
}

/** Renders the keys for which one of `prefixes` is the longest match among `allPrefixes`. */
function renderKeys(prefixes: string[], allPrefixes: string[]): string {
  const longestFirst = allPrefixes.toSorted((a, b) => b.length - a.length);
  const rows = listSchemaKeys(stackFileSchema).map(({ key: fullKey, schema }) => {
    const key = Object.entries(SHARED_KEYS).reduce((each, [prefix, pattern]) => each.replace(pattern, prefix), fullKey);
    const docs = getStackKeyDocs(schema);
    if (!docs)
      throw new Error(`${key} has no description. Add .register(docs, { description, effect }) to its schema.`);
    const prefix = longestFirst.find((each) => `${key}.`.startsWith(`${each}.`));
    if (!prefix)
      throw new Error(`${key} is in no table. Add it to a <!-- keys: … --> marker in docs/configuration.md.`);
    const description = docs.limits ? `${docs.description} (${docs.limits})` : docs.description;
    return { prefix, cells: [`\`${key}\``, description, docs.default.replace(/^none$/, ""), docs.effect] };
  });
  const selected = prefixes.flatMap((prefix) => rows.filter((row) => row.prefix === prefix));
  return renderTable(
    ["Key", "Description (limits)", "Default", "Effect"],
    selected.map(({ cells }) => cells),
  );
}

function renderCommands(): string {
  const { commands } = createProgram(Object.keys(SUBCOMMANDS));
  const describe = (option: Option): string =>
    `- \`${option.flags}\`: ${commands[0]!.createHelp().optionDescription(option)}`;
  const listOptions = (command: Command): string[] => command.options.filter(({ hidden }) => !hidden).map(describe);
  const common = [...new Set(commands.flatMap(listOptions))]
    .map((line) => ({ line, users: commands.filter((command) => listOptions(command).includes(line)) }))
    .filter(({ users }) => users.length > 3);
  const commonLines = common.map(({ line, users }) => {
    const others = commands.filter((command) => !users.includes(command));
    const names = (others.length < users.length ? others : users).map((command) => `\`${command.name()}\``);
    return `${line}. For ${others.length < users.length ? "all but " : ""}${names.join(", ")}.`;
  });
  const sections = commands.flatMap((command) => {
    const help = command.createHelp();
    const lines = [
      ...command.registeredArguments.map((each) => `- \`${each.name()}\`: ${help.argumentDescription(each)}`),
      ...listOptions(command).filter((line) => !common.some((each) => each.line === line)),
    ];
    const codes = Object.entries(loadSubcommand(command.name()).exitCodes)
      .filter(([, meaning]) => !COMMON_EXIT_CODES.test(meaning))
      .map(([code, meaning]) => `**${code}** ${meaning.replace(/^invalid usage, (or )?/, "")}.`);
    const usage = command.usage().replace(/\[options\] ?/, "");
    return [
      `### \`${`${command.name()} ${usage}`.trim()}\``,
      command.description(),
      lines.join("\n"),
      codes.length > 0 ? `Exit codes: ${codes.join(" ")}` : "",
    ];
  });
  return [commonLines.join("\n"), "## Commands", ...sections]
    .filter(Boolean)
    .join("\n\n")
    .replaceAll("<stack>", "STACK");
}

/** Renders a Markdown table without repeated rows. */
function renderTable(header: string[], rows: string[][]): string {
  const lines = [header, header.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`);
  return [...new Set(lines)].join("\n");
}
