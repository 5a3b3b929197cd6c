import type { Command } from "commander";

/** A subcommand of `ha-cluster`. Each file in commands/ exports one as `subcommand`. */
export interface Subcommand<Options = never> {
  /** Adds the subcommand's description, arguments and options to the Commander command. */
  define: (command: Command) => unknown;
  /** The meaning of each exit code, for the help. Invalid usage always exits with 2. */
  exitCodes: Record<number, string>;
  /** The exit code if `run` throws. */
  errorExitCode: number;
  /**
   * @param args the positional arguments
   * @returns the exit code
   */
  run: (options: Options, args: string[]) => Promise<number>;
}

/** An invalid combination of arguments or options. */
export class UsageError extends Error {}
