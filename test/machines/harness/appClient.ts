// appClient.ts FOLDER REQUEST: runs `ha-cluster exec` or `ha-cluster logs` against test machines, which have no Pulumi
// stack. FOLDER/access describes the servers. REQUEST is JSON: the arguments for exec, or the options for logs.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { runCommand } from "../../../commands/runCommand.ts";
import type { AppServerAccess } from "../../../commands/shared/appServers.ts";
import { execInApp } from "../../../commands/exec/command.ts";
import { printAppLogs } from "../../../commands/logs/printAppLogs.ts";
import { type AccessLogOptions, printAccessLogs } from "../../../commands/logs/accessLogs.ts";

const [folder = "", json = ""] = process.argv.slice(2);
const access = JSON.parse(readFileSync(join(folder, "access"), "utf8")) as AppServerAccess;
const request = JSON.parse(json) as string[] | (AccessLogOptions & { requests?: true });
process.env["TMPDIR"] = join(folder, "tmp");

void runCommand(async () => {
  if (Array.isArray(request)) return execInApp(access, request);
  if (request.requests) return (await printAccessLogs(access.servers, access.sshAccess, request)) ? 0 : 1;
  return (await printAppLogs(access, request)) ? 0 : 1;
}, 2);
