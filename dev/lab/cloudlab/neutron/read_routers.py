"""Reads routers, with their ports, routes and floating IPs, from Neutron's database."""

from dataclasses import dataclass, field
from ipaddress import ip_network

from pymysql.connections import Connection

from ..settings import PREFIX
from .read import rows

NAMESPACE_PREFIX = f"{PREFIX}-router-"
ADDRESS_QUERY = """
select r.id as router_id, r.gw_port_id, r.enable_snat, p.id, p.network_id, p.mac_address, n.mtu,
       a.ip_address, s.cidr, s.gateway_ip
from routers r
join routerports rp on rp.router_id = r.id
join ports p on p.id = rp.port_id
join networks n on n.id = p.network_id
join ipallocations a on a.port_id = p.id
join subnets s on s.id = a.subnet_id
where r.admin_state_up and p.admin_state_up
order by r.id, p.id, a.ip_address
"""


@dataclass
class RouterPort:
    interface: str
    network_id: str
    mac: str
    mtu: int
    addresses: set[str] = field(default_factory=set)  # with prefix lengths


@dataclass
class Router:
    namespace: str
    is_snat_enabled: bool
    ports: dict[str, RouterPort] = field(default_factory=dict)  # by port ID
    gateway: RouterPort | None = None  # the port on the external network
    gateway_addresses: dict[int, str] = field(default_factory=dict)  # by IP version
    routes: dict[str, str] = field(default_factory=dict)  # next hop by destination
    floating_ips: dict[str, str] = field(default_factory=dict)  # fixed address by floating address


def read_routers(db: Connection) -> list[Router]:
    """Returns the routers that are enabled and have at least one port."""
    routers: dict[str, Router] = {}
    for row in rows(db, ADDRESS_QUERY):
        namespace = NAMESPACE_PREFIX + row["router_id"][:8]
        router = routers.setdefault(row["router_id"], Router(namespace, bool(row["enable_snat"])))
        port = router.ports.setdefault(
            row["id"], RouterPort("rtr" + row["id"][:11], row["network_id"], row["mac_address"], row["mtu"]))
        subnet = ip_network(row["cidr"])
        port.addresses.add(f"{row['ip_address']}/{subnet.prefixlen}")
        if row["id"] == row["gw_port_id"]:
            router.gateway = port
            router.gateway_addresses[subnet.version] = row["ip_address"]
            if row["gateway_ip"]:
                router.routes["0.0.0.0/0" if subnet.version == 4 else "::/0"] = row["gateway_ip"]
    for row in rows(db, "select router_id, destination, nexthop from routerroutes"):
        if owner := routers.get(row["router_id"]):
            owner.routes[row["destination"]] = row["nexthop"]
    for row in rows(db, "select * from floatingips where fixed_ip_address is not null"):
        if (owner := routers.get(row["router_id"])) and owner.gateway:
            owner.floating_ips[row["floating_ip_address"]] = row["fixed_ip_address"]
            owner.gateway.addresses.add(f"{row['floating_ip_address']}/32")
    return list(routers.values())
