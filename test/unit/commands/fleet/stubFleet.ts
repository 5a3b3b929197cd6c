import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { FleetProject } from "../../../../commands/fleet/fleetMember.ts";
import type { StatusJson } from "../../../../commands/fleet/inspectMember.ts";

export const HEALTHY_STATUS: StatusJson = {
  servers: [],
  vips: [{ address: "2001:db8::1", holders: ["lb1"] }],
  reportedBy: "lb1",
  backends: [],
  databases: [],
  certificates: [],
  backups: [],
  unreachable: [],
};

const STUB = `#!/bin/sh
action=$1
while [ $# -gt 0 ]; do
  case $1 in --stack) stack=$2 ;; --event-log) events=$2 ;; --dry-run) action=plan ;; esac
  shift
done
echo "$action $stack" >>calls
[ ! -e "$stack.$action" ] || . "./$stack.$action"
changes='"update": 1' servers='{ "name": "lb1", "updates": [] }'
[ ! -e "$stack.applied" ] || changes='"same": 1' servers=
case $action in
  status) echo '${JSON.stringify(HEALTHY_STATUS)}' ;;
  verify) echo '{ "exitCode": 0, "findings": [] }' ;;
  preview) printf '{ "summaryEvent": { "resourceChanges": { %s } } }\\n' "$changes" >>"$events" ;;
  plan) printf '{ "servers": [%s], "summary": "the plan" }' "$servers" ;;
  up | patch) : >"$stack.applied" ;;
esac
`;

/**
 * Creates a project in which a script stands in for both Pulumi and the single-stack commands. The script records its
 * calls in the file `calls`, and first runs the shell code in `STACK.ACTION`, if that exists.
 */
export function stubFleet(folder: string, stacks: readonly string[]): FleetProject {
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "pulumi"), STUB, { mode: 0o755 });
  writeFileSync(join(folder, "Pulumi.yaml"), "name: ha-cluster\n");
  for (const stack of stacks)
    writeFileSync(join(folder, `Pulumi.${stack}.yaml`), `config:\n  openstack:cloud: ${stack}\n`);
  return { folder, env: { PATH: `${folder}:/usr/bin:/bin`, HOME: folder }, cli: [join(folder, "pulumi")] };
}
