import type { Argument, Command, Option } from "commander";
import { createProgram, loadSubcommand, SUBCOMMANDS } from "../commands/program.ts";

/** Renders docs/cli.md from the command definitions. */
export function renderReference(): string {
  const { commands } = createProgram(Object.keys(SUBCOMMANDS));
  return `<!-- Generated from commands/. Update with: UPDATE_GOLDEN=1 node --test test/unit/dev/renderReference.test.ts -->
# Command reference

Run the commands as \`npx ha-cluster COMMAND\`, in a project where ha-cluster is [installed](install.md) or in a checkout.
To deploy a change, use \`pulumi up\`.

After SIGINT, SIGTERM or SIGHUP, a command finishes or undoes its current step, and exits with 128 plus the signal number.

${renderMarkdownTable(
  ["Command", "Purpose"],
  commands.map((command) => [`[\`${command.name()}\`](#${command.name()})`, command.summary()]),
)}

${commands.map(renderCommandReference).join("\n\n")}
`;
}

function renderCommandReference(command: Command): string {
  const help = command.createHelp();
  const argumentRow = (argument: Argument) => [`\`${argument.name()}\``, help.argumentDescription(argument)];
  const optionRow = (option: Option) => [`\`${option.flags}\``, help.optionDescription(option)];
  const rows = [
    ...command.registeredArguments.map(argumentRow),
    ...command.options.filter(({ hidden }) => !hidden).map(optionRow),
  ];
  return [
    `## ${command.name()}`,
    `\`\`\`\n${help.commandUsage(command)}\n\`\`\``,
    escapeHtml(command.description()),
    ...(rows.length > 0 ? [renderMarkdownTable(["Argument or option", "Meaning"], rows)] : []),
    renderMarkdownTable(["Exit code", "Meaning"], Object.entries(loadSubcommand(command.name()).exitCodes)),
  ].join("\n\n");
}

function renderMarkdownTable(header: string[], rows: string[][]): string {
  const lines = [header, header.map(() => "---"), ...rows];
  return lines.map(([term, meaning]) => `| ${term!} | ${escapeHtml(meaning!)} |`).join("\n");
}

function escapeHtml(text: string): string {
  return text.replaceAll("<", "\\<");
}
