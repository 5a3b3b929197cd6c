import * as pulumi from "@pulumi/pulumi";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import type { Change } from "../../core/diff/change.ts";
import type { InternalServer, Plan, PlannedLoadBalancer } from "../../core/plan/plan.ts";
import type { HostServer } from "../../core/plan/servers.ts";
import type { DerivedSecrets } from "../../core/secrets/derive.ts";
import { withLabel, withTrigger } from "../../core/state/commandText.ts";
import { GUEST_TYPE } from "../../core/state/resources.ts";
import {
  type Guest,
  planGuestRecord,
  renderFirstBootScript,
  renderGuestSettings,
} from "../../core/tiers/compact/diff/guest.ts";
import { formatGuestMachineId } from "../../core/tiers/compact/state/parseGuest.ts";
import type { Host } from "../host.ts";
import { declareRemoteCommand, SSH_CONNECT_ATTEMPTS, sudoPrefix, withTimeout } from "../remote.ts";
import type { BeforeServerStopHook, HostMachine, Machine, SshConnection } from "./machine.ts";
import { OwnedMachines } from "./owned.ts";

export interface CompactMachinesArgs {
  plan: Plan;
  change: Change;
  secrets: DerivedSecrets;
  /** Supplies the hosts. */
  source: OwnedMachines;
  /** The number of this `pulumi up`. */
  run: number;
  /** The text of login.sh. */
  loginScript: string;
}

/** Servers that run as Incus containers, on one host per datacenter. */
export class CompactMachines extends OwnedMachines {
  readonly shared: pulumi.Resource[];
  override readonly records: pulumi.Resource[];
  /** By datacenter. The cluster declares them before any guest. */
  readonly hosts = new Map<string, Host>();
  private readonly args: CompactMachinesArgs;

  constructor(args: CompactMachinesArgs) {
    super(args.plan, args.secrets);
    this.args = args;
    this.shared = args.source.shared;
    this.records = args.source.records;
  }

  get knownHosts(): OwnedMachines["knownHosts"] {
    return this.args.source.knownHosts;
  }

  host(node: HostServer, before: BeforeServerStopHook, parent: pulumi.Resource): HostMachine {
    return this.args.source.host(node, before, parent);
  }

  loadBalancer(node: PlannedLoadBalancer, before: BeforeServerStopHook, parent: pulumi.Resource): Machine {
    const port = this.hosts.get(node.datacenter)!.machine.balancerPort;
    const ssh = this.connectionTo(node.id, { host: port?.declareFloatingIp(parent) ?? node.external.ipv4 });
    const settings = port ? pulumi.interpolate` PORT_MAC=${port.macAddress} PORT_MTU=${port.mtu}` : "";
    return this.declareGuest(node, ssh, before, parent, settings);
  }

  internalServer(
    node: InternalServer,
    jump: SshConnection | undefined,
    before: BeforeServerStopHook,
    parent: pulumi.Resource,
  ): Machine {
    const ssh = this.connectionTo(node.id, { host: node.internal, ...(jump && { jump }) });
    return this.declareGuest(node, ssh, before, parent);
  }

  private declareGuest(
    node: Guest,
    ssh: SshConnection,
    before: BeforeServerStopHook,
    parent: pulumi.Resource,
    portSettings: pulumi.Input<string> = "",
  ): Machine {
    const { plan, change, secrets, run, loginScript } = this.args;
    const { machine: host, ready } = this.hosts.get(node.datacenter)!;
    const record = planGuestRecord(plan, node, change, run);
    const id = pulumi.output(host.id).apply((hostId) => formatGuestMachineId(hostId, record));
    const format = (action: string, settings = ""): string =>
      `${sudoPrefix(host.ssh)}${withTimeout(`${settings}${SERVER_SCRIPTS_DIR}/guest.sh ${action} ${node.id}`)}`;
    // With the machine's ID in its text, the command runs again on a new host.
    const script = pulumi.all([id, portSettings]).apply(([machine, port]) => {
      const command = format("apply", `env ${renderGuestSettings(plan, node, record)}${port} `);
      return withTrigger(withLabel(command, machine), change.pushTriggers.scripts[node.id]);
    });
    const firstBoot = renderFirstBootScript(
      plan,
      node,
      secrets.hostKey(node.id),
      secrets.clientKey().publicKey,
      loginScript,
    );
    const guest = declareRemoteCommand(
      `${node.id}-guest`,
      { script, stdin: pulumi.secret(firstBoot), onDelete: format("delete"), attempts: SSH_CONNECT_ATTEMPTS.booting },
      host,
      { parent, dependsOn: [...ready, ...before(ssh)], deletedWith: host.instance },
    );
    this.records.push(new pulumi.ComponentResource(GUEST_TYPE, node.id, record, { parent, dependsOn: guest }));
    return { id, ssh, prerequisites: [guest] };
  }
}
