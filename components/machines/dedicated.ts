import * as pulumi from "@pulumi/pulumi";
import type { Change } from "../../core/diff/change.ts";
import { findDiskInService, getInstalledHostKey } from "../../core/hosts/diff/dedicatedHosts.ts";
import type {
  DedicatedHostsPlan,
  InternalServer,
  Plan,
  PlannedLoadBalancer,
  PlannedServer,
} from "../../core/plan/plan.ts";
import type { DerivedSecrets } from "../../core/secrets/derive.ts";
import type { DedicatedClusterRecord, DedicatedHostRecord } from "../../core/hosts/state/parseDedicatedHosts.ts";
import { DEDICATED_CLUSTER_TYPE, DEDICATED_HOST_TYPE } from "../../core/state/resources.ts";
import { formatDiskArguments } from "../../core/tiers/storage/storage.ts";
import type { BeforeServerStopHook, Machine, SshConnection } from "./machine.ts";
import { OwnedMachines } from "./owned.ts";
import type { HostServer } from "../../core/plan/servers.ts";

/** Records what the name and the subnet of an internal Neutron network would tell the next run. */
export function recordCluster(
  name: string,
  { customer, clusterName, internal }: Plan,
  parent: pulumi.Resource,
): pulumi.Resource {
  const record: DedicatedClusterRecord = { customer, clusterName, internalCidr: internal.builtAs };
  return new pulumi.ComponentResource(DEDICATED_CLUSTER_TYPE, `${name}-hosts`, record, { parent });
}

/** Empty hosts that the operator installed. Components record what a cloud's resources would tell the next run. */
export class DedicatedMachines extends OwnedMachines {
  declare protected readonly plan: DedicatedHostsPlan;
  readonly knownHosts = this.listKnownHosts();
  readonly shared: pulumi.Resource[] = [];
  private readonly change: Change;
  /** Whether this `pulumi up` uses `--target`, and so configures no new host. */
  private readonly inPart: boolean;

  constructor(
    name: string,
    plan: DedicatedHostsPlan,
    change: Change,
    inPart: boolean,
    secrets: DerivedSecrets,
    parent: pulumi.Resource,
  ) {
    super(plan, secrets);
    this.change = change;
    this.inPart = inPart;
    this.records.push(recordCluster(name, plan, parent));
  }

  host(node: HostServer, before: BeforeServerStopHook, parent: pulumi.Resource): Machine {
    return this.declareHost(node, this.connectionTo(node.id, { host: node.address }), before, parent);
  }

  loadBalancer(node: PlannedLoadBalancer, before: BeforeServerStopHook, parent: pulumi.Resource): Machine {
    return this.declareHost(node, this.connectionTo(node.id, { host: node.external.ipv4 }), before, parent);
  }

  internalServer(
    node: InternalServer,
    jump: SshConnection | undefined,
    before: BeforeServerStopHook,
    parent: pulumi.Resource,
  ): Machine {
    const ssh = this.connectionTo(node.id, { host: node.internal, ...(jump && { jump }) });
    return this.declareHost(node, ssh, before, parent);
  }

  override connectionTo(...args: Parameters<OwnedMachines["connectionTo"]>): SshConnection {
    return { ...super.connectionTo(...args), confirmsNetworkChanges: true };
  }

  private declareHost(
    node: PlannedServer,
    ssh: SshConnection,
    before: BeforeServerStopHook,
    parent: pulumi.Resource,
  ): Machine {
    const { fingerprint, isUntouched } = getInstalledHostKey(this.plan, this.change, node.id);
    const external = node.role === "load-balancer" ? [node.external.ipv4, node.external.ipv6 ?? []].flat() : undefined;
    const { volume } = node;
    const disk = volume?.disk && { ...volume.disk, path: findDiskInService(this.change, node.id) ?? volume.disk.path };
    const record: DedicatedHostRecord = {
      ...(disk && { disk: disk.path }),
      fingerprint: fingerprint!,
      hostname: node.hostname,
      zone: node.availabilityZone,
      addresses:
        node.role === "host"
          ? { external: [node.address] }
          : { ...(external && { external }), internal: [node.internal] },
    };
    this.records.push(new pulumi.ComponentResource(DEDICATED_HOST_TYPE, node.id, record, { parent }));
    return {
      id: record.fingerprint,
      ssh,
      prerequisites: before(ssh),
      ...(disk && { volumeArguments: pulumi.output(formatDiskArguments(disk, volume.size)) }),
      // With the fingerprint in its input, the step runs again after a reinstallation.
      adoption: { script: "claim-host.sh", stdin: record.fingerprint, releaseScript: "release-host.sh" },
      ...(isUntouched && !this.inPart && { firstHostKey: pulumi.output(fingerprint) }),
    };
  }
}
