"""The volume operations of the lab's Nova driver. Only QEMU servers support volumes."""

from typing import Any

from nova import block_device
from nova.objects.instance import Instance
from nova.virt import driver

from ..base.run import LabError
from ..hypervisor.machine import Machine

ConnectionInfo = dict[str, Any]
NEEDS_QEMU = "A container cannot use volumes. Create the server with the flavor qemu.small."


def has_boot_volume(block_device_info: dict[str, Any] | None) -> bool:
    return bool(block_device.get_root_bdm(driver.block_device_info_get_mapping(block_device_info)))


def map_volume_files(block_device_info: dict[str, Any] | None) -> dict[str, str]:
    """Returns the files of the volumes that a new server starts with, by volume ID. A boot volume is first."""
    mappings = driver.block_device_info_get_mapping(block_device_info)
    root = block_device.get_root_bdm(mappings)
    connections = [mapping["connection_info"] for mapping in sorted(mappings, key=lambda each: each is not root)]
    return {connection["serial"]: connection["data"]["device_path"] for connection in connections}


class VolumeOperations:
    def get_volume_connector(self, instance: Instance) -> dict[str, Any]:
        return {"host": instance.host}

    def attach_volume(self, context: object, connection_info: ConnectionInfo, instance: Instance, mountpoint: str,
                      **options: object) -> None:
        machine = Machine(instance.uuid)
        if not machine.vm.is_defined:
            raise LabError(NEEDS_QEMU)
        with machine.locked():
            file = connection_info["data"]["device_path"]
            machine.vm.attach_volume(connection_info["serial"], file, machine.running())

    def detach_volume(self, context: object, connection_info: ConnectionInfo, instance: Instance, mountpoint: str,
                      **options: object) -> None:
        machine = Machine(instance.uuid)
        if machine.vm.is_defined:
            with machine.locked():
                machine.vm.detach_volume(connection_info["serial"], machine.running())

    def extend_volume(self, context: object, connection_info: ConnectionInfo, instance: Instance,
                      requested_size: int) -> None:
        machine = Machine(instance.uuid)
        with machine.locked():
            if machine.running():
                machine.vm.resize_volume(connection_info["serial"], requested_size)
