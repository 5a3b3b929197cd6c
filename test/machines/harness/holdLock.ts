// Usage: holdLock.ts COMMAND SERVERS_FILE. Holds the operation lock as COMMAND does, until its input ends.
import { readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { runCommand } from "../../../cli/runCommand";
import { withOperationLock } from "../../../cli/withOperationLock";
import { awaitUnlessInterrupted } from "../../../clients/interruption";
import type { SshServer } from "../../../clients/ssh/sshPool";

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
