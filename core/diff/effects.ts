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
    words:
      "allowed if `clusterName` is set to the original name. Cloud resources and HAProxy servers are then renamed, the load balancers hand over and the applications restart. Renaming only the stack changes nothing",
  },
  clusterName: {
    effect: "refused",
    words: "server groups and the database cluster cannot be renamed after creation",
  },

  "machines.source": { effect: "refused", words: "a different source requires a new stack" },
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
    words:
      "no effect if Nova reports that the servers are already in that zone, as after a provider renames its zones. Servers listed in `mayReplace` move if the target zone has no other server of their role by then, or has spare capacity. Otherwise the change is refused",
  },
  "datacenters.<name>.slot": { effect: "refused", words: "a slot cannot be changed once the datacenter has servers" },
  "datacenters.<name>.witness": {
    effect: "refused",
    words:
      "if the datacenter has servers, remove it in one run and add it again in the next. See [Witness](witness.md)",
  },
  "quorumRisk.acceptedBy": { effect: "nothing", words: "" },
  "quorumRisk.on": { effect: "nothing", words: "" },

  "external.network": {
    effect: "refused",
    words: "the load balancers' ports belong to this network; a different network requires a new stack",
  },
  "external.ipv4.cidr": {
    effect: "handover",
    words:
      "can move to another subnet of the same network in one run: the load balancers first hold both addresses, then only the new ones. See [Change a cluster](change-a-cluster.md)",
  },
  "external.ipv4.gateway": { effect: "handover", words: "changes the default route of the load balancers" },
  "external.ipv4.loadBalancers": {
    effect: "handover",
    words:
      "the load balancers first hold both addresses, then only the new ones, and SSH switches to the new addresses. Giving one load balancer the address of another takes two runs",
  },
  "external.ipv4.former": { effect: "nothing", words: "only affects which VIPs pass validation" },
  "external.ipv6.prefix": {
    effect: "handover",
    words:
      "add or remove it together with the VIPs' `ipv6` addresses; changing it works like changing `external.ipv4.cidr`",
  },
  "external.ipv6.gateway": { effect: "handover", words: "changes the IPv6 default route of the load balancers" },
  "external.ipv6.firstSubnet": { effect: "handover", words: "works like changing `external.ipv4.loadBalancers`" },
  "external.ipv6.former": { effect: "nothing", words: "only affects which VIPs pass validation" },
  "external.reserveVips": { effect: "nothing", words: "creates or deletes the unattached ports that reserve the VIPs" },
  "external.vipRanges": { effect: "nothing", words: "only affects which VIPs pass validation" },
  "internal.cidr": {
    effect: "handover",
    words:
      "can be enlarged to a network that contains the current one: all addresses are kept, and no database or application restarts. Any other network is refused. See [Change a cluster](change-a-cluster.md)",
  },
  "internal.builtAs": {
    effect: "refused",
    words: "server addresses are calculated from it, so it cannot be changed after creation",
  },
  "internal.vip": {
    effect: "restart",
    words:
      "in one run, the load balancers add the new address, databases and applications switch one at a time, and the old address is removed. See [Change a cluster](change-a-cluster.md)",
  },

  "vips.<name>.ipv4": { effect: "handover", words: "clients that still use a removed address get no response" },
  "vips.<name>.ipv6": {
    effect: "handover",
    words: "clients that still use a removed address get no response; adding this key rolls out IPv6",
  },
  "vips.<name>.primary": {
    effect: "handover",
    words: "the internal VRRP instance keeps the load balancers in contact, so clients are not affected",
  },
  "vips.<name>.advertised": { effect: "handover", words: "works like changing `primary`; clients are not affected" },

  "services.<name>.vips": { effect: "handover", words: "" },
  "services.<name>.http": { effect: "handover", words: "clients that still use the old port get no response" },
  "services.<name>.https": { effect: "handover", words: "clients that still use the old port get no response" },
  "services.<name>.tcp": { effect: "handover", words: "clients that still use the old port get no response" },
  "services.<name>.certificate": { effect: "handover", words: "" },
  "services.<name>.servers": {
    effect: "handover",
    words:
      "the group must have at least one deployed server. For a new group, first add it, run `pulumi up` and deploy to it",
  },
  "services.<name>.healthCheck": {
    effect: "handover",
    words:
      "servers that fail the new check are taken out of rotation; the push is refused if all of them fail. Can be changed together with the release",
  },
  "services.<name>.healthCheck.path": { effect: "handover", words: "see `healthCheck`" },
  "services.<name>.healthCheck.host": { effect: "handover", words: "see `healthCheck`" },
  "services.<name>.healthCheck.status": { effect: "handover", words: "see `healthCheck`" },
  "services.<name>.healthCheck.interval": {
    effect: "handover",
    words: "rollouts wait correspondingly longer for each server",
  },
  "services.<name>.healthCheck.timeout": {
    effect: "handover",
    words: "the push is refused if no server responds in time",
  },
  "services.<name>.healthCheck.rise": {
    effect: "handover",
    words: "rollouts wait correspondingly longer for each server",
  },
  "services.<name>.healthCheck.fall": {
    effect: "handover",
    words: "a server drains correspondingly longer before it is stopped",
  },
  "services.<name>.hosts": {
    effect: "handover",
    words: "requests for a removed host name reach another service or get a 404",
  },
  "services.<name>.paths": {
    effect: "handover",
    words: "requests for a removed path reach another service or get a 404",
  },
  "services.<name>.redirect": { effect: "handover", words: "" },
  "services.<name>.timeouts.server": { effect: "handover", words: "" },
  "services.<name>.timeouts.tunnel": { effect: "handover", words: "" },
  "services.<name>.timeouts.queue": { effect: "handover", words: "" },
  "services.<name>.maxConnectionsPerServer": { effect: "handover", words: "open connections are kept" },
  "services.<name>.maxUploadsPerClient": { effect: "handover", words: "uploads in progress continue" },
  "services.<name>.underscoresInHeaders": {
    effect: "handover",
    words: "has no effect with HAProxy older than 2.4",
  },
  "services.<name>.trustedProxies": { effect: "handover", words: "" },

  "clients.connections": { effect: "handover", words: "open connections are kept" },
  "clients.abortOnClose": { effect: "handover", words: "" },
  "clients.unlimited": { effect: "handover", words: "" },

  "certificates.<name>.certificate": { effect: "handover", words: "" },
  "certificates.<name>.privateKey": { effect: "handover", words: "" },

  "loadBalancers.flavor": {
    effect: "stop",
    words: "Nova resizes one load balancer at a time, while another one holds the VIPs",
  },
  "loadBalancers.image": IMAGE_EFFECT,
  "loadBalancers.packages.haproxy": { effect: "handover", words: "" },
  "loadBalancers.packages.keepalived": { effect: "handover", words: "" },
  ...APP_EFFECTS,
  ...STORE_EFFECTS,
  "database.engine": {
    effect: "refused",
    words: "data is not converted; create a new stack and migrate the data",
  },
  ...ENGINE_EFFECTS,
  "database.port": {
    effect: "restart",
    words:
      "in one run, the load balancers listen on both ports, the applications switch one at a time, and the old port is closed. See [Change a cluster](change-a-cluster.md)",
  },
  "database.readPort": {
    effect: "restart",
    words:
      "the load balancers open the new port and route the old one to the writer, the applications switch one at a time, and the old port is closed",
  },
  ...ACCESS_EFFECTS,
  "database.flavor": {
    effect: "stop",
    words: "Nova resizes one database at a time, once the others are synced; sessions on the writer are disconnected",
  },

  "database.image": {
    effect: "replace",
    words:
      "the databases listed in `mayReplace` are recreated one at a time, once the others are synced. An image of a different Debian release is refused unless the engine supports that upgrade",
  },
  ...BACKUP_EFFECTS,

  "vrrp.advertInterval": { effect: "handover", words: "" },
  "vrrp.firstRouterId": {
    effect: "handover",
    words: "changes every router ID that is not set explicitly; see `vrrp.routerIds.ipv4`",
  },
  "vrrp.routerIds.ipv4": {
    effect: "handover",
    words:
      "changing all three IDs takes two steps within the run, so that one unchanged instance always keeps the load balancers in contact",
  },
  "vrrp.routerIds.ipv6": { effect: "handover", words: "see `vrrp.routerIds.ipv4`" },
  "vrrp.routerIds.internal": { effect: "handover", words: "see `vrrp.routerIds.ipv4`" },
  "vrrp.version": { effect: "handover", words: "" },
  "vrrp.authentication": { effect: "handover", words: "" },
  "vrrp.password": { effect: "handover", words: "" },
  "vrrp.transport": {
    effect: "handover",
    words:
      "takes two steps within the run, or one with IPv6, whose instance always uses unicast. Refused on IPv4-only existing hosts",
  },

  "ssh.user": {
    effect: "reload",
    words:
      "the new user is created on each running server through the old user's login; the old user remains until you remove it. See [Change a cluster](change-a-cluster.md)",
  },
  "ssh.allowedFrom": { effect: "reload", words: "must still include the machine that runs `pulumi up`" },
  "ssh.authorizedKeys.<name>": {
    effect: "reload",
    words:
      "the key is added to or removed from every server; open sessions continue. See [Rotate secrets](turn-over-secrets.md#add-or-remove-an-operators-ssh-key)",
  },
  "monitoring.from": {
    effect: "handover",
    words: "HAProxy starts or stops listening for monitoring requests on the load balancers' external addresses",
  },
  "interfaces.external": {
    effect: "refused",
    words: "a server without an interface of that name rejects the push; interface names are determined by the image",
  },
  "interfaces.internal": { effect: "refused", words: "see `interfaces.external`" },
  "interfaces.server": { effect: "refused", words: "see `interfaces.external`" },
  image: IMAGE_EFFECT,
  nameservers: { effect: "reload", words: "" },
  mayDelete: { effect: "nothing", words: "only permits deletions that other changes cause" },
  mayReplace: {
    effect: "nothing",
    words: "the listed servers are recreated only if their image or zone differs from the stack file",
  },
  mayDestroy: { effect: "nothing", words: "only permits `pulumi destroy`" },
  "secretVersions.databasePassword": {
    effect: "restart",
    words:
      "in one run, databases and stores accept both passwords, the applications switch one at a time, and the old password is revoked. With `database.tls`, the certificates are also rotated and the databases restart. See [Rotate secrets](turn-over-secrets.md#rotate-the-database-password)",
  },
  "secretVersions.sshKey": {
    effect: "reload",
    words:
      "in one run, the new key is authorized on every server, and then the old key is revoked. See [Rotate secrets](turn-over-secrets.md#rotate-the-deployment-ssh-key)",
  },
  "secretVersions.hostKeys": {
    effect: "reload",
    words:
      "in one run, the new host key is added on every server, and then the old one is removed. See [Rotate secrets](turn-over-secrets.md#rotate-the-host-keys)",
  },
  "secretVersions.vrrpPassword": {
    effect: "handover",
    words:
      "a VRRP instance without a password keeps the load balancers in contact during the rotation. Refused on IPv4-only existing hosts, which have no such instance",
  },
  rootSecret: {
    effect: "restart",
    words:
      "rotates every derived secret in one run, like changing all `secretVersions`. Refused unless `formerRootSecret` is set to the old value. See [Rotate secrets](turn-over-secrets.md#rotate-the-root-secret)",
  },
  formerRootSecret: { effect: "nothing", words: "only used while `rootSecret` is rotated" },
};
