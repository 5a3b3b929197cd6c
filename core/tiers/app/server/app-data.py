#!/usr/bin/python3 -I
"""Looks after the files that the application writes. It runs as the application's user; see app-data.sh.

    app-data.py record RELEASE         prints the release's new SHIPPED_FILE, before the application can write to it
    app-data.py lend RELEASE RUNNING   links to the running release's data from RELEASE, until it moves
    app-data.py move RELEASE FROM…     moves the data into RELEASE. The first of FROM is the one that served last
    app-data.py keep RELEASE           moves the data that is left in RELEASE to KEPT, so that it can be deleted
    app-data.py renew RELEASE          links its image's volumes into FRESH_IMAGE, and the other data into KEPT
    app-data.py reset RELEASE          deletes a peer's data from a copy of its release
    app-data.py list [RELEASE…]        prints a few data files of these releases, or else of the whole server
    app-data.py unshared RELEASE       prints the folders of an image that must be `shared` or `disposable`

A release is given by its folder. FOLDER_LISTS has the lines of /etc/ha-cluster/*-folders, which only root can open,
each after its file's name. `list` is also sent to servers with older scripts, so this file stands alone.
"""

import filecmp
import json
import os
import re
import shutil
import stat
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, count, islice
from pathlib import Path, PurePosixPath
from urllib.parse import quote, unquote

APP_ROOT = Path("/srv/app")
KEPT = APP_ROOT / "kept"
FRESH_IMAGE = APP_ROOT / "images/.fresh/root"  # see renew-image.sh
APP_ROOT_IN_IMAGE = Path("/.ha-cluster/app")  # see run-in-image.py
SHIPPED_FILE = ".ha-cluster-shipped"  # in a release: "SIGNATURE PATH" for what it brought into its writable folders

CACHE = re.compile(r"(^|/)(([^/]*[._-])?caches?|\.next|templates_c)/")
LARAVEL_CACHE = re.compile(r"(^|/)framework/(cache|views)/")
TEMPORARY = re.compile(r"(^|/)(logs?|te?mp|sessions|pids|storage/framework|\.npm)/|^(var/)?(run|lock)/")
TEMPORARY_FILE = re.compile(
    r"(^|/)(?!\d+\.log$)[^/]*\.(log(\.\d+)?(\.gz)?|pid|pyc)$"  # LevelDB calls its data 000001.log
    r"|(^|/)\.(gitignore|gitkeep|keep|b?ash_history)$"
    r"|^(etc/(hosts|resolv\.conf)|\.ha-cluster/busybox)$"  # the mount points in an image
)
SQLITE_SUFFIXES = ["-journal", "-shm", "-wal"]

WRITABLE, SHARED, DISPOSABLE, UPLOADS = (
    re.findall(f"/{kind}-folders:(.+)", os.environ["FOLDER_LISTS"])
    for kind in ["writable", "shared", "disposable", "upload"]
)


def is_inside(path: str, folders: Iterable[str]) -> bool:
    return any(f"{path}/".startswith(f"{folder}/") for folder in folders)


def list_names(folder: Path) -> list[str]:
    return sorted(os.listdir(folder)) if os.access(folder, os.R_OK | os.X_OK) else []


def is_folder(location: Path) -> bool:
    return not location.is_symlink() and location.is_dir()


def is_ours(location: Path) -> bool:
    return location.lstat().st_uid == os.getuid()


def sign(location: Path) -> str:
    """Uses only what survives a copy with tar."""
    status = location.lstat()
    if stat.S_ISLNK(status.st_mode):
        return f">{quote(os.readlink(location), errors='surrogateescape')}"
    return "folder" if stat.S_ISDIR(status.st_mode) else f"{status.st_size}@{int(status.st_mtime)}"


def shorten_to_folder(path: str, folder: str | None) -> str:
    """Deeper names say nothing about the contents, because the application's users may have chosen them."""
    return path if folder is None else "".join(f"{part}/" for part in path.split("/")[: folder.count("/") + 2])


def is_cache(path: str, folder: str | None) -> bool:
    return bool(CACHE.search(shorten_to_folder(path, folder)) or LARAVEL_CACHE.search(f"{path}/"))


def is_expendable(path: str, folder: str | None) -> bool:
    is_temporary = TEMPORARY.search(shorten_to_folder(path, folder)) or TEMPORARY_FILE.search(path)
    return bool(is_temporary) or is_cache(path, folder) or is_inside(path, DISPOSABLE)


