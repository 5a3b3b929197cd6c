"""Implements each Neutron router as a network namespace with nftables NAT.

A floating IP is translated to a fixed address, which the router resolves with ARP. The floating IP of an unbound port
therefore reaches the server that currently holds the port's address as an allowed address pair.
"""

import json
from ipaddress import ip_interface, ip_network

from .. import settings
from ..base.run import run
from ..hypervisor import network
from ..neutron.read_routers import NAMESPACE_PREFIX, Router, RouterPort
from ..settings import CLIENT_NS, HYPERVISOR_NS, ROUTE_PROTOCOL
from .legs import set_addresses


class RouterNamespaces:
    """Changes routers in place, so that neither an update nor a restart of the agent interrupts connections."""

    def __init__(self) -> None:
        self._applied: list[Router] | None = None

    def update(self, routers: list[Router]) -> None:
        if routers == self._applied:
            return
        previous, self._applied = self._applied or [], None  # After a failure, every router is configured again.
        interfaces = {router.namespace: {port.interface for port in router.ports.values()} for router in routers}
        for namespace in network.namespaces():
            if namespace.startswith(NAMESPACE_PREFIX):
                for interface in set(network.links(namespace, "veth")) - interfaces.get(namespace, set()):
                    network.ip("link", "del", interface, ns=namespace)
                if namespace not in interfaces:
                    network.remove_namespace(namespace)
        for router in routers:
            if router not in previous:
                _configure_router(router)
        for upstream_namespace in (None, CLIENT_NS):
            _set_routes(upstream_namespace, _list_upstream_routes(routers))
        self._applied = routers

    def list_interfaces(self) -> list[tuple[str, str]]:
        """Returns the namespace and interface name of every router port."""
        return [(router.namespace, port.interface) for router in self._applied or [] for port in router.ports.values()]


def _configure_router(router: Router) -> None:
    network.ensure_namespace(router.namespace)
    in_router = network.in_namespace(router.namespace)
    run(*in_router, "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1",
        "net.ipv6.conf.default.accept_dad=0")
    run(*in_router, "nft", "-f", "-", text_in=_render_nat_rules(router))
    for port in router.ports.values():
        _connect_port(router.namespace, port)
    _set_routes(router.namespace, router.routes)


def _connect_port(namespace: str, port: RouterPort) -> None:
    bridge = network.ensure_bridge(port.network_id)
    if not network.has_link(port.interface, namespace):
        network.ip("link", "add", port.interface, "netns", HYPERVISOR_NS, "type", "veth",
                   "peer", "name", port.interface, "netns", namespace, "address", port.mac)
    network.ip("link", "set", port.interface, "mtu", port.mtu, "master", bridge, "up", ns=HYPERVISOR_NS)
    network.ip("link", "set", port.interface, "mtu", port.mtu, "up", ns=namespace)
    set_addresses(namespace, port.interface, port.addresses)


def _render_nat_rules(router: Router) -> str:
    """Returns an nftables transaction that replaces the router's NAT rules."""
    lines = [
        "add table ip nat",
        "add chain ip nat prerouting { type nat hook prerouting priority dstnat; }",
        "add chain ip nat postrouting { type nat hook postrouting priority srcnat; }",
        "add chain ip nat outbound",
        "flush table ip nat",
    ]
    if router.gateway:
        lines.append(f'add rule ip nat postrouting oifname "{router.gateway.interface}" goto outbound')
        # Hairpin NAT: when a server connects to a floating IP, the replies must also pass through the router.
        lines.append(f'add rule ip nat postrouting iifname != "{router.gateway.interface}" '
                     "ct status dnat goto outbound")
    for floating, fixed in router.floating_ips.items():
        lines.append(f"add rule ip nat prerouting ip daddr {floating} dnat to {fixed}")
        lines.append(f"add rule ip nat outbound ip saddr {fixed} snat to {floating}")
    if router.is_snat_enabled and 4 in router.gateway_addresses:
        lines.append(f"add rule ip nat outbound snat to {router.gateway_addresses[4]}")
    return "\n".join(lines) + "\n"


def _list_upstream_routes(routers: list[Router]) -> dict[str, str]:
    """Returns the routes from the host and the client namespace to the public IPv6 subnets behind routers."""
    routed_range = ip_network(settings.ROUTED_IPV6_RANGE)
    return {
        str(address.network): router.gateway_addresses[6]
        for router in routers if 6 in router.gateway_addresses
        for port in router.ports.values()
        for address in map(ip_interface, port.addresses)
        if address.ip in routed_range and address.network.prefixlen >= routed_range.prefixlen
    }


def _set_routes(namespace: str | None, routes: dict[str, str]) -> None:
    """Replaces the lab's unicast routes in a namespace, or on the host if the namespace is None."""
    for destination, next_hop in routes.items():
        network.ip("route", "replace", destination, "via", next_hop, "proto", ROUTE_PROTOCOL, ns=namespace)
    wanted = set(map(ip_network, routes))
    for family, default in (("-4", "0.0.0.0/0"), ("-6", "::/0")):
        listed = network.ip(family, "-j", "route", "show", "table", "all", "type", "unicast", "proto", ROUTE_PROTOCOL,
                            ns=namespace)
        for route in json.loads(listed.stdout):
            present = ip_network(default if route["dst"] == "default" else route["dst"])
            if present not in wanted:
                network.ip(family, "route", "del", present, "proto", ROUTE_PROTOCOL, ns=namespace)
