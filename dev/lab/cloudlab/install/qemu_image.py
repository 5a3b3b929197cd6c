"""Installs QEMU, and builds the disk image and kernel that the QEMU flavor boots."""

import shutil
from pathlib import Path

from ..base.files import fingerprint
from ..base.lock import exclusive
from ..base.run import run
from ..settings import CACHE, LAB
from . import apt, cache, image

SOURCE = LAB / "qemu-image"
PACKAGE_BY_PROGRAM = {"qemu-system-x86_64": "qemu-system-x86", "qemu-img": "qemu-utils", "genisoimage": "genisoimage"}


def path() -> Path:
    return CACHE / f"qemu-{fingerprint(SOURCE, image.SOURCE)}"


def ensure() -> None:
    """Installs the missing packages and builds the image if it is missing. The container image must exist."""
    apt.ensure([package for program, package in PACKAGE_BY_PROGRAM.items() if not shutil.which(program)])
    with exclusive(CACHE / "qemu.lock", "another checkout is building the QEMU image; waiting"):
        image._make(path(), lambda target: run("unshare", "--mount", "bash", SOURCE / "build.sh", target, image.path()))
    cache.use(path())
