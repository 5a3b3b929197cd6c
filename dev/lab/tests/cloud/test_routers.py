"""Provider mode, as seen by the project `member`.

This file runs last, because provider mode changes all projects and ends only with a restart of the lab.
"""

import base64
import json
import os
import socket
from contextlib import ExitStack
from ipaddress import ip_network

import openstack
import pytest
from conftest import PORT, PREFIX, eventually, fetch, lab
from openstack.exceptions import ForbiddenException

from cloudlab import settings
from cloudlab.base import process
from cloudlab.hypervisor import network

HOST_ADDRESS = settings.PUBLIC_IPV4.gateway
WEB_SERVER = f"""
import http.server, socket
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write((self.client_address[0] if self.path == "/source" else socket.gethostname()).encode())
class Server(http.server.socketserver.ThreadingTCPServer):
    address_family = socket.AF_INET6
Server(("::", {PORT}), Handler).serve_forever()
"""
# Adds an address and announces it with gratuitous ARP, as keepalived does.
TAKE_VIP = """ip address add {vip}/32 dev eth0 && python3 -c '
import socket
link = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
link.bind(("eth0", 0x806))
sender = link.getsockname()[4] + socket.inet_aton("{vip}")
link.sendto(bytes.fromhex("0001080006040001") + sender * 2, ("eth0", 0x806, 0, 0, bytes([255] * 6)))'"""


def run_on(server, script):
    return lab("ssh", "--project", "member", server.id, script).strip()


def get_address(port, version):
    return next(ip["ip_address"] for ip in port.fixed_ips if ip_network(ip["ip_address"]).version == version)


class RoutedNetwork:
    """A dual-stack network behind a router. `undo` registers the deletion of each resource."""

    def __init__(self, cloud, undo):
        self.cloud, self.undo = cloud, undo
        self.public = cloud.network.find_network("public", ignore_missing=False)
        self.network = self.create("network", name=PREFIX + "front")
        self.ipv4 = self.create("subnet", network_id=self.network.id, ip_version=4, cidr="198.51.100.128/28")
        self.ipv6 = self.create("subnet", network_id=self.network.id, ip_version=6, use_default_subnet_pool=True,
                                ipv6_address_mode="slaac", ipv6_ra_mode="slaac")
        self.router = self.create("router", name=PREFIX + "front", external_gateway_info={"network_id": self.public.id})
        for subnet in (self.ipv4, self.ipv6):
            cloud.network.add_interface_to_router(self.router, subnet.id)
            undo(cloud.network.remove_interface_from_router, self.router, subnet.id)

    def create(self, kind, **attributes):
        resource = getattr(self.cloud.network, f"create_{kind}")(**attributes)
        self.undo(getattr(self.cloud.network, f"delete_{kind}"), resource)
        return resource

    def boot(self, name, port):
        compute = self.cloud.compute
        user_data = {"ssh_genkeytypes": ["ed25519"], "runcmd": [["systemd-run", "python3", "-c", WEB_SERVER]]}
        server = compute.create_server(
            name=PREFIX + name, image_id=self.cloud.image.find_image("debian-12").id, networks=[{"port": port.id}],
            flavor_id=compute.find_flavor("m1.tiny").id, availability_zone="dc1",
            user_data=base64.b64encode(f"#cloud-config\n{json.dumps(user_data)}".encode()).decode())
        self.undo(compute.wait_for_delete, server)
        self.undo(compute.delete_server, server)
        return compute.wait_for_server(server, wait=300)


@pytest.fixture(scope="module")
def member():
    was_enabled = settings.PROVIDER_ENABLED.exists()
    with pytest.MonkeyPatch.context() as patch, ExitStack() as stack:
        for variable in [name for name in os.environ if name.startswith("OS_")]:
            patch.delenv(variable)
        if not was_enabled:
            stack.callback(lab, "up", timeout=600)
            stack.callback(lab, "down")
        lab("up", "--provider", timeout=600)
        for line in lab("env", "member").splitlines():
            patch.setenv(*line.removeprefix("export ").split("=", 1))
        yield openstack.connect()


@pytest.fixture(scope="module")
def front(member):
    """Two web servers that may hold a VIP. The VIP and the first server have floating IPs."""
    with ExitStack() as stack:
        front = RoutedNetwork(member, stack.callback)
        group = front.create("security_group", name=PREFIX + "web")
        for family in ("IPv4", "IPv6"):
            member.network.create_security_group_rule(security_group_id=group.id, direction="ingress", protocol="tcp",
                                                      ether_type=family, port_range_min=PORT, port_range_max=PORT)
        front.vip = front.create("port", network_id=front.network.id)
        front.ports = [front.create("port", network_id=front.network.id, security_group_ids=[group.id],
                                    allowed_address_pairs=[{"ip_address": get_address(front.vip, 4) + "/32"}])
                       for _ in range(2)]
        front.vip_floating_ip, front.server_floating_ip = (
            front.create("ip", floating_network_id=front.public.id, port_id=port.id).floating_ip_address
            for port in (front.vip, front.ports[0]))
        front.servers = [front.boot(name, port) for name, port in zip("ab", front.ports)]
        eventually(lambda: all(fetch(get_address(port, 6), namespace="host") for port in front.ports), True, 300, 1)
        yield front


