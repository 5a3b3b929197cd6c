"""Mounts the shared folders in an image. Call it after chroot(2)."""

import os
import signal
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from image_system import MNT_DETACH, MS_RDONLY, attach_tree, clone_tree, libc, mount

SHARED_MOUNT_POINT = "/srv/app_shared"
SHARED_MARK = ".ha-cluster-shared"  # see shared-folders.sh
LINKED_ORIGINALS = Path("/.ha-cluster/before-sharing")  # the folders that 0.3.0 replaced with symlinks
STORAGE_WAIT_SECONDS = 10


def is_storage_link(path: Path) -> bool:
    return path.is_symlink() and os.readlink(path).startswith(f"{SHARED_MOUNT_POINT}/")


def restore_linked_folders() -> None:
    for original in LINKED_ORIGINALS.glob("*"):
        path = Path("/", original.name.replace("%", "/"))
        # A mount may already cover the link.
        with suppress(OSError):
            path.unlink()
            original.rename(path)


def create_mount_point(folder: str) -> str | None:
    """In a folder that comes from the release, there is a symlink. It can stay if the image cannot replace it."""
    path = Path("/", folder)
    if is_storage_link(path):
        if not os.access(path.parent, os.W_OK):
            return None
        path.unlink()
        path.mkdir()
        (path / SHARED_MARK).symlink_to(f"{SHARED_MOUNT_POINT}/{folder}")
    target = os.path.realpath(path)
    os.makedirs(target, exist_ok=True)
    # Without the storage, writes must fail instead of staying on this server.
    mount("tmpfs", target, "tmpfs", MS_RDONLY)
    return target


@contextmanager
def open_on_storage(folder: str, server_root: int) -> Iterator[int]:
    """Follows no symlink, with which the image could choose one of the server's folders."""
    with ExitStack() as stack:
        descriptor = server_root
        for name in Path(SHARED_MOUNT_POINT, folder).parts[1:]:
            descriptor = os.open(name, os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=descriptor)
            stack.callback(os.close, descriptor)
        yield descriptor


def follow_storage(targets: dict[str, str], server_root: int, has_looked: threading.Event) -> None:
    """A mount would keep a folder that has been replaced, and miss a storage that appears later."""
    signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    mounted: dict[str, os.stat_result] = {}
    while True:
        for folder, target in targets.items():
            with suppress(OSError), open_on_storage(folder, server_root) as source:
                status = os.fstat(source)
                if folder in mounted and os.path.samestat(status, mounted[folder]):
                    continue
                tree = clone_tree(".", source)
                if mounted.pop(folder, None):
                    libc.umount2(os.fsencode(target), MNT_DETACH)
                attach_tree(tree, target)
                mounted[folder] = status
        has_looked.set()
        time.sleep(1)


def mount_shared_folders(folders: list[str], server_root: int) -> None:
    """Any access blocks while the storage is down, and the application must start nevertheless."""
    targets = {folder: target for folder in folders if (target := create_mount_point(folder))}
    if targets:
        has_looked = threading.Event()
        threading.Thread(target=follow_storage, args=(targets, server_root, has_looked), daemon=True).start()
        has_looked.wait(STORAGE_WAIT_SECONDS)
