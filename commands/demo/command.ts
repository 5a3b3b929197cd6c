import { spawn } from "node:child_process";
import { once } from "node:events";
import { forwardSignalsTo, silenceInterruptMessage } from "../../clients/process/interruption.ts";
import { IS_INSTALLED_PACKAGE, PACKAGE_ROOT } from "../../clients/project.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import type { Subcommand } from "../subcommand.ts";

export const subcommand: Subcommand = {
  define: (command) =>
    command.description(
      "Start an OpenStack cloud on this machine, build a cluster in it, add IPv6, and power off the active load balancer to show a failover. Installs missing tools and packages. Needs root on Debian, and a checkout of the ha-cluster repository.",
    ),
  exitCodes: { 0: "the demo succeeded", 1: "a step failed", 2: "invalid usage, or not run from a checkout" },
  errorExitCode: 1,
  run: runDemo,
};

async function runDemo(): Promise<number> {
  if (IS_INSTALLED_PACKAGE)
    return printAndReturnExitCode(
      "Cannot run the demo: the installed package does not include the embedded cloud. Clone the ha-cluster repository and run there, as root: npm run demo",
      2,
    );
  const demo = spawn("npm", ["run", "--silent", "demo"], { cwd: PACKAGE_ROOT, stdio: "inherit" });
  // Print nothing on Ctrl-C: signals are forwarded to the demo process, which reports its own shutdown.
  silenceInterruptMessage();
  forwardSignalsTo(demo, "the demo");
  const [code] = (await once(demo, "exit")) as [number | null];
  return code ?? 1;
}
