import * as pulumi from "@pulumi/pulumi";
import type { PlannedAppServer } from "../plan/plan";
import { appServerFiles, appServerSecretFiles } from "../render/files";
import { internalServer, type InternalServerArgs } from "./internalServer";
import { accountOf } from "../tiers/database/engines";
import { passwordsOf } from "../render/stores";

/** One application server. */
export class AppServer extends pulumi.ComponentResource {
  /** Finished when the application answers its health check. */
  readonly done: pulumi.Resource;

  constructor(name: string, args: InternalServerArgs<PlannedAppServer>, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:index:AppServer", name, {}, opts);
    const { plan, secrets, nodeFiles, change, releases, environments } = args.context;
    const release = releases[args.node.group];
    const { serversNamed } = args.node;
    const { machine, done } = internalServer(this, args, {
      files: appServerFiles(plan, args.node, nodeFiles.samples),
      secrets: appServerSecretFiles(
        plan.database && accountOf(plan.database, secrets.databasePassword(plan.database.user)),
        { ...environments[args.node.group], ...passwordsOf(args.node.uses, secrets) },
        args.node,
      ),
      ...(release && { delivery: { release, supplied: change.supplied.includes(args.node.id) } }),
      ...(args.node.founder && {
        founding: {
          name: `${serversNamed}-founding`,
          script: "app-founding.sh",
          what: "the group has a release",
          founded: change.foundedGroups.includes(serversNamed),
        },
      }),
    });
    this.done = done;
    this.registerOutputs({ serverId: machine.id, internal: args.node.internal });
  }
}