def test_member_has_only_default_permissions(member, undo):
    assert set(member.session.auth.get_access(member.session).role_names) == {"member", "reader"}  # reader is implied
    for service in ("neutron", "nova"):
        assert json.loads((settings.CONFIG / service / "policy.yaml").read_text()) == {}
    [public] = member.network.networks(is_router_external=True)
    assert (public.name, public.is_shared) == ("public", False)
    with pytest.raises(ForbiddenException):
        undo(member.network.delete_port, member.network.create_port(network_id=public.id))
    with pytest.raises(ForbiddenException):
        undo(member.network.delete_ip,
             member.network.create_ip(floating_network_id=public.id, floating_ip_address="203.0.113.50"))


def test_lists_have_three_items_per_page(member, front):
    for service, collection in ((member.network, "ports"), (member.compute, "flavors")):
        assert len(service.get(f"/{collection}?limit=100").json()[collection]) == 3
        assert len(list(getattr(service, collection)())) > 3
    assert "next" in member.image.get("/images?limit=100").json()


def test_networks_and_servers_have_mtu_1450(front):
    assert front.network.mtu == 1450
    assert run_on(front.servers[0], "cat /sys/class/net/eth0/mtu") == "1450"


@pytest.mark.parametrize("namespace", ["host", "client"])
def test_server_is_reachable_only_at_its_public_addresses(front, namespace):
    assert ip_network(front.ipv6.cidr).supernet(new_prefix=48) == ip_network(settings.SUBNET_POOL_PREFIX)
    for address in (front.server_floating_ip, get_address(front.ports[0], 6)):
        assert fetch(address, namespace=namespace, seconds=10) == PREFIX + "a"
    assert fetch(get_address(front.ports[0], 4), namespace=namespace) is None


def test_inbound_connections_keep_their_source_address(front):
    source = lab("client", "curl", "-sm10", f"http://{front.server_floating_ip}:{PORT}/source")
    assert source == f"::ffff:{settings.PUBLIC_IPV4.client}"


def test_outbound_connections_use_the_floating_ip_or_the_router_address(front):
    [gateway] = (ip["ip_address"] for ip in front.router.external_gateway_info["external_fixed_ips"]
                 if "." in ip["ip_address"])
    with socket.create_server((HOST_ADDRESS, 0)) as listener:
        listener.settimeout(10)
        for server, expected in zip(front.servers, (front.server_floating_ip, gateway)):
            run_on(server, f"timeout 10 bash -c ': >/dev/tcp/{HOST_ADDRESS}/{listener.getsockname()[1]}'")
            connection, (source, _) = listener.accept()
            connection.close()
            assert source == expected
            hairpin_source = run_on(server, f"curl -sm10 http://{front.server_floating_ip}:{PORT}/source")
            assert hairpin_source == f"::ffff:{expected}"


def test_floating_ip_of_an_unbound_port_follows_the_vip(front):
    vip = get_address(front.vip, 4)
    assert fetch(front.vip_floating_ip) is None
    for server in front.servers:
        run_on(server, TAKE_VIP.format(vip=vip))
        assert fetch(front.vip_floating_ip, seconds=3) == server.name
        run_on(server, f"ip address del {vip}/32 dev eth0")


def test_floating_ip_can_be_associated_and_disassociated(member, front, undo):
    floating_ip = member.network.create_ip(floating_network_id=front.public.id)
    undo(member.network.delete_ip, floating_ip)
    for port_id, expected in ((front.ports[1].id, PREFIX + "b"), (None, None)):
        member.network.update_ip(floating_ip, port_id=port_id)
        eventually(lambda: fetch(floating_ip.floating_ip_address), expected, 30)


def test_static_routes_are_added_and_removed(member, front, undo):
    route = {"destination": "198.51.100.0/28", "nexthop": get_address(front.ports[0], 4)}
    namespace = f"ha-lab-router-{front.router.id[:8]}"
    undo(member.network.update_router, front.router.id, routes=[])
    for routes, expected in (([route], ["via", route["nexthop"]]), ([], [])):
        member.network.update_router(front.router.id, routes=routes)
        eventually(lambda: network.ip("route", "show", route["destination"], ns=namespace).stdout.split()[1:3],
                   expected, 30)


def test_second_router_with_the_same_ipv4_subnet_is_isolated_and_removed(member, front):
    def list_traces():
        routes = [network.ip("-6", "route", "show", second.ipv6.cidr, ns=ns) for ns in (None, settings.CLIENT_NS)]
        return [f"ha-lab-router-{second.router.id[:8]}" in network.namespaces(), *(bool(r.stdout) for r in routes)]

    with ExitStack() as stack:
        second = RoutedNetwork(member, stack.callback)
        eventually(list_traces, [True] * 3, 30)
        assert fetch(front.server_floating_ip, seconds=10) == PREFIX + "a"
    eventually(list_traces, [False] * 3, 30)


def test_routers_return_after_a_restart_of_the_agent(front):
    process.stop("agent", 0)
    network.remove_namespace(f"ha-lab-router-{front.router.id[:8]}")
    eventually(lambda: fetch(front.server_floating_ip), None)
    lab("up", timeout=600)
    eventually(lambda: fetch(front.server_floating_ip), PREFIX + "a", 30)
