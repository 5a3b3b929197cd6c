import { join } from "node:path";
import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import { findInternalSubnet, internalGatewayOf, parseNetworkOrThrow } from "../../core/plan/addresses.ts";
import type { CloudPlan } from "../../core/plan/plan.ts";
import {
  BOOT_VOLUME_METADATA_KEYS,
  CUSTOMER_METADATA_KEY,
  HOST_KEY_METADATA_KEY,
  resourceDescriptionPrefix,
  clusterOwnerLabel,
} from "../../core/plan/serverMetadata.ts";
import type { Server } from "../../core/plan/servers.ts";
import { readScript } from "../../core/push/readNodeFiles.ts";
import { describeCloudInitLogin } from "../../core/push/render/describeCloudInitLogin.ts";
import { sshFingerprint, type KeyPair } from "../../core/secrets/openssh.ts";
import { formatSshUserAndKeyVersions } from "../../core/state/login.ts";
import { NEUTRON_TIMEOUTS } from "./timeouts.ts";

interface NovaServerArgs {
  plan: CloudPlan;
  server: Server;
  /** The Glance ID of the server's image. May be undefined for a deployed server whose image is no longer found. */
  imageId: string | undefined;
  /** The temporary SSH host key that cloud-init installs, so that even the first connection can be verified. */
  hostKey: KeyPair;
  /** The SSH user, who logs in with `publicKey`. */
  user: string;
  publicKey: string;
  /** The ID of the Nova anti-affinity server group. Undefined for the only server of its role. */
  serverGroup: pulumi.Input<string> | undefined;
  /** The server's Neutron ports, in the order of its network interfaces. */
  ports: PortArgs[];
  /** Whether the server must not be replaced. */
  held: boolean;
  /** Whether to recreate the server if its creation-time settings differ from the stack file. */
  mayRecreate: boolean;
  /** Whether the server keeps its current flavor for now, regardless of the stack file. */
  defersResize: boolean;
  /** The resources that must complete before the server is changed. */
  before: pulumi.Resource[];
}

export interface PortArgs {
  /** The suffix that follows the server's name in the Neutron port's name, such as `external`. */
  name: string;
  /** The guest that gets the port, and after which it is named instead. */
  owner?: Server;
  /** The name of the port's network interface on the server. */
  interfaceName: string;
  networkId: pulumi.Input<string>;
  mtu: pulumi.Input<number>;
  securityGroup: pulumi.Input<string>;
  fixedIps: { subnetId: pulumi.Input<string>; ipAddress?: string }[];
  macAddress?: string;
  /** Additional addresses that the port may use (Neutron's allowed address pairs). */
  allowedAddresses: string[];
  /** The resources that must complete before the port is changed. */
  waitsFor: pulumi.Resource[];
}

const IMAGE_INPUT_NAMES = ["imageName", "imageId"];

// keyPair is listed for servers of earlier ha-cluster versions: Nova reports the key pair's name for as long as the server exists.
const CREATE_ONLY_INSTANCE_INPUTS = [
  ...IMAGE_INPUT_NAMES,
  "blockDevices",
  "userData",
  "metadata",
  "keyPair",
  "schedulerHints",
  "availabilityZone",
];

/** One Nova server with its Neutron ports. */
export class NovaServer extends pulumi.ComponentResource {
  /** The server's id in Nova. */
  readonly serverId: pulumi.Output<string>;
  readonly instance: openstack.compute.Instance;
  /** The metadata that Nova reports. Undefined if `pulumi up --target` has not created the server. */
  readonly metadata: pulumi.Output<Record<string, unknown> | undefined>;
  /** The server's Neutron ports, in the order of `args.ports`. */
  readonly ports: openstack.networking.Port[];

