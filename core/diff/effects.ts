import { APP_EFFECTS } from "../tiers/app/effects";
import { keyEffect, IMAGE_EFFECT, type KeyEffect, sshKeyEffects } from "../base/effect";
import { BACKUP_EFFECTS } from "../tiers/backup/schema";
import { ENGINE_EFFECTS } from "../tiers/database/schema";
import { STORE_EFFECTS } from "../tiers/store/schema";
import { ACCESS_EFFECTS } from "../tiers/database/users/schema";

/** The effect of changing each stack key on a running cluster. `<name>` is any name that the operator chooses. */
export const EFFECTS: Record<string, KeyEffect> = {
  customer: {
    effect: "refused",
    details:
      "allowed if `clusterName` is set to the original name. Cloud resources and HAProxy servers are then renamed, the load balancers hand over and the applications restart. Renaming only the stack changes nothing",
  },
  clusterName: {
    effect: "refused",
    details: "server groups and the database cluster cannot be renamed after creation",
  },

  "machines.source": { effect: "refused", details: "a different source requires a new stack" },
  "machines.privateKey": keyEffect("nothing", "used for SSH logins; authorize the new key on the hosts first"),
  "machines.configureIpv6": keyEffect("handover", "ha-cluster starts or stops managing the hosts' own IPv6 addresses"),
  "machines.acceptLostRules": keyEffect("nothing", "it is only read for hosts that have not been taken over yet"),
  "machines.loadBalancers.<name>.hostname": keyEffect("handover", "changes the name in keepalived.conf"),
  "machines.loadBalancers.<name>.release": keyEffect(
    "handover",
    "the configuration files are rendered for that OS release",
  ),
  "machines.loadBalancers.<name>.external.ipv4": keyEffect(
    "handover",
    "must match the address on the host; change it there first, with keepalived stopped",
  ),
  "machines.loadBalancers.<name>.external.ipv6": keyEffect("handover", "changed as part of the IPv6 rollout"),
  "machines.loadBalancers.<name>.internal": keyEffect(
    "handover",
    "must match the address on the host; change it there first, with keepalived stopped",
  ),
  ...sshKeyEffects("machines.loadBalancers.<name>", "handover"),

  "datacenters.<name>.availabilityZone": {
    effect: "replace",
    details:
      "no effect if Nova reports that the servers are already in that zone, as after a provider renames its zones. Servers listed in `mayReplace` move if the target zone has no other server of their role by then, or has spare capacity. Otherwise the change is refused",
  },
  "datacenters.<name>.slot": { effect: "refused", details: "a slot cannot be changed once the datacenter has servers" },
  "datacenters.<name>.witness": {
    effect: "refused",
    details:
      "if the datacenter has servers, remove it in one run and add it again in the next. See [Witness](witness.md)",
  },
  "quorumRisk.acceptedBy": { effect: "nothing", details: "" },
  "quorumRisk.on": { effect: "nothing", details: "" },

  "external.network": {
    effect: "refused",
    details: "the load balancers' ports belong to this network; a different network requires a new stack",
  },
  "external.ipv4.cidr": {
    effect: "handover",
    details:
      "can move to another subnet of the same network in one run: the load balancers first hold both addresses, then only the new ones. See [Change a cluster](change-a-cluster.md)",
  },
  "external.ipv4.gateway": { effect: "handover", details: "changes the default route of the load balancers" },
  "external.ipv4.loadBalancers": {
    effect: "handover",
    details:
      "the load balancers first hold both addresses, then only the new ones, and SSH switches to the new addresses. Giving one load balancer the address of another takes two runs",
  },
  "external.ipv4.former": { effect: "nothing", details: "only affects which VIPs pass validation" },
  "external.ipv6.prefix": {
    effect: "handover",
    details:
      "add or remove it together with the VIPs' `ipv6` addresses; changing it works like changing `external.ipv4.cidr`",
  },
  "external.ipv6.gateway": { effect: "handover", details: "changes the IPv6 default route of the load balancers" },
  "external.ipv6.firstSubnet": { effect: "handover", details: "works like changing `external.ipv4.loadBalancers`" },
  "external.ipv6.former": { effect: "nothing", details: "only affects which VIPs pass validation" },
  "external.reserveVips": {
    effect: "nothing",
    details: "creates or deletes the unattached ports that reserve the VIPs",
  },
  "external.vipRanges": { effect: "nothing", details: "only affects which VIPs pass validation" },
  "internal.cidr": {
    effect: "handover",
    details:
      "can be enlarged to a network that contains the current one: all addresses are kept, and no database or application restarts. Any other network is refused. See [Change a cluster](change-a-cluster.md)",
  },
  "internal.builtAs": {
    effect: "refused",
    details: "server addresses are calculated from it, so it cannot be changed after creation",
  },
  "internal.vip": {
    effect: "restart",
    details:
      "in one run, the load balancers add the new address, databases and applications switch one at a time, and the old address is removed. See [Change a cluster](change-a-cluster.md)",
  },

  "vips.<name>.ipv4": { effect: "handover", details: "clients that still use a removed address get no response" },
  "vips.<name>.ipv6": {
    effect: "handover",
    details: "clients that still use a removed address get no response; adding this key rolls out IPv6",
  },
  "vips.<name>.primary": {
    effect: "handover",
    details: "the internal VRRP instance keeps the load balancers in contact, so clients are not affected",
  },
  "vips.<name>.advertised": { effect: "handover", details: "works like changing `primary`; clients are not affected" },

  "services.<name>.vips": { effect: "handover", details: "" },
  "services.<name>.http": { effect: "handover", details: "clients that still use the old port get no response" },
  "services.<name>.https": { effect: "handover", details: "clients that still use the old port get no response" },
  "services.<name>.tcp": { effect: "handover", details: "clients that still use the old port get no response" },
  "services.<name>.certificate": { effect: "handover", details: "" },
  "services.<name>.servers": {
    effect: "handover",
    details:
      "the group must have at least one deployed server. For a new group, first add it, run `pulumi up` and deploy to it",
  },
  "services.<name>.healthCheck": {
    effect: "handover",
    details:
      "servers that fail the new check are taken out of rotation; the push is refused if all of them fail. Can be changed together with the release",
  },
  "services.<name>.healthCheck.path": { effect: "handover", details: "see `healthCheck`" },
  "services.<name>.healthCheck.host": { effect: "handover", details: "see `healthCheck`" },
  "services.<name>.healthCheck.status": { effect: "handover", details: "see `healthCheck`" },
  "services.<name>.healthCheck.interval": {
    effect: "handover",
    details: "rollouts wait correspondingly longer for each server",
  },
  "services.<name>.healthCheck.timeout": {
    effect: "handover",
    details: "the push is refused if no server responds in time",
  },
  "services.<name>.healthCheck.rise": {
    effect: "handover",
    details: "rollouts wait correspondingly longer for each server",
  },
  "services.<name>.healthCheck.fall": {
    effect: "handover",
    details: "a server drains correspondingly longer before it is stopped",
  },
  "services.<name>.hosts": {
    effect: "handover",
    details: "requests for a removed host name reach another service or get a 404",
  },
  "services.<name>.paths": {
    effect: "handover",
    details: "requests for a removed path reach another service or get a 404",
  },
  "services.<name>.redirect": { effect: "handover", details: "" },
  "services.<name>.timeouts.server": { effect: "handover", details: "" },
  "services.<name>.timeouts.tunnel": { effect: "handover", details: "" },
  "services.<name>.timeouts.queue": { effect: "handover", details: "" },
  "services.<name>.maxConnectionsPerServer": { effect: "handover", details: "open connections are kept" },
  "services.<name>.maxUploadsPerClient": { effect: "handover", details: "uploads in progress continue" },
  "services.<name>.underscoresInHeaders": {
    effect: "handover",
    details: "has no effect with HAProxy older than 2.4",
  },
  "services.<name>.trustedProxies": { effect: "handover", details: "" },

  "clients.connections": { effect: "handover", details: "open connections are kept" },
  "clients.abortOnClose": { effect: "handover", details: "" },
  "clients.unlimited": { effect: "handover", details: "" },

  "certificates.<name>.certificate": { effect: "handover", details: "" },
  "certificates.<name>.privateKey": { effect: "handover", details: "" },

  "loadBalancers.flavor": {
    effect: "stop",
    details: "Nova resizes one load balancer at a time, while another one holds the VIPs",
  },
  "loadBalancers.image": IMAGE_EFFECT,
  "loadBalancers.packages.haproxy": { effect: "handover", details: "" },
  "loadBalancers.packages.keepalived": { effect: "handover", details: "" },
  ...APP_EFFECTS,
  ...STORE_EFFECTS,
  "database.engine": {
    effect: "refused",
    details: "data is not converted; create a new stack and migrate the data",
  },
  ...ENGINE_EFFECTS,
  "database.port": {
    effect: "restart",
    details:
      "in one run, the load balancers listen on both ports, the applications switch one at a time, and the old port is closed. See [Change a cluster](change-a-cluster.md)",
  },
  "database.readPort": {
    effect: "restart",
    details:
      "the load balancers open the new port and route the old one to the writer, the applications switch one at a time, and the old port is closed",
  },
  ...ACCESS_EFFECTS,
  "database.flavor": {
    effect: "stop",
    details: "Nova resizes one database at a time, once the others are synced; sessions on the writer are disconnected",
  },

  "database.image": {
    effect: "replace",
    details:
      "the databases listed in `mayReplace` are recreated one at a time, once the others are synced. An image of a different Debian release is refused unless the engine supports that upgrade",
  },
  ...BACKUP_EFFECTS,

  "vrrp.advertInterval": { effect: "handover", details: "" },
  "vrrp.firstRouterId": {
    effect: "handover",
    details: "changes every router ID that is not set explicitly; see `vrrp.routerIds.ipv4`",
  },
  "vrrp.routerIds.ipv4": {
    effect: "handover",
    details:
      "changing all three IDs takes two steps within the run, so that one unchanged instance always keeps the load balancers in contact",
  },
  "vrrp.routerIds.ipv6": { effect: "handover", details: "see `vrrp.routerIds.ipv4`" },
  "vrrp.routerIds.internal": { effect: "handover", details: "see `vrrp.routerIds.ipv4`" },
  "vrrp.version": { effect: "handover", details: "" },
  "vrrp.authentication": { effect: "handover", details: "" },
  "vrrp.password": { effect: "handover", details: "" },
  "vrrp.transport": {
    effect: "handover",
    details:
      "takes two steps within the run, or one with IPv6, whose instance always uses unicast. Refused on IPv4-only existing hosts",
  },

  "ssh.user": {
    effect: "reload",
    details:
      "the new user is created on each running server through the old user's login; the old user remains until you remove it. See [Change a cluster](change-a-cluster.md)",
  },
  "ssh.allowedFrom": { effect: "reload", details: "must still include the machine that runs `pulumi up`" },
  "ssh.authorizedKeys.<name>": {
    effect: "reload",
    details:
      "the key is added to or removed from every server; open sessions continue. See [Rotate secrets](turn-over-secrets.md#add-or-remove-an-operators-ssh-key)",
  },
  "monitoring.from": {
    effect: "handover",
    details: "HAProxy starts or stops listening for monitoring requests on the load balancers' external addresses",
  },
  "interfaces.external": {
    effect: "refused",
    details: "a server without an interface of that name rejects the push; interface names are determined by the image",
  },
  "interfaces.internal": { effect: "refused", details: "see `interfaces.external`" },
  "interfaces.server": { effect: "refused", details: "see `interfaces.external`" },
  image: IMAGE_EFFECT,
  nameservers: { effect: "reload", details: "" },
  mayDelete: { effect: "nothing", details: "only permits deletions that other changes cause" },
  mayReplace: {
    effect: "nothing",
    details: "the listed servers are recreated only if their image or zone differs from the stack file",
  },
  mayDestroy: { effect: "nothing", details: "only permits `pulumi destroy`" },
  "secretVersions.databasePassword": {
    effect: "restart",
    details:
      "in one run, databases and stores accept both passwords, the applications switch one at a time, and the old password is revoked. With `database.tls`, the certificates are also rotated and the databases restart. See [Rotate secrets](turn-over-secrets.md#rotate-the-database-password)",
  },
  "secretVersions.sshKey": {
    effect: "reload",
    details:
      "in one run, the new key is authorized on every server, and then the old key is revoked. See [Rotate secrets](turn-over-secrets.md#rotate-the-deployment-ssh-key)",
  },
  "secretVersions.hostKeys": {
    effect: "reload",
    details:
      "in one run, the new host key is added on every server, and then the old one is removed. See [Rotate secrets](turn-over-secrets.md#rotate-the-host-keys)",
  },
  "secretVersions.vrrpPassword": {
    effect: "handover",
    details:
      "a VRRP instance without a password keeps the load balancers in contact during the rotation. Refused on IPv4-only existing hosts, which have no such instance",
  },
  rootSecret: {
    effect: "restart",
    details:
      "rotates every derived secret in one run, like changing all `secretVersions`. Refused unless `formerRootSecret` is set to the old value. See [Rotate secrets](turn-over-secrets.md#rotate-the-root-secret)",
  },
  formerRootSecret: { effect: "nothing", details: "only used while `rootSecret` is rotated" },
};
