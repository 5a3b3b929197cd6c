import { format } from "node:util";
import { stripControlCharacters } from "../core/base/format.ts";
import { createProgram } from "./program.ts";

// Messages quote builds, servers and other operators, none of which may control this terminal.
for (const method of ["log", "warn", "error"] as const) {
  const print = console[method].bind(console);
  console[method] = (...values: unknown[]) => print(stripControlCharacters(format(...values)));
}

// The subcommand is the first argument, or the second one after `help`.
const [first = "", second = ""] = process.argv.slice(2);
void createProgram([first === "help" ? second : first]).parseAsync();
