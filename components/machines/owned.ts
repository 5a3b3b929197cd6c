import * as pulumi from "@pulumi/pulumi";
import type { FloatingIps } from "../../core/config/spec.ts";
import { listInternalServers, type Plan } from "../../core/plan/plan.ts";
import type { DerivedSecrets } from "../../core/secrets/derive.ts";
import { formatSshUserAndKeyVersions, parseSshUserAndKeyVersions } from "../../core/state/login.ts";
import type { BeforeServerStopHook, HostMachine, MachineSource, SshConnection } from "./machine.ts";
import type { HostServer } from "../../core/plan/servers.ts";

/** A source of servers that ha-cluster manages entirely. Their SSH keys are derived from the root secret. */
export abstract class OwnedMachines implements MachineSource {
  readonly clientKey: pulumi.Output<string>;
  abstract readonly knownHosts: MachineSource["knownHosts"];
  abstract readonly shared: pulumi.Resource[];
  /** The components without children whose inputs the next run reads. */
  readonly records: pulumi.Resource[] = [];
  protected readonly plan: Plan;
  protected readonly secrets: DerivedSecrets;

  constructor(plan: Plan, secrets: DerivedSecrets) {
    this.plan = plan;
    this.secrets = secrets;
    this.clientKey = pulumi.secret(secrets.clientKey().privateKey);
  }

  abstract host(node: HostServer, before: BeforeServerStopHook, parent: pulumi.Resource): HostMachine;

  abstract loadBalancer(...args: Parameters<MachineSource["loadBalancer"]>): ReturnType<MachineSource["loadBalancer"]>;

  abstract internalServer(
    ...args: Parameters<MachineSource["internalServer"]>
  ): ReturnType<MachineSource["internalServer"]>;

  /**
   * @param login the server's current SSH user and key versions, if they differ from the stack file; see
   * core/diff/logins.ts
   */
  connectionTo(
    id: string,
    route: Pick<SshConnection, "host" | "jump">,
    login = formatSshUserAndKeyVersions(this.plan),
  ): SshConnection {
    const { user, sshKey, hostKeys } = parseSshUserAndKeyVersions(login);
    const { publicKey: hostKey } = this.secrets.hostKey(id, hostKeys);
    return { ...route, user, login, hostKey, privateKey: this.secrets.clientKey(sshKey).pkcs8 };
  }

  protected listKnownHosts(floatingIps: FloatingIps = {}): string[] {
    const names = [
      ...(this.plan.hosts ?? []).map(({ id, address }) => ({ id, addresses: [floatingIps[address] ?? address] })),
      ...this.plan.loadBalancers.map(({ id, external }) => ({
        id,
        addresses: [floatingIps[external.ipv4] ?? external.ipv4, external.ipv6],
      })),
      ...listInternalServers(this.plan).map(({ id, internal }) => ({ id, addresses: [internal] })),
    ];
    return names.map(({ id, addresses }) => {
      const known = addresses.filter((address) => address !== undefined).join(",");
      return `${known} ${this.secrets.hostKey(id).publicKey}`;
    });
  }
}