def is_loan(location: Path, path: str) -> bool:
    target = os.readlink(location) if location.is_symlink() else ""
    return target.startswith((f"{APP_ROOT}/", f"{APP_ROOT_IN_IMAGE}/")) and target.endswith(f"/{path}")


def are_equal(first: Path, second: Path) -> bool:
    are_files = all(not each.is_symlink() and each.is_file() and os.access(each, os.R_OK) for each in [first, second])
    return are_files and filecmp.cmp(first, second, shallow=False)


def rename(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    # Package managers make their folders read-only.
    for folder in [source.parent, source]:
        if is_folder(folder) and is_ours(folder) and not os.access(folder, os.W_OK):
            folder.chmod(folder.stat().st_mode | stat.S_IRWXU)
    source.rename(target)


class Release:
    """A path names a file within the release or its image, and a location is where the server has it."""

    def __init__(self, folder: str | Path) -> None:
        self.folder = Path(folder).resolve()
        record_file = self.folder / SHIPPED_FILE
        lines = re.findall(r"(\S+) (\S+)", record_file.read_text()) if record_file.exists() else []
        self.shipped = {unquote(path, errors="surrogateescape"): signature for signature, path in lines}
        config_file = APP_ROOT / "images" / self.folder.name / "config.json"
        self.image = config_file.with_name("root") if config_file.exists() else None
        self.config = json.loads(config_file.read_text()) if self.image else {}
        self.unpacked_at = config_file.stat().st_mtime if self.image else 0
        self.volumes = [path for volume in self.config.get("Volumes") or {} if (path := self.resolve(volume))]
        recorded = [path for path in self.shipped if os.path.dirname(path) not in self.shipped]
        self.data_folders = sorted({*WRITABLE, *self.volumes, *recorded})

    def resolve(self, path: str) -> str:
        """Follows an image's symlinks as its processes would, but never into a shared folder."""
        done, remaining, links = list[str](), path.split("/"), 0
        while remaining:
            name = remaining.pop(0)
            location = Path(self.image or "/", *done, name)
            if name == "..":
                done = done[:-1]
            elif name in ("", "."):
                continue
            elif location.is_symlink() and not os.readlink(location).startswith("/srv/app_shared/") and links < 40:
                target, links = os.readlink(location), links + 1
                done, remaining = [] if target.startswith("/") else done, target.split("/") + remaining
            else:
                done.append(name)
        return "/".join(done)

    def locate(self, path: str) -> Path | None:
        """An image's writable folders are mounted from the release. Returns nothing for what is behind a symlink."""
        root, parts = self.folder, PurePosixPath(path).parts
        for is_last_try in [not self.image, True]:
            if not any(root.joinpath(*parts[:length]).is_symlink() for length in range(1, len(parts) + 1)):
                location = root.joinpath(*parts)
                if is_last_try or (location.exists() and is_ours(location)):
                    return location
            if self.image:
                root, parts = self.image, PurePosixPath(self.resolve(path)).parts
        return None

    def is_recorded(self, path: str) -> bool:
        return any(str(each) in self.shipped for each in [path, *PurePosixPath(path).parents])

    def is_written(self, path: str, location: Path) -> bool:
        """Without a record, as in the releases of 0.3.0, everything in a writable folder may be the application's."""
        if not is_ours(location) and not is_ours(location.parent):
            return False
        if self.shipped and self.is_recorded(path):
            return self.shipped.get(path) != sign(location)
        is_in_image = self.image is not None and location.is_relative_to(self.image)
        return not is_in_image or location.lstat().st_ctime > self.unpacked_at

    def may_be_shipped(self, path: str, location: Path) -> bool:
        """Whether a file without a record is as old as the release."""
        if self.is_recorded(path):
            return False
        return location.lstat().st_mtime <= min(each.lstat().st_ctime for each in self.folder.iterdir())

    def find_data(self) -> Iterator[tuple[str, Path]]:
        def visit(parent: Path, prefix: str, folder: str | None) -> Iterator[tuple[str, Path]]:
            for name in list_names(parent):
                path, location = prefix + name, parent / name
                if is_folder(location):
                    # A folder may have been writable when this release ran.
                    is_top = path in self.data_folders or (is_ours(location) and not is_ours(parent))
                    yield from visit(location, f"{path}/", path if is_top else folder)
                elif (
                    not location.is_symlink()
                    and location.is_file()
                    and self.is_written(path, location)
                    and not is_expendable(path, folder)
                ):
                    yield path, location

        return chain.from_iterable(visit(root, "", None) for root in [self.folder, self.image] if root)

    def find_place_aside(self, path: str) -> Path:
        suffixes = chain([""], (f".{number}" for number in count(2)))
        targets = (KEPT / f"{self.folder.name}{suffix}" / path for suffix in suffixes)
        return next(each for each in targets if not os.path.lexists(each))

    def set_aside(self, path: str, location: Path) -> None:
        rename(location, self.find_place_aside(path))


def walk(path: str, location: Path, is_wanted: Callable[[Path], bool]) -> Iterator[tuple[str, Path]]:
    if os.path.lexists(location) and is_wanted(location):
        yield path, location
        for name in list_names(location) if is_folder(location) else []:
            yield from walk(f"{path}/{name}", location / name, is_wanted)


def record(release: Release) -> None:
    def is_from_image(location: Path) -> bool:
        return is_folder(location) or location.lstat().st_ctime <= release.unpacked_at

    shipped = release.shipped
    for folder in release.data_folders:
        location = release.image / release.resolve(folder) if release.image else release.locate(folder)
        if release.is_recorded(folder) or not location:
            continue
        if release.image:
            entries = walk(folder, location, is_from_image)
        elif location.exists() and is_ours(location):
            continue
        else:
            entries = walk(folder, location, lambda each: not is_ours(each))
        shipped |= {folder: "folder", **{path: sign(each) for path, each in entries}}
    print("\n".join(f"{signature} {quote(path, errors='surrogateescape')}" for path, signature in shipped.items()))


def pair_data(source: Release, target: Release) -> Iterator[tuple[str, Path, Path]]:
    """Yields what survives a release, and its place in the target. A folder is yielded whole if the target lacks it."""
    folders = sorted({*source.data_folders, *target.data_folders})
    excluded = SHARED + DISPOSABLE

    def visit(folder: str, parent: str, old_parent: Path, new_parent: Path) -> Iterator[tuple[str, Path, Path]]:
        for name in list_names(old_parent):
            path, old, new = f"{parent}/{name}", old_parent / name, new_parent / name
            if path in excluded or path in folders or is_loan(old, path):
                continue
            if not is_folder(old):
                is_shipped = os.path.lexists(new) and source.may_be_shipped(path, old)
                is_local = not os.readlink(old).startswith("/srv/app_shared/") if old.is_symlink() else old.is_file()
                if is_local and source.is_written(path, old) and not is_shipped:
                    yield path, old, new
            elif not is_cache(path, folder) and (is_folder(new) or not os.path.lexists(new)):
                is_mixed = name == "framework" or any(is_inside(each, [path]) for each in excluded + folders)
                # In an image without a record, only its own rename marks a file as the application's.
                is_traceable = not target.image or target.is_recorded(path)
                is_new = source.is_written(path, old) and not new.exists()
                if is_new and is_traceable and not is_mixed:
                    yield path, old, new
                    continue
                if is_new:
                    new.mkdir(parents=True)
                yield from visit(folder, path, old, new)

    for folder in folders:
        if is_inside(folder, excluded) or is_cache(folder, folder):
            continue
        old, new = source.locate(folder), target.locate(folder)
        if old and new and is_folder(old) and (target.image or (new.exists() and is_ours(new))):
            yield from visit(folder, folder, old, new)


def end_loans(release: Release) -> None:
    for folder in release.data_folders:
        if not is_inside(folder, SHARED) and (root := release.locate(folder)):
            for path, location in walk(folder, root, lambda _: True):
                if is_loan(location, path):
                    location.unlink()


def make_room(release: Release, path: str, old: Path, new: Path) -> None:
    """Sets aside a file that the application wrote in both releases. SQLite must not get another database's journal."""
    for suffix in ["", *SQLITE_SUFFIXES] if os.path.lexists(new) else []:
        other = new.with_name(new.name + suffix)
        if not os.path.lexists(other) or is_loan(other, path + suffix):
            continue
        is_data = release.is_written(path + suffix, other) and not release.may_be_shipped(path + suffix, other)
        is_spare = is_expendable(path, os.path.dirname(path)) or are_equal(old, other)
        if is_folder(other) or (is_data and not is_spare):
            release.set_aside(path + suffix, other)
            print(f"warning: two releases had their own {path + suffix!a}. The unused one is now in {KEPT}")
        else:
            other.unlink()


def lend(release: Release, running: Release) -> None:
    end_loans(release)
    for path, old, new in pair_data(running, release):
        make_room(release, path, old, new)
        new.parent.mkdir(parents=True, exist_ok=True)
        new.symlink_to(APP_ROOT_IN_IMAGE / old.relative_to(APP_ROOT) if release.image else old)


def move(release: Release, *sources: Release) -> None:
    """The later sources are releases that never started, whose files must not replace the real ones."""
    end_loans(release)
    for source in sources:
        for path, old, new in pair_data(source, release) if source.folder != release.folder else []:
            if source is sources[0] or not (os.path.lexists(new) and release.is_written(path, new)):
                try:
                    make_room(release, path, old, new)
                    rename(old, new)
                except OSError as error:
                    print(f"warning: {path!a} cannot be moved, and stays in {source.folder.name}: {error.strerror}")


def keep(release: Release) -> None:
    running, kept = Release(APP_ROOT / "current"), 0
    for path, location in release.find_data():
        twin = running.locate(path)
        if not (twin and release.may_be_shipped(path, location) and are_equal(location, twin)):
            release.set_aside(path, location)
            kept += 1
    if kept:
        print(f"warning: the application left files in {release.folder.name}. They are now in {KEPT} ({kept} in all)")


def renew(release: Release) -> None:
    """Uses hard links, so that the used image stays complete until the fresh one replaces it."""
    assert release.image
    volumes: list[str] = []
    for volume in sorted(release.volumes):
        old, new = release.image / volume, FRESH_IMAGE / volume
        if is_folder(old) and new.resolve() == new and not is_inside(volume, volumes):
            new.mkdir(parents=True, exist_ok=True)
            shutil.rmtree(new)
            subprocess.run(["cp", "--archive", "--link", "--no-target-directory", old, new], check=True)
            volumes.append(volume)
    written = [(path, each) for path, each in release.find_data() if each.is_relative_to(release.image)]
    others = [(path, location) for path, location in written if not is_inside(path, volumes)]
    for path, location in others:
        place = release.find_place_aside(path)
        place.parent.mkdir(parents=True, exist_ok=True)
        place.hardlink_to(location)
    if others:
        print(f"app: the files that the image wrote outside its volumes are now in {KEPT} ({len(others)} in all)")


def reset(release: Release) -> None:
    for folder in filter(release.is_recorded, WRITABLE):
        for path, location in walk(folder, release.folder / folder, lambda _: True) if release.locate(folder) else []:
            if path not in release.shipped and not is_folder(location):
                location.unlink()


def list_data(*releases: Release) -> None:
    everything = [Release(each) for each in (APP_ROOT / "releases").glob("*/")] if not releases else []
    kept = (location for _, location in walk("", KEPT, lambda _: not releases) if not is_folder(location))
    found = (location for release in [*releases, *everything] for _, location in release.find_data())
    for location in islice(chain(found, kept), 3):
        print(ascii(str(location))[1:-1])


def list_unshared(release: Release) -> None:
    if not release.image:
        return
    start = release.config.get("WorkingDir") or "/"
    frameworks = ([release.resolve(f"{start}/{each}") for each in line.split()] for line in UPLOADS)
    uploads = [paths[1] for paths in frameworks if all(os.path.lexists(release.image / each) for each in paths)]
    declared = [release.resolve(folder) for folder in SHARED + DISPOSABLE]
    for folder in sorted({*release.volumes, *uploads}):
        if not is_inside(folder, declared) and not is_expendable(folder, folder):
            print(ascii(folder)[1:-1])


ACTIONS: dict[str, Callable[..., None]] = {
    "record": record,
    "lend": lend,
    "move": move,
    "keep": keep,
    "renew": renew,
    "reset": reset,
    "list": list_data,
    "unshared": list_unshared,
}

if __name__ == "__main__":
    os.umask(0o022)
    try:
        ACTIONS[sys.argv[1]](*map(Release, sys.argv[2:]))
    except OSError as failure:
        sys.exit(ascii(str(failure))[1:-1])
