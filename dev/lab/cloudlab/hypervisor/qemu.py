"""Runs a lab server as an emulated virtual machine, for tests that need kernel modules or volumes."""

import json
import os
from pathlib import Path
from typing import Any, NoReturn

from .. import settings
from ..base.files import write_private
from ..base.progress import wait_until
from ..base.run import run
from . import network, qmp
from .qemu_disk import QemuDisk

PROGRAM = "qemu-system-x86_64"
# `lab.sh ssh` connects to 127.0.0.1 in the server's network namespace, and QEMU forwards that to this guest address.
MANAGEMENT_ADDRESS = "192.0.2.15"
MANAGEMENT_NETDEV = f"user,restrict=on,ipv6=off,net=192.0.2.0/24,hostfwd=tcp:127.0.0.1:22-{MANAGEMENT_ADDRESS}:22"
# These kernel parameters reduce the cost of emulation. QEMU caches translated code by virtual address, so with address
# space randomization it would translate every program again on each start.
EMULATION_PARAMETERS = ("norandmaps mitigations=off init_on_alloc=0 audit=0 cryptomgr.notests no_timer_check "
                        "tsc=reliable loglevel=5")
# QEMU 7.2 can corrupt the flags register in cmpxchg16b, and the kernel then panics with a double fault. Only the kernel
# is told to avoid that instruction. The CPU must still have it, because HAProxy needs it.
AVOID_CMPXCHG16B = "clearcpuid=cx16"


class VirtualMachine:
    """The QEMU process of one server. `Machine` manages the server's cgroup, network namespace and power state."""

    def __init__(self, uuid: str) -> None:
        self.uuid = uuid
        self.disk = QemuDisk(uuid)
        self._definition_file = settings.MACHINES / uuid / "qemu.json"
        self.monitor = settings.RUN / f"qmp-{uuid}"

    @property
    def is_defined(self) -> bool:
        """False if the server is a container."""
        return self._definition_file.exists()

    @property
    def volume_files(self) -> dict[str, str]:
        """The files of the attached volumes, by Cinder volume ID."""
        return dict(json.loads(self._definition_file.read_text())["volume_files"])

    @property
    def boots_from_volume(self) -> bool:
        """Whether the first of `volume_files` is the root disk. Such a volume always contains the stock image."""
        return bool(json.loads(self._definition_file.read_text()).get("boots_from_volume"))

    def save_definition(self, volume_files: dict[str, str], boots_from_volume: bool = False) -> None:
        definition = {"volume_files": volume_files, "boots_from_volume": boots_from_volume}
        write_private(self._definition_file, json.dumps(definition))

    def boot(self, namespace: str, image: Path, memory_mib: int, nics: list[network.Nic]) -> NoReturn:
        """Replaces the current process with QEMU."""
        _bridge_taps(namespace, len(nics))
        public_key = settings.SSH_KEY.with_suffix(".pub").read_text().split()[1]
        if self.boots_from_volume:
            # The stock image's machine type in Glance is q35, on which Nova attaches the config drive by SATA.
            hardware = ["-machine", "q35", "-device", "ide-cd,drive=config"]
            root = "/dev/vda1"
            # PCI slot 1 holds the random number generator.
            interface_parameters = f"lab.interface=enp0s{2 + len(nics)}"
        else:
            hardware = ["-drive", f"if=none,id=root,format=qcow2,cache=unsafe,discard=unmap,file={self.disk.file}",
                        "-device", "virtio-blk-pci,drive=root", "-device", "virtio-blk-pci,drive=config"]
            root = "/dev/vda"
            interface_parameters = f"net.ifnames=0 lab.interface=eth{len(nics)}"
        parameters = (f"root={root} rw console=ttyS0 {EMULATION_PARAMETERS} {AVOID_CMPXCHG16B} "
                      f"{interface_parameters} lab.address={MANAGEMENT_ADDRESS}/24 lab.key={public_key}")
        argv = [
            *network.in_namespace(namespace), PROGRAM, "-accel", "tcg,tb-size=768", "-m", str(memory_mib),
            "-nodefaults", "-display", "none", "-serial", "stdio", "-uuid", self.uuid,
            "-qmp", f"unix:{self.monitor},server=on,wait=off",
            "-kernel", str(image / "vmlinuz"), "-initrd", str(image / "initrd.img"), "-append", parameters,
            "-drive", f"if=none,id=config,format=raw,readonly=on,file={self.disk.config_drive}",
            *hardware, "-device", "virtio-rng-pci",
        ]
        for index, nic in enumerate(nics):
            argv += ["-netdev", f"tap,id=net{index},ifname=tap{index},script=no,downscript=no",
                     "-device", f"virtio-net-pci,netdev=net{index},mac={nic.mac}"]
        argv += ["-netdev", f"{MANAGEMENT_NETDEV},id=management", "-device", "virtio-net-pci,netdev=management"]
        for volume_id, file in self.volume_files.items():
            argv += ["-blockdev", json.dumps(_block_node_options(volume_id, file)),
                     "-device", json.dumps(_disk_device_options(volume_id))]
        os.execvp(argv[0], argv)

    def press_power_button(self) -> None:
        qmp.execute(self.monitor, "system_powerdown")

    def attach_volume(self, volume_id: str, file: str, is_running: bool) -> None:
        if is_running:
            qmp.execute(self.monitor, "blockdev-add", _block_node_options(volume_id, file))
            qmp.execute(self.monitor, "device_add", _disk_device_options(volume_id))
        self.save_definition({**self.volume_files, volume_id: file}, self.boots_from_volume)

    def detach_volume(self, volume_id: str, is_running: bool) -> None:
        volume_files = self.volume_files
        if volume_files.pop(volume_id, None) and is_running:
            name = _device_name(volume_id)
            qmp.execute(self.monitor, "device_del", {"id": name})
            wait_until(lambda: name not in json.dumps(qmp.execute(self.monitor, "query-block")), 60,
                       f"the guest to release the volume {volume_id}")
            qmp.execute(self.monitor, "blockdev-del", {"node-name": name})
        self.save_definition(volume_files, self.boots_from_volume)

    def resize_volume(self, volume_id: str, size_bytes: int) -> None:
        qmp.execute(self.monitor, "block_resize", {"node-name": _device_name(volume_id), "size": size_bytes})


def _device_name(volume_id: str) -> str:
    """QEMU limits block node names to 31 characters."""
    return f"volume-{volume_id}"[:31]


def _block_node_options(volume_id: str, file: str) -> dict[str, Any]:
    return {"driver": "file", "node-name": _device_name(volume_id), "filename": file, "cache": {"no-flush": True}}


def _disk_device_options(volume_id: str) -> dict[str, Any]:
    """As with Nova's libvirt driver, the disk's serial number is the volume ID, so it appears in /dev/disk/by-id."""
    name = _device_name(volume_id)
    return {"driver": "virtio-blk-pci", "id": name, "drive": name, "serial": volume_id}


def _bridge_taps(namespace: str, count: int) -> None:
    """Bridges each ethN in the server's namespace to a tapN for QEMU. The guest takes over ethN's MAC address."""
    run(*network.in_namespace(namespace), "sysctl", "-qw", "net.ipv6.conf.all.disable_ipv6=1")
    for index in range(count):
        run(*network.in_namespace(namespace), "ip", "-batch", "-", text_in=f"""
            link add br{index} up type bridge mcast_snooping 0
            tuntap add tap{index} mode tap
            link set tap{index} master br{index} up
            link set eth{index} address 02:00:00:00:00:{index:02x} master br{index} up
        """)
