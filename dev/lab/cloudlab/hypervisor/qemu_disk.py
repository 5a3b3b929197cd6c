"""The root disk and the config drive of a QEMU server."""

import tempfile
from pathlib import Path

from .. import settings
from ..base.files import write_private
from ..base.run import run
from ..install import qemu_image
from .disk import Disk


class QemuDisk(Disk):
    """A qcow2 overlay on the QEMU image. The guest grows its root file system to the disk's size when it boots."""

    @property
    def config_drive(self) -> Path:
        return self.file.with_name("config-drive.iso")

    def create(self, gib: int, files: list[tuple[str, str | bytes, int]]) -> None:
        """Creates the root disk, and a config drive that contains `files` (relative path, content, mode)."""
        backing_file = qemu_image.path() / "root.img"
        run("qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", backing_file, self.file, f"{gib}G")
        with tempfile.TemporaryDirectory(dir=settings.RUN) as staging:
            for path, content, mode in files:
                write_private(Path(staging) / path, content, mode)
            run("genisoimage", "-quiet", "-rock", "-volid", "config-2", "-output", self.config_drive, staging)

    def mount(self, image: str) -> None:
        """Does nothing, because the guest mounts the disk."""
