import { createProgram } from "./program";

// The subcommand is the first argument, or the second one after `help`.
const [first = "", second = ""] = process.argv.slice(2);
void createProgram([first === "help" ? second : first]).parseAsync();
