"""A Cinder volume driver that stores each volume as a sparse file in the lab's state folder."""

import os
from pathlib import Path
from typing import Any

from cinder.objects.volume import Volume
from cinder.volume import driver

from ..base.run import LabError, run
from ..install import stock_image
from ..settings import STOCK_IMAGE, VOLUMES

CAPACITY_GIB = 4000  # per availability zone, regardless of the host's free space


class FileDriver(driver.VolumeDriver):
    def check_for_setup_error(self) -> None:
        VOLUMES.mkdir(mode=0o700, exist_ok=True)

    def get_volume_stats(self, refresh: bool = False) -> dict[str, Any]:
        return {
            "volume_backend_name": "files", "vendor_name": "lab", "driver_version": "1", "storage_protocol": "file",
            "total_capacity_gb": CAPACITY_GIB, "free_capacity_gb": CAPACITY_GIB, "reserved_percentage": 0,
        }

    def create_volume(self, volume: Volume) -> None:
        _volume_file(volume).touch(0o600)
        self.extend_volume(volume, volume.size)

    def clone_image(self, context: object, volume: Volume, image_location: object, image_meta: dict[str, Any],
                    image_service: object) -> tuple[None, bool]:
        """Copies the image from the lab's cache, because Glance stores only a placeholder."""
        source = stock_image.path() / "root.img"
        if image_meta["name"] != STOCK_IMAGE or not source.exists():
            raise LabError(f"A boot volume needs the image {STOCK_IMAGE}. Build it with: lab.sh image {STOCK_IMAGE}")
        if volume.size << 30 < source.stat().st_size:
            raise LabError(f"The image {STOCK_IMAGE} does not fit in {volume.size} GiB. Use a larger volume.")
        run("cp", "--sparse=always", source, _volume_file(volume))
        self.extend_volume(volume, volume.size)
        return None, True

    def extend_volume(self, volume: Volume, new_size: int) -> None:
        os.truncate(_volume_file(volume), new_size << 30)

    def delete_volume(self, volume: Volume) -> None:
        _volume_file(volume).unlink(missing_ok=True)

    def initialize_connection(self, volume: Volume, connector: dict[str, Any]) -> dict[str, Any]:
        return {"driver_volume_type": "local", "data": {"device_path": str(_volume_file(volume))}}

    def _skip_export(self, *arguments: object, **options: object) -> None:
        """Volumes need no export, because QEMU opens the file directly."""

    create_export = ensure_export = remove_export = terminate_connection = _skip_export


def _volume_file(volume: Volume) -> Path:
    return VOLUMES / str(volume.id)
