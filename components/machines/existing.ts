import * as pulumi from "@pulumi/pulumi";
import type { ExistingHost, Login } from "../../core/config/hosts";
import { hostOf, type Plan, type InternalServer, type PlannedLoadBalancer, serversOf } from "../../core/plan/plan";
import { renderAdoption, renderAppAdoption } from "../../core/render/existing";
import { filesOf } from "../../core/render/files";
import type { Samples } from "../../core/tiers/app/samples";
import type { Door, Machine, MachineSource } from "./machine";

/** Hosts that somebody else built. Nothing is made in any cloud, nor is a provider asked. */
export class ExistingMachines implements MachineSource {
  readonly clientKey: pulumi.Output<string>;
  readonly knownHosts: string[];
  readonly shared: pulumi.Resource[] = [];

  /** @param privateKey logs in to every host and jump host, in the clear */
  constructor(
    private readonly plan: Plan,
    private readonly privateKey: string,
    private readonly samples: Samples,
  ) {
    this.clientKey = pulumi.secret(privateKey);
    this.knownHosts = [...new Set(serversOf(plan).flatMap((node) => knownHosts(hostOf(node))))];
  }

  loadBalancer(node: PlannedLoadBalancer): Machine {
    return this.machine(hostOf(node), renderAdoption(this.plan, node));
  }

  internalServer(node: InternalServer): Machine {
    if (node.role !== "app-server")
      throw new Error("databases and stores behind load balancers that exist are somebody else's");
    return this.machine(hostOf(node), renderAppAdoption(node, filesOf(this.plan, node, this.samples)));
  }

  private machine({ login, jump }: ExistingHost, adoption: string): Machine {
    return { id: login.hostKey, door: { ...this.door(login), ...(jump && { jump: this.door(jump) }) }, adoption };
  }

  private door({ host, port, user, hostKey }: Login): Door {
    return { host, port, user, hostKey, privateKey: this.privateKey };
  }
}

function knownHosts({ login, jump }: ExistingHost): string[] {
  return [login, ...(jump ? [jump] : [])].map(({ host, port, hostKey }) => {
    const [type, key] = hostKey.split(/\s+/);
    return `${port === 22 ? host : `[${host}]:${port}`} ${type} ${key}`;
  });
}
