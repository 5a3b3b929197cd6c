import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import { loginOf } from "../../core/diff/logins";
import { CUSTOMER, FIRST_HOST_KEY, markOf, whose } from "../../core/plan/serverMetadata";
import type { CloudPlan } from "../../core/plan/plan";
import type { Server } from "../../core/plan/servers";
import { fingerprint, type KeyPair } from "../../core/secrets/openssh";
import { SOON } from "./timeouts";

interface NovaServerArgs {
  plan: CloudPlan;
  server: Server;
  image: { imageName: string } | { imageId: string };
  /** Its identity until it is given its own, so that no connection to it ever has to trust blindly. */
  hostKey: KeyPair;
  /** Who logs in, and with which key. */
  user: string;
  publicKey: string;
  /** None for a server that has no equals. */
  serverGroup: pulumi.Input<string> | undefined;
  /** Commands by which its network is whole before the first push; undefined where Nova's word is enough. */
  firstNetwork: string | undefined;
  /** In the order of the machine's interfaces. */
  ports: PortArgs[];
  /** Whether nothing may replace it. */
  held: boolean;
  /** Whether it is to be made anew where the file says otherwise than what it was made of. */
  anew: boolean;
  /** Whether it keeps its flavor for now, whatever the file says. */
  waits: boolean;
  /** What it waits for before it is changed. */
  before: pulumi.Resource[];
}

export interface PortArgs {
  /** What the port is called beside its machine, e.g. `external`. */
  name: string;
  networkId: pulumi.Input<string>;
  securityGroup: pulumi.Input<string>;
  fixedIps: { subnetId: pulumi.Input<string>; ipAddress: string }[];
  /** Addresses that the hypervisor's ACL lets the port use besides its own. */
  allowedAddresses: string[];
  /** What has to be done before it is changed. */
  waitsFor: pulumi.Resource[];
}

const IMAGE = ["imageName", "imageId"];

// Key pairs of earlier releases: Nova shows their name as long as the server lives.
const FOR_NEW_ONES = [...IMAGE, "userData", "metadata", "keyPair", "schedulerHints", "availabilityZone"];

/** One server of Nova with its Neutron ports. */
export class NovaServer extends pulumi.ComponentResource {
  /** The server's id in Nova. */
  readonly serverId: pulumi.Output<string>;
  /** As Nova has it; undefined where a run for other targets has not made the server. */
  readonly metadata: pulumi.Output<Record<string, unknown> | undefined>;
  /** In the order in which they were asked for. */
  readonly ports: pulumi.Resource[];

  constructor(name: string, args: NovaServerArgs, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:openstack:Machine", name, {}, opts);
    const { server } = args;
    const ports = args.ports.map(
      (port) =>
        new openstack.networking.Port(
          `${name}-${port.name}`,
          {
            name: `${server.hostname}-${port.name}`,
            description: markOf(args.plan),
            networkId: port.networkId,
            adminStateUp: true,
            securityGroupIds: [port.securityGroup],
            fixedIps: port.fixedIps,
            allowedAddressPairs: port.allowedAddresses.map((ipAddress) => ({ ipAddress })),
          },
          { parent: this, dependsOn: port.waitsFor, customTimeouts: SOON },
        ),
    );
    const instance = new openstack.compute.Instance(
      name,
      {
        name: server.hostname,
        ...args.image,
        flavorName: server.flavor,
        availabilityZone: server.availabilityZone,
        networks: ports.map((port) => ({ port: port.id })),
        ...(args.serverGroup !== undefined && { schedulerHints: [{ group: args.serverGroup }] }),
        configDrive: true,
        powerState: "active",
        userData: pulumi.secret(userData(args)),
        // As the user data is encrypted in the state; see core/diff/parseServer.ts.
        metadata: {
          sshUser: loginOf(args.plan),
          [CUSTOMER]: whose(args.plan),
          [FIRST_HOST_KEY]: fingerprint(args.hostKey.publicKey),
        },
      },
      {
        parent: this,
        // What is for new servers: it never replaces one that serves. A server group that somebody deleted is made anew, and
        // a zone may be called otherwise by its provider; whether a server would have to move is asked before (ask.ts). To one
        // that stays, a port that was made anew is attached (operations/verify/reattach.ts); made anew itself it gets what there is.
        ignoreChanges: [
          ...(args.anew ? [] : FOR_NEW_ONES),
          ...(args.held && !args.anew ? ["networks"] : []),
          ...(args.waits ? ["flavorName"] : []),
        ],
        // The provider would rebuild the server in place: a disk emptied under the same id, which nobody is told of.
        ...(args.anew ? { replaceOnChanges: IMAGE } : {}),
        // The server's address is its port's, so the old server has to go first.
        deleteBeforeReplace: true,
        dependsOn: args.before,
      },
    );
    this.ports = ports;
    this.serverId = instance.id;
    this.metadata = instance.allMetadata;
    this.registerOutputs({ serverId: this.serverId });
  }
}

/**
 * cloud-init's cloud-config (JSON is YAML): nothing but the first host key, what Nova doesn't know of the network, and the one that logs in, beside the image's own user or
 * the same; all else is pushed, and shows in a preview. Of root's key, cloud-init makes a refusal unless it is told not to.
 * The key comes by no key pair of Nova's: these belong to the user of the cloud who made them, and no other one sees them.
 */
function userData({
  hostKey,
  user,
  publicKey,
  firstNetwork,
}: Pick<NovaServerArgs, "hostKey" | "user" | "publicKey" | "firstNetwork">): string {
  const login = { name: user, shell: "/bin/bash", lock_passwd: true, sudo: "ALL=(ALL) NOPASSWD:ALL" };
  return `#cloud-config\n${JSON.stringify({
    ...(user === "root"
      ? { disable_root: false, ssh_authorized_keys: [publicKey] }
      : { users: ["default", { ...login, ssh_authorized_keys: [publicKey] }] }),
    ...(firstNetwork !== undefined && {
      bootcmd: [["cloud-init-per", "instance", "ha-cluster-network", "sh", "-c", firstNetwork]],
    }),
    ssh_deletekeys: true,
    ssh_genkeytypes: [],
    ssh_keys: { [`${hostKey.kind}_private`]: hostKey.privateKey, [`${hostKey.kind}_public`]: hostKey.publicKey },
  })}\n`;
}
