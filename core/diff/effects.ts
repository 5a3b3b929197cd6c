import { bootVolumeChangeEffects } from "../base/bootVolume.ts";
import { APP_SETTING_CHANGE_EFFECTS } from "../tiers/app/effects.ts";
import {
  defineStackKeyEffect,
  IMAGE_CHANGE_EFFECT,
  type StackKeyEffect,
  describeSshSettingChanges,
} from "../base/effect.ts";
import { BACKUP_SETTING_CHANGE_EFFECTS } from "../tiers/backup/schema.ts";
import { ENGINE_SETTING_CHANGE_EFFECTS } from "../tiers/database/schema.ts";
import { STORE_SETTING_CHANGE_EFFECTS } from "../tiers/store/schema.ts";
import { DATABASE_ACCESS_CHANGE_EFFECTS } from "../tiers/database/users/schema.ts";
import { STORAGE_SETTING_CHANGE_EFFECTS } from "../tiers/storage/schema.ts";
import { HAPROXY_OPTION_CHANGE_EFFECTS } from "../tiers/balancer/diff/haproxyEffects.ts";
import { MONITORING_CHANGE_EFFECTS } from "../tiers/monitoring/schema.ts";

/** The effect of changing each stack key on a running cluster. `<name>` is any name that the operator chooses. */
export const STACK_KEY_EFFECTS: Record<string, StackKeyEffect> = {
  customer: {
    effect: "refused",
    details:
      "Changing `customer` is allowed only if `clusterName` is set to the original customer name, and the cluster has no `storage`. Cloud resources and HAProxy servers are then renamed, the load balancers hand over their VIPs and the applications restart. Renaming only the Pulumi stack changes nothing",
  },
  clusterName: {
    effect: "refused",
    details: "OpenStack server groups and the database cluster cannot be renamed after creation",
  },

  "machines.source": {
    effect: "refused",
    details: "Another source of servers requires a new stack",
  },
  "machines.hostKeys.<name>": defineStackKeyEffect(
    "replace",
    "A new fingerprint means that the host was reinstalled. Only `ha-cluster replace` configures it again, after checking the other servers",
  ),
  "machines.privateKey": defineStackKeyEffect(
    "nothing",
    "ha-cluster logs in with the new SSH key, so authorize that key on the hosts first",
  ),
  "machines.configureIpv6": defineStackKeyEffect(
    "handover",
    "ha-cluster starts or stops managing the hosts' own IPv6 addresses",
  ),
  "machines.acceptLostRules": defineStackKeyEffect(
    "nothing",
    "The list of accepted rule losses is read only before ha-cluster first replaces a host's HAProxy and keepalived configuration",
  ),
  "machines.loadBalancers.<name>.hostname": defineStackKeyEffect(
    "handover",
    "The load balancer's host name is updated in keepalived.conf",
  ),
  "machines.loadBalancers.<name>.release": defineStackKeyEffect(
    "handover",
    "The load balancer's configuration files are regenerated for the new operating system release",
  ),
  "machines.loadBalancers.<name>.external.ipv4": defineStackKeyEffect(
    "handover",
    "The stack file must match the host's external IPv4 address. Stop keepalived and change the address on the host first",
  ),
  "machines.loadBalancers.<name>.external.ipv6": defineStackKeyEffect(
    "handover",
    "Set the load balancer's own IPv6 address when you enable IPv6 for the cluster",
  ),
  "machines.loadBalancers.<name>.internal": defineStackKeyEffect(
    "handover",
    "The stack file must match the host's internal address. Stop keepalived and change the address on the host first",
  ),
  ...describeSshSettingChanges("machines.loadBalancers.<name>", "handover"),
  "ownConfig.folder": defineStackKeyEffect(
    "reload",
    "Changed files are applied to one host at a time, without moving the VIPs. Adding or removing `ownConfig` is refused",
  ),
  "ownConfig.secrets.<name>": defineStackKeyEffect(
    "reload",
    "While the hosts have different VRRP passwords, each of them holds the VIPs",
  ),
  "ownConfig.ipv6Ports": defineStackKeyEffect("reload", ""),

  "datacenters.<name>.availabilityZone": {
    effect: "replace",
    details:
      "Nothing changes if Nova reports that the servers are already in the new availability zone, as after a provider renames its zones. Servers listed in `mayReplace` move if the new zone has no other server of their role by then, or has spare capacity. Otherwise the change is refused",
  },
  "datacenters.<name>.slot": {
    effect: "refused",
    details:
      "A datacenter's slot number determines its servers' IP addresses, and cannot be changed once the datacenter has servers",
  },
  "datacenters.<name>.witness": {
    effect: "refused",
    details:
      "To convert a deployed datacenter to or from a quorum witness, remove it in one `pulumi up` and add it again in the next. See [Witness](witness.md)",
  },
  "quorumRisk.acceptedBy": { effect: "nothing", details: "" },
  "quorumRisk.on": { effect: "nothing", details: "" },
  acceptSharedZone: { effect: "nothing", details: "The key is used only to validate the datacenters' zones" },

  "external.network": {
    effect: "refused",
    details:
      "The load balancers' Neutron ports cannot move to a different external network. Create a new stack instead",
  },
  "external.routed": { effect: "refused", details: "Switching the network mode requires a new stack" },
  "external.ipv4.cidr": {
    effect: "handover",
    details:
      "One `pulumi up` can move the cluster to another subnet of the same external network: the load balancers first have both their old and new addresses, then only the new ones. With `external.routed`, a change is refused. See [Change a cluster](change-a-cluster.md)",
  },
  "external.ipv4.gateway": {
    effect: "handover",
    details: "The load balancers' IPv4 default route changes to the new gateway",
  },
  "external.ipv4.loadBalancers": {
    effect: "handover",
    details:
      "Each load balancer first has both its old and new IPv4 address, then only the new one, and SSH switches to the new address. Giving one load balancer the address of another takes two runs of `pulumi up`",
  },
  "external.ipv4.former": {
    effect: "nothing",
    details: "The previous IPv4 subnet is used only to validate the VIP addresses in the stack file",
  },
  "external.ipv6.prefix": {
    effect: "handover",
    details:
      "Add or remove the IPv6 prefix together with the VIPs' `ipv6` addresses. When the prefix changes, the load balancers first have both their old and new addresses, then only the new ones. With `external.routed`, remove the old prefix in a separate run",
  },
  "external.ipv6.gateway": {
    effect: "handover",
    details: "The load balancers' IPv6 default route changes to the new gateway",
  },
  "external.ipv6.firstSubnet": {
    effect: "handover",
    details:
      "Each load balancer first has both its old and new IPv6 address, then only the new one, as for `external.ipv4.loadBalancers`",
  },
  "external.ipv6.subnetPool": {
    effect: "handover",
    details:
      "Adding the key gives every VIP an IPv6 address, and removing `external.ipv6` releases the /64. A different pool name does not change an allocated /64",
  },
  "external.ipv6.slaac": {
    effect: "handover",
    details: "The key must match the Neutron subnet, so change it only together with `external.ipv6.prefix`",
  },
  "external.ipv6.former": {
    effect: "nothing",
    details: "The previous IPv6 prefix is used only to validate the VIP addresses in the stack file",
  },
  "external.reserveVips": {
    effect: "nothing",
    details: "The unattached Neutron ports that reserve the VIP addresses are created or deleted",
  },
  "external.vipRanges": {
    effect: "nothing",
    details: "The allowed VIP ranges are used only to validate the VIP addresses in the stack file",
  },
  "internal.cidr": {
    effect: "handover",
    details:
      "The internal network can be enlarged to one that contains the current network: servers keep their addresses, and no database or application restarts. Any other network is refused. See [Change a cluster](change-a-cluster.md)",
  },
  "internal.builtAs": {
    effect: "refused",
    details: "The original internal subnet cannot be changed, because the servers' IP addresses are calculated from it",
  },
  "internal.gateway": {
    effect: "refused",
    details: "The router cannot be added, moved or removed after the cluster is created",
  },
  "internal.vip": {
    effect: "restart",
    details:
      "In one `pulumi up`, the load balancers add the new internal VIP, databases and applications switch to it one at a time, and the old VIP is removed. See [Change a cluster](change-a-cluster.md)",
  },

  "vips.<name>.ipv4": {
    effect: "handover",
    details: "Clients that still connect to the VIP's old IPv4 address get no response",
  },
  "vips.<name>.ipv6": {
    effect: "handover",
    details:
      "Adding an IPv6 address makes the VIP reachable over IPv6. Clients that still connect to a removed address get no response",
  },
  "vips.<name>.slot": {
    effect: "handover",
    details: "The VIP gets the public addresses of the new slot. The floating IP of a slot without a VIP is released",
  },
  "vips.<name>.primary": {
    effect: "handover",
    details:
      "Changing the primary VIP does not affect clients, because the load balancers still exchange VRRP advertisements on the internal network",
  },
  "vips.<name>.advertised": {
    effect: "handover",
    details: "Changing which VIPs are listed in VRRP advertisements does not affect clients",
  },

  "services.<name>.vips": { effect: "handover", details: "" },
  "services.<name>.http": {
    effect: "handover",
    details: "Clients that still connect to the old HTTP port get no response",
  },
  "services.<name>.https": {
    effect: "handover",
    details: "Clients that still connect to the old HTTPS port get no response",
  },
  "services.<name>.tcp": {
    effect: "handover",
    details: "Clients that still connect to the old TCP port get no response",
  },
  "services.<name>.certificate": { effect: "handover", details: "" },
  "services.<name>.servers": {
    effect: "handover",
    details:
      "A service can only switch to an application group that has a deployed server. Add a new group, run `pulumi up` and deploy the application to it first",
  },
  "services.<name>.healthCheck": {
    effect: "handover",
    details:
      "Application servers that fail the new health check are taken out of rotation. The change is refused if all of them fail. The health check and the application release can change together",
  },
  "services.<name>.healthCheck.path": {
    effect: "handover",
    details:
      "Application servers that fail the health check at the new path are taken out of rotation; see `healthCheck`",
  },
  "services.<name>.healthCheck.host": {
    effect: "handover",
    details:
      "Application servers that fail the health check with the new Host header are taken out of rotation; see `healthCheck`",
  },
  "services.<name>.healthCheck.status": {
    effect: "handover",
    details:
      "Application servers that do not return the expected HTTP status are taken out of rotation; see `healthCheck`",
  },
  "services.<name>.healthCheck.send": { effect: "handover", details: "See `healthCheck`" },
  "services.<name>.healthCheck.expect": { effect: "handover", details: "See `healthCheck`" },
  "services.<name>.healthCheck.interval": {
    effect: "handover",
    details: "With a longer health check interval, rollouts wait longer for each application server",
  },
  "services.<name>.healthCheck.timeout": {
    effect: "handover",
    details: "The new health check timeout is refused if no application server responds within it",
  },
  "services.<name>.healthCheck.rise": {
    effect: "handover",
    details: "If more successful health checks are required, rollouts wait longer for each application server",
  },
  "services.<name>.healthCheck.fall": {
    effect: "handover",
    details: "If more failed health checks are required, an application server drains longer before it is stopped",
  },
  "services.<name>.hosts": {
    effect: "handover",
    details: "HTTP requests for a removed host name go to another matching service or get a 404",
  },
  "services.<name>.paths": {
    effect: "handover",
    details: "HTTP requests for a removed URL path go to another matching service or get a 404",
  },
  "services.<name>.redirect": { effect: "handover", details: "" },
  "services.<name>.timeouts.server": {
    effect: "restart",
    details:
      "The load balancers hand over. If the longest value among a group's services changes, its applications drain and restart one at a time",
  },
  "services.<name>.timeouts.tunnel": { effect: "handover", details: "" },
  "services.<name>.timeouts.queue": {
    effect: "restart",
    details:
      "The load balancers hand over. If the longest value among a group's services changes, its applications drain and restart one at a time",
  },
  "services.<name>.maxConnectionsPerServer": {
    effect: "handover",
    details: "Changing the per-server connection limit does not close open connections",
  },
  "services.<name>.maxUploadsPerClient": {
    effect: "handover",
    details: "Changing the per-client upload limit does not interrupt uploads in progress",
  },
  "services.<name>.underscoresInHeaders": {
    effect: "handover",
    details: "`underscoresInHeaders` has no effect with HAProxy older than 2.4",
  },
  "services.<name>.trustedProxies": { effect: "handover", details: "" },
  "services.<name>.sni": { effect: "handover", details: "" },
  ...HAPROXY_OPTION_CHANGE_EFFECTS,

  "clients.connections": {
    effect: "handover",
    details: "Changing the per-client connection limit does not close open connections",
  },
  "clients.abortOnClose": { effect: "handover", details: "" },
  "clients.unlimited": { effect: "handover", details: "" },

  "certificates.<name>.certificate": { effect: "handover", details: "" },
  "certificates.<name>.privateKey": { effect: "handover", details: "" },
  "certificates.<name>.acme.domains": {
    effect: "handover",
    details: "The current certificate is served until the CA has issued a new one",
  },
  "certificates.<name>.acme.email": { effect: "reload", details: "An existing ACME account keeps its contact address" },
  "certificates.<name>.acme.directory": {
    effect: "reload",
    details: "The current certificate is served until the new CA has issued one",
  },

  "loadBalancers.flavor": {
    effect: "stop",
    details: "Nova resizes one load balancer at a time, while another one holds the VIPs",
  },
  ...bootVolumeChangeEffects("loadBalancers"),
  "loadBalancers.image": IMAGE_CHANGE_EFFECT,
  "loadBalancers.packages.haproxy": { effect: "handover", details: "" },
  "loadBalancers.packages.keepalived": { effect: "handover", details: "" },
  ...APP_SETTING_CHANGE_EFFECTS,
  ...STORE_SETTING_CHANGE_EFFECTS,
  ...STORAGE_SETTING_CHANGE_EFFECTS,
  "database.engine": {
    effect: "refused",
    details: "Data is not converted between database engines. Create a new stack and migrate the data",
  },
  ...ENGINE_SETTING_CHANGE_EFFECTS,
  "database.port": {
    effect: "restart",
    details:
      "In one `pulumi up`, the load balancers listen on both the old and new database port, the applications switch one at a time, and the old port is closed. See [Change a cluster](change-a-cluster.md)",
  },
  "database.readPort": {
    effect: "restart",
    details:
      "The load balancers open the new read-only database port and route the old port to the writer node. The applications then switch one at a time, and the old port is closed",
  },
  "database.idleTimeout": { effect: "handover", details: "The load balancers get a new haproxy.cfg" },
  "database.diskReserve": {
    effect: "reload",
    details:
      "The database does not restart. Writes stop or resume if the free space is between the old and the new value",
  },
  "database.settings.<name>": {
    effect: "restart",
    details:
      "The database nodes restart, one at a time, only if the setting [cannot change at run time](database-settings.md#how-a-change-is-applied)",
  },
  ...DATABASE_ACCESS_CHANGE_EFFECTS,
  "database.flavor": {
    effect: "stop",
    details:
      "Nova resizes one database server at a time, once the others are synced. Client sessions on the writer node are disconnected",
  },

  ...bootVolumeChangeEffects("database"),
  "database.image": {
    effect: "replace",
    details:
      "The database servers listed in `mayReplace` are recreated one at a time, once the others are synced. An image of a different Debian release is refused unless the database engine supports that upgrade",
  },
  ...BACKUP_SETTING_CHANGE_EFFECTS,

  "vrrp.advertInterval": { effect: "handover", details: "" },
  "vrrp.firstRouterId": {
    effect: "handover",
    details: "Every VRRP router ID that is not set in `vrrp.routerIds` changes; see `vrrp.routerIds.ipv4`",
  },
  "vrrp.routerIds.ipv4": {
    effect: "handover",
    details:
      "If all three VRRP router IDs change, `pulumi up` applies them in two steps, so that the load balancers always share one working VRRP instance",
  },
  "vrrp.routerIds.ipv6": {
    effect: "handover",
    details: "Changing all three VRRP router IDs at once takes two steps; see `vrrp.routerIds.ipv4`",
  },
  "vrrp.routerIds.internal": {
    effect: "handover",
    details: "Changing all three VRRP router IDs at once takes two steps; see `vrrp.routerIds.ipv4`",
  },
  "vrrp.version": { effect: "handover", details: "" },
  "vrrp.authentication": { effect: "handover", details: "" },
  "vrrp.password": { effect: "handover", details: "" },
  "vrrp.extraLines.ipv4": { effect: "handover", details: "" },
  "vrrp.extraLines.ipv6": { effect: "handover", details: "" },
  "vrrp.extraLines.internal": { effect: "handover", details: "" },
  "vrrp.transport": {
    effect: "handover",
    details:
      "`pulumi up` switches VRRP between unicast and multicast in two steps, or in one step if the cluster has IPv6, whose VRRP instance always uses unicast. The change is refused on existing hosts without IPv6",
  },

  "ssh.user": {
    effect: "reload",
    details:
      "ha-cluster logs in to each running server as the old SSH user and creates the new user. The old user remains until you remove it. See [Change a cluster](change-a-cluster.md)",
  },
  "ssh.allowedFrom": {
    effect: "reload",
    details: "The networks allowed to use SSH must still include the machine that runs `pulumi up`",
  },
  "ssh.authorizedKeys.<name>": {
    effect: "reload",
    details:
      "The operator's SSH key is added to or removed from every server. Open SSH sessions continue. See [Rotate secrets](rotate-secrets.md#add-or-remove-an-operators-ssh-key)",
  },
  "monitoring.from": {
    effect: "handover",
    details: "HAProxy starts or stops listening for monitoring requests on the load balancers' external addresses",
  },
  ...MONITORING_CHANGE_EFFECTS,
  "interfaces.external": {
    effect: "refused",
    details:
      "Deployed servers keep their interface names. A server rejects a configuration that names an interface it does not have",
  },
  "interfaces.internal": {
    effect: "refused",
    details:
      "Deployed servers keep their interface names. A server rejects a configuration that names an interface it does not have",
  },
  "interfaces.server": {
    effect: "refused",
    details:
      "Deployed servers keep their interface names. A server rejects a configuration that names an interface it does not have",
  },
  image: IMAGE_CHANGE_EFFECT,
  nameservers: { effect: "reload", details: "" },
  mayDelete: {
    effect: "nothing",
    details:
      "`mayDelete` deletes nothing by itself. It permits deleting the listed servers once you remove them from the stack file",
  },
  mayReplace: {
    effect: "nothing",
    details:
      "A server listed in `mayReplace` is recreated only if its image, boot volume or availability zone differs from the stack file",
  },
  mayDestroy: {
    effect: "nothing",
    details: "`mayDestroy` deletes nothing by itself. It permits `pulumi destroy` until the next `pulumi up`",
  },
  "secretVersions.databasePassword": {
    effect: "restart",
    details:
      "In one `pulumi up`, databases and data stores accept both the old and new password, the applications switch one at a time, and the old password is revoked. With `database.tls`, the certificates are also rotated and the databases restart. See [Rotate secrets](rotate-secrets.md#rotate-the-database-password)",
  },
  "secretVersions.sshKey": {
    effect: "reload",
    details:
      "In one `pulumi up`, the new deployment SSH key is authorized on every server, and then the old key is revoked. See [Rotate secrets](rotate-secrets.md#rotate-the-deployment-ssh-key)",
  },
  "secretVersions.hostKeys": {
    effect: "reload",
    details:
      "In one `pulumi up`, every server gets a new SSH host key, and then the old key is removed. See [Rotate secrets](rotate-secrets.md#rotate-the-host-keys)",
  },
  "secretVersions.vrrpPassword": {
    effect: "handover",
    details:
      "While the VRRP password is rotated, the load balancers communicate through a VRRP instance that uses no password. The rotation is refused on existing hosts without IPv6, which have no such instance",
  },
  rootSecret: {
    effect: "restart",
    details:
      "One `pulumi up` rotates every key and password derived from `rootSecret`, like changing all `secretVersions`. The change is refused unless `formerRootSecret` is set to the old value. See [Rotate secrets](rotate-secrets.md#rotate-the-root-secret)",
  },
  formerRootSecret: { effect: "nothing", details: "`formerRootSecret` is used only while `rootSecret` is rotated" },
};