  constructor(name: string, args: NovaServerArgs, opts?: pulumi.ComponentResourceOptions) {
    super("ha-cluster:openstack:Machine", name, {}, opts);
    const { server, imageId } = args;
    const ports = args.ports.map(
      (port) =>
        new openstack.networking.Port(
          `${port.owner?.id ?? name}-${port.name}`,
          {
            name: `${(port.owner ?? server).hostname}-${port.name}`,
            description: resourceDescriptionPrefix(args.plan),
            networkId: port.networkId,
            adminStateUp: true,
            securityGroupIds: [port.securityGroup],
            fixedIps: port.fixedIps,
            macAddress: port.macAddress,
            allowedAddressPairs: port.allowedAddresses.map((ipAddress) => ({ ipAddress })),
          },
          { parent: this, dependsOn: port.waitsFor, customTimeouts: NEUTRON_TIMEOUTS },
        ),
    );
    const interfaces = pulumi.output(
      args.ports.map(({ interfaceName, mtu }, index) => ({
        name: interfaceName,
        mtu,
        macAddress: ports[index]!.macAddress,
      })),
    );
    const userData = interfaces.apply((all) => renderUserData(args, firstBootNetworkCommand(args.plan, server, all)));
    const instance = new openstack.compute.Instance(
      name,
      {
        name: server.hostname,
        ...rootDiskInputs(server, imageId),
        flavorName: server.flavor,
        availabilityZone: server.availabilityZone,
        networks: ports.map((port) => ({ port: port.id })),
        ...(args.serverGroup !== undefined && { schedulerHints: [{ group: args.serverGroup }] }),
        configDrive: true,
        powerState: "active",
        userData: pulumi.secret(userData),
        // The metadata repeats the SSH settings of the user data, which is encrypted in the Pulumi state.
        // core/state/parseServer.ts reads them.
        metadata: {
          sshUser: formatSshUserAndKeyVersions(args.plan),
          [CUSTOMER_METADATA_KEY]: clusterOwnerLabel(args.plan),
          [HOST_KEY_METADATA_KEY]: sshFingerprint(args.hostKey.publicKey),
          ...(server.bootVolume && {
            [BOOT_VOLUME_METADATA_KEYS.settings]: JSON.stringify(server.bootVolume),
            [BOOT_VOLUME_METADATA_KEYS.image]: server.image,
            [BOOT_VOLUME_METADATA_KEYS.imageId]: imageId,
          }),
        },
      },
      {
        parent: this,
        // Creation-time settings must never replace a running server: a deleted server group gets a new id, and a
        // provider may rename a zone. queryImagesAndZones checks beforehand whether a server really has to move.
        // `ha-cluster verify --repair` attaches a recreated port to a server that is kept; a recreated server gets the
        // current ports.
        ignoreChanges: [
          ...(args.mayRecreate ? [] : CREATE_ONLY_INSTANCE_INPUTS),
          ...(args.held && !args.mayRecreate ? ["networks"] : []),
          ...(args.defersResize ? ["flavorName"] : []),
        ],
        // Replace the server when its image changes. The provider would otherwise rebuild it in place, which empties
        // the disk but keeps the Nova ID, so Pulumi would not reinstall the configuration.
        ...(args.mayRecreate ? { replaceOnChanges: IMAGE_INPUT_NAMES } : {}),
        // The new server reuses the Neutron port and its IP address, so the old server must be deleted first.
        deleteBeforeReplace: true,
        dependsOn: args.before,
      },
    );
    this.ports = ports;
    this.instance = instance;
    this.serverId = instance.id;
    this.metadata = instance.allMetadata;
    this.registerOutputs({ serverId: this.serverId });
  }
}

/** Nova creates a boot volume together with its server, so a recreated server always starts with a new root disk. */
function rootDiskInputs({ image, bootVolume }: Server, imageId: string | undefined): openstack.compute.InstanceArgs {
  if (!bootVolume) return imageId === undefined ? { imageName: image } : { imageId };
  return {
    blockDevices: [
      {
        bootIndex: 0,
        sourceType: "image",
        uuid: imageId,
        destinationType: "volume",
        volumeSize: bootVolume.size,
        volumeType: bootVolume.type,
        deleteOnTermination: !bootVolume.keep,
      },
    ],
  };
}

/**
 * Renders the cloud-config for cloud-init (JSON is valid YAML). It holds only the first-boot host key, the network
 * setup that Nova lacks, and the login user. Everything else is installed over SSH, so that it shows in a preview.
 *
 * Nova key pairs are not used, because only the cloud user who created one can see it.
 */
function renderUserData({ hostKey, user, publicKey }: NovaServerArgs, networkCommand: string[]): string {
  return `#cloud-config\n${JSON.stringify({
    ...describeCloudInitLogin(user, publicKey),
    ...(networkCommand.length > 0 && {
      bootcmd: [["cloud-init-per", "instance", "ha-cluster-network", ...networkCommand]],
    }),
    ssh_deletekeys: true,
    ssh_genkeytypes: [hostKey.kind],
    ssh_keys: { [`${hostKey.kind}_private`]: hostKey.privateKey, [`${hostKey.kind}_public`]: hostKey.publicKey },
  })}\n`;
}

const SCRIPT_NAME = "first-boot-network.sh";
const RELEASE_PORT_SCRIPT = join(import.meta.dirname, "../../core/tiers/compact/on-demand/release-port.sh");

/**
 * Returns the command that completes a new server's network configuration. Nova's network data lacks the interface
 * names, the other internal subnets and the internal gateway. It also lacks the MTU if a subnet uses DHCP or SLAAC.
 *
 * @param interfaces the server's network interfaces; the internal interface is last
 */
function firstBootNetworkCommand(
  { internal }: CloudPlan,
  server: Server,
  interfaces: readonly { macAddress: string; name: string; mtu: number }[],
): string[] {
  if (server.role === "host")
    return interfaces
      .slice(1)
      .flatMap(({ macAddress }) => ["sh", "-c", readScript(RELEASE_PORT_SCRIPT), "sh", macAddress]);
  const withPrefixOf = (cidr: string): string => `${server.internal}/${parseNetworkOrThrow(cidr).prefixLength}`;
  return [
    "sh",
    "-c",
    readScript(join(import.meta.dirname, "../../core/push/on-demand", SCRIPT_NAME)),
    SCRIPT_NAME,
    withPrefixOf(findInternalSubnet(internal, server.internal)),
    withPrefixOf(internal.cidr),
    server.role === "load-balancer" ? "-" : internalGatewayOf({ internal }),
    ...interfaces.flatMap(({ macAddress, name, mtu }) => [macAddress, name, String(mtu)]),
  ];
}
