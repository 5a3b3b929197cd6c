"""QEMU servers and Cinder volumes. The tests share one server, because an emulated boot is slow."""

import pytest
from conftest import PREFIX, Machine, eventually, fetch, lab
from openstack.exceptions import BadRequestException

from cloudlab import settings

ADDRESSES = {4: "203.0.113.248", 6: "2001:db8:46:f8::1"}
BOOT_SECONDS = 600


def wait_for_boot(server: Machine):
    """Polls the web server that cloud-init installs. Polling over SSH would slow down the emulated boot."""
    eventually(lambda: fetch(ADDRESSES[4], namespace="host", seconds=5), server.name, BOOT_SECONDS, every=2)


@pytest.fixture(scope="module")
def server(world):
    flavor = world.cloud.compute.find_flavor("qemu.small", ignore_missing=False)
    created = world.boot("qemu", "dc2", ADDRESSES, None, flavor=flavor)
    wait_for_boot(created)
    yield created
    world.remove("qemu")


def wait_for_volume(cloud, volume, status):
    eventually(lambda: cloud.block_storage.get_volume(volume.id).status, status, 90, every=0.5)


def create_volume(cloud, zone):
    volume = cloud.block_storage.create_volume(name=PREFIX + zone, size=1, availability_zone=zone)
    wait_for_volume(cloud, volume, "available")
    return volume


def test_server_loads_storage_modules_and_uses_the_whole_disk(server):
    assert server.run("modprobe -a drbd nfsd nfsv4 softdog && head -1 /proc/drbd").startswith("version: 8.4")
    assert server.run("df --output=size -BG / | tail -1") == "10G"


def test_port_security_applies(world, server):
    vip = "203.0.113.249"
    assert fetch(ADDRESSES[6], seconds=10) == server.name
    server.run(f"ip address add {vip}/32 dev eth0")
    assert fetch(vip, seconds=5) is None
    world.set_pairs(server, vip)
    eventually(lambda: fetch(vip, seconds=5), server.name, 30)


def test_lab_ssh_bypasses_the_firewall(server, undo):
    server.run("nft 'add table inet deny; add chain inet deny in { type filter hook input priority 0; policy drop; }'")
    undo(server.run, "nft delete table inet deny")
    assert fetch(ADDRESSES[4], seconds=5) is None
    assert server.run("hostname") == server.name


def test_volume_keeps_synced_data_when_it_grows_and_the_server_loses_power(cloud, server):
    volume = create_volume(cloud, "dc2")
    device = f"/dev/disk/by-id/virtio-{volume.id[:20]}"

    def read_size():
        return server.run(f"blockdev --getsize64 {device} || echo missing")

    cloud.compute.create_volume_attachment(server.id, volume.id)
    wait_for_volume(cloud, volume, "in-use")
    eventually(read_size, str(1 << 30), 60)
    server.run(f"echo synced | dd of={device} conv=fsync && sync")

    cloud.block_storage.extend_volume(volume, 2)
    eventually(read_size, str(2 << 30), 60)

    lab("power", "--project", "test", server.name, "reset")
    wait_for_boot(server)
    assert server.run(f"head -c 6 {device}") == "synced"

    cloud.compute.delete_volume_attachment(server.id, volume.id)
    wait_for_volume(cloud, volume, "available")
    eventually(read_size, "missing", 60)
    cloud.block_storage.delete_volume(volume)
    eventually((settings.VOLUMES / volume.id).exists, False, 30)


def test_volume_from_another_zone_is_refused(cloud, server):
    volume = create_volume(cloud, "dc3")
    with pytest.raises(BadRequestException, match="availability_zone"):
        cloud.compute.create_volume_attachment(server.id, volume.id)


def test_attaching_a_volume_to_a_container_fails(cloud, a):
    volume = create_volume(cloud, "dc1")
    cloud.compute.create_volume_attachment(a.id, volume.id)
    eventually(lambda: [each.message for each in cloud.compute.server_actions(a.id) if each.action == "attach_volume"],
               ["Error"], 60, every=0.5)
    wait_for_volume(cloud, volume, "available")
