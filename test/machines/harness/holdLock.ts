// Usage: holdLock.ts COMMAND SERVERS_FILE. Holds the operation lock as COMMAND does, until its input ends.
import { readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { runCommand } from "../../../commands/runCommand.ts";
import { withOperationLock } from "../../../commands/shared/withOperationLock.ts";
import { awaitUnlessInterrupted } from "../../../clients/process/interruption.ts";
import type { SshServer } from "../../../clients/ssh/sshPool.ts";

const [command, file] = process.argv.slice(2);
const sshServers = JSON.parse(readFileSync(file!, "utf8")) as SshServer[];

async function waitForEndOfInput(): Promise<number> {
  console.log("acquired");
  await awaitUnlessInterrupted(text(process.stdin));
  return 0;
}

void runCommand(
  () => withOperationLock({ options: { name: "acme" }, env: {} }, { sshServers }, [command!], waitForEndOfInput),
  2,
);
