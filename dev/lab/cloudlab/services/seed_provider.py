"""Creates provider mode's external network and IPv6 subnet pool. Safe to repeat.

Usage: python -m cloudlab.services.seed_provider
"""

from ipaddress import ip_address

from .. import settings
from . import config
from .rest import Api

# While a test in test/machines runs, the host has no route to 203.0.113.32/27.
LAST_FLOATING_IP = "203.0.113.31"


def create_public_network(neutron: Api, member_project_id: str) -> None:
    network = neutron.ensure("/networks", "network", settings.PUBLIC_NETWORK,
                             **{"router:external": True, "provider:network_type": "local"})
    # The network remains after provider mode ends, so it must stay hidden from the projects dev and test.
    for policy in neutron.list_all("/rbac-policies", "rbac_policies", object_id=network["id"], target_tenant="*"):
        neutron.call("PUT", f"/rbac-policies/{policy['id']}",
                     json={"rbac_policy": {"target_tenant": member_project_id}})
    for subnet in settings.MEMBER_PROJECT.subnets:
        last = LAST_FLOATING_IP if subnet.version == 4 else str(ip_address(subnet.client) - 1)
        pools = [{"start": str(ip_address(subnet.gateway) + 1), "end": last}]
        found = neutron.ensure("/subnets", "subnet", subnet.name, network_id=network["id"], ip_version=subnet.version,
                               cidr=subnet.cidr, gateway_ip=subnet.gateway, enable_dhcp=False, allocation_pools=pools)
        if found["allocation_pools"] != pools:
            neutron.call("PUT", f"/subnets/{found['id']}", json={"subnet": {"allocation_pools": pools}})


def main() -> None:
    password = config.passwords()["admin"]
    project = Api("identity", "admin", password).find("/projects", "projects", settings.MEMBER_PROJECT.name)
    neutron = Api("network", "admin", password, "/v2.0")
    create_public_network(neutron, project["id"])
    neutron.ensure("/subnetpools", "subnetpool", settings.SUBNET_POOL, prefixes=[settings.SUBNET_POOL_PREFIX],
                   shared=True, is_default=True, min_prefixlen=64, default_prefixlen=64, max_prefixlen=64)


if __name__ == "__main__":
    main()
