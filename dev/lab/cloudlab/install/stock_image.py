"""Builds the stock image: a disk image and kernel like Debian 13's genericcloud, without ha-cluster's packages."""

from pathlib import Path

from ..base.files import fingerprint
from ..base.lock import exclusive
from ..base.run import run
from ..settings import CACHE, LAB
from . import apt, cache, image, qemu_image

SOURCE = LAB / "stock-image"


def path() -> Path:
    return CACHE / f"stock-{fingerprint(SOURCE, qemu_image.SOURCE / 'files', LAB / 'bare-image/packages.txt')}"


def ensure() -> None:
    apt.ensure()
    CACHE.mkdir(parents=True, exist_ok=True)
    with exclusive(CACHE / "stock.lock", "another checkout is building the stock image; waiting"):
        image._make(path(), lambda target: run("unshare", "--mount", "bash", SOURCE / "build.sh", target))
    cache.use(path())
