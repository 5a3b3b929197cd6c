import * as pulumi from "@pulumi/pulumi";
import type { ExistingHost, SshLogin } from "../../core/hosts/hosts.ts";
import {
  requireExistingHost,
  type Plan,
  type InternalServer,
  type PlannedLoadBalancer,
  listServers,
} from "../../core/plan/plan.ts";
import { renderBalancerAdoptionSettings } from "../../core/hosts/render/existing.ts";
import { renderAppHostAdoptionSettings } from "../../core/tiers/app/render/adoption.ts";
import { renderServerFiles } from "../../core/push/render/serverFiles.ts";
import type { SampleAppFiles } from "../../core/tiers/app/samples.ts";
import type { SshConnection, Machine, MachineSource } from "./machine.ts";

/** Provides existing hosts as the stack's servers. Creates no cloud resources and calls no cloud provider. */
export class ExistingMachines implements MachineSource {
  readonly clientKey: pulumi.Output<string>;
  readonly knownHosts: string[];
  readonly shared: pulumi.Resource[] = [];
  private readonly plan: Plan;
  private readonly privateKey: string;
  private readonly samples: SampleAppFiles;

  /** @param privateKey the plain-text key that logs in to every host and jump host */
  constructor(plan: Plan, privateKey: string, samples: SampleAppFiles) {
    this.plan = plan;
    this.privateKey = privateKey;
    this.samples = samples;
    this.clientKey = pulumi.secret(privateKey);
    this.knownHosts = [...new Set(listServers(plan).flatMap((node) => knownHostsLines(requireExistingHost(node))))];
  }

  loadBalancer(node: PlannedLoadBalancer): Machine {
    return this.machine(requireExistingHost(node), renderBalancerAdoptionSettings(this.plan, node));
  }

  internalServer(node: InternalServer): Machine {
    if (node.role !== "app-server") throw new Error("databases and stores cannot be managed on existing hosts");
    return this.machine(
      requireExistingHost(node),
      renderAppHostAdoptionSettings(node, renderServerFiles(this.plan, node, this.samples)),
    );
  }

  private machine({ login, jump }: ExistingHost, settings: string): Machine {
    return {
      id: login.hostKey,
      ssh: { ...this.connectionTo(login), ...(jump && { jump: this.connectionTo(jump) }) },
      adoption: { script: "adopt.sh", stdin: settings, releaseScript: "leave.sh" },
    };
  }

  private connectionTo({ host, port, user, hostKey }: SshLogin): SshConnection {
    return { host, port, user, hostKey, privateKey: this.privateKey };
  }
}

function knownHostsLines({ login, jump }: ExistingHost): string[] {
  return [login, ...(jump ? [jump] : [])].map(({ host, port, hostKey }) => {
    const [type, key] = hostKey.split(/\s+/);
    return `${port === 22 ? host : `[${host}]:${port}`} ${type} ${key}`;
  });
}
