// appClient.ts FOLDER REQUEST: runs `ha-cluster exec` or `ha-cluster logs` against test machines, which have no Pulumi
// stack. FOLDER/access describes the servers. REQUEST is JSON: the arguments for exec, or the options for logs.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { runCommand } from "../../../cli/runCommand";
import type { AppServerAccess } from "../../../operations/app/appServerAccess";
import { execInApp } from "../../../operations/app/execInApp";
import { printAppLogs } from "../../../operations/app/printAppLogs";
import { type AccessLogOptions, printAccessLogs } from "../../../operations/logs/printAccessLogs";

const [folder = "", json = ""] = process.argv.slice(2);
const access = JSON.parse(readFileSync(join(folder, "access"), "utf8")) as AppServerAccess;
const request = JSON.parse(json) as string[] | (AccessLogOptions & { requests?: true });
process.env["TMPDIR"] = join(folder, "tmp");

void runCommand(async () => {
  if (Array.isArray(request)) return execInApp(access, request);
  if (request.requests) return (await printAccessLogs(access.servers, access.sshAccess, request)) ? 0 : 1;
  return (await printAppLogs(access, request)) ? 0 : 1;
}, 2);
