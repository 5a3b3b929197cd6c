#!/usr/bin/python3
"""Copies the assets of other releases into the running one, so that any server can serve any page's assets.

    bridge-assets.py exchange PORT [PREVIOUS]  copies from the previous release and the peers, and has the peers copy
    bridge-assets.py expire                    deletes the copies that are a day old
    bridge-assets.py send                      answers POST /assets with a tar stream of the files that a peer lacks
    bridge-assets.py fetch PORT PEER           answers POST /assets/fetch by copying from that peer

Files are only ever pulled from a peer's release service, so an application can't plant files on other servers.
"""

import fcntl
import json
import os
import pwd
import re
import shutil
import stat
import subprocess
import sys
import tarfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException, HTTPResponse
from pathlib import Path
from typing import IO, NamedTuple

CURRENT = Path("/srv/app/current").resolve()
FOLDERS = [Path(line) for line in Path("/etc/ha-cluster/asset-folders").read_text().split()]
MANIFEST = ".ha-cluster-assets"  # in a release: a line "EXPIRY PATH" for each file that is not its own
KEEP_SECONDS = 24 * 3600
APP_USER = pwd.getpwnam("www-data")
TAR_TYPE = "application/x-tar"
NOT_AN_ASSET = re.compile(
    r"^\.|^(WEB|META)-INF$|\.(php\d*|phps|pht|phtml|phar)(\.|$)|\.(inc|jsp[fx]?|class|jar|pyc?|e?rb|pl|f?cgi|sh)$",
    re.IGNORECASE,
)
PAGE_RESOURCE = re.compile(r"\.([cm]?js|css|wasm|woff2?|[ot]tf|eot|a?png|jpe?g|gif|svg|webp|avif|ico)", re.IGNORECASE)


class Asset(NamedTuple):
    path: Path
    modified: float
    expiry: int
    htaccess: str  # the nearest .htaccess above the file, or empty


def is_asset_name(name: str) -> bool:
    return name.isprintable() and not NOT_AN_ASSET.search(name)


def is_read_only_folder(release: Path, folder: Path, *, create: bool = False) -> bool:
    """Rules out shared and writable folders, where the application could redirect root with a symlink."""
    for part in [*reversed(folder.parents), folder]:
        if not os.path.lexists(release / part):
            if not create:
                return False
            (release / part).mkdir()
        status = (release / part).lstat()
        write_bits = stat.S_IWOTH | (stat.S_IWGRP if status.st_gid == APP_USER.pw_gid else 0)
        if not stat.S_ISDIR(status.st_mode) or status.st_uid == APP_USER.pw_uid or status.st_mode & write_bits:
            return False
    return True


def read_manifest(release: Path) -> dict[Path, int]:
    manifest = release / MANIFEST
    text = manifest.read_text() if not manifest.is_symlink() and manifest.is_file() else ""
    return {Path(path): int(expiry) for expiry, path in re.findall(r"(?m)^(\d+) (.+)\n", text)}


def list_denied(release: Path) -> set[Path]:
    """Lists what a static site refuses. nginx learns that at its start, so it would serve a later copy."""
    setting = Path("/etc/ha-cluster/document-root")
    root = Path(setting.read_text().strip() if setting.exists() else "")
    if not Path("/etc/app/nginx-site.conf").exists() or not (release / root).is_dir():
        return set()
    command = [str(Path(__file__).with_name("list-denied-paths.py")), "json", str(release / root)]
    urls = json.loads(subprocess.check_output(command, user=APP_USER.pw_uid, group=APP_USER.pw_gid, extra_groups=[]))
    return {root / url.lstrip("/") for url in urls}


def list_assets(release: Path) -> Iterator[Asset]:
    if not is_read_only_folder(release, Path()):
        return
    expiries, denied = read_manifest(release), list_denied(release)
    default_expiry = int(time.time()) + KEEP_SECONDS
    pending = list(FOLDERS)
    while pending:
        folder = pending.pop()
        if folder in denied or not is_read_only_folder(release, folder):
            continue
        candidates = (each / ".htaccess" for each in [folder, *folder.parents])
        htaccess = next((str(each) for each in candidates if os.path.lexists(release / each)), "")
        for entry in (release / folder).iterdir():
            if not is_asset_name(entry.name) or folder / entry.name in denied:
                continue
            path, status = folder / entry.name, entry.lstat()
            if stat.S_ISDIR(status.st_mode):
                pending.append(path)
            elif stat.S_ISREG(status.st_mode) and status.st_mode & stat.S_IROTH:
                yield Asset(path, status.st_mtime, expiries.get(path, default_expiry), htaccess)


@contextmanager
def lock_manifest() -> Iterator[IO[str]]:
    descriptor = os.open(CURRENT / MANIFEST, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW, 0o600)
    with os.fdopen(descriptor, "a", buffering=1) as manifest:
        fcntl.flock(manifest, fcntl.LOCK_EX)
        yield manifest


def is_content(path: Path) -> bool:
    """What a site has deleted must not stay public, apart from the files that its pages load.

    An asset folder with an index.html is a whole site. If it is the whole release, it can hold any kind of file.
    """
    if Path() in FOLDERS:
        return not PAGE_RESOURCE.fullmatch(path.suffix)
    sites = (each for each in FOLDERS if os.path.lexists(CURRENT / each / "index.html"))
    return path.suffix == ".html" and any(each in path.parents for each in sites)


def add_asset(asset: Asset, content: IO[bytes], manifest: IO[str]) -> None:
    """Never replaces a file, and never copies one away from the .htaccess that may protect it."""
    path = asset.path
    if (
        not any(each in path.parents and all(map(is_asset_name, path.relative_to(each).parts)) for each in FOLDERS)
        or is_content(path)
        or asset.expiry < time.time()
        or not os.path.lexists(CURRENT / asset.htaccess)
        or not is_read_only_folder(CURRENT, path.parent, create=True)
        or os.path.lexists(CURRENT / path)
    ):
        return
    partial = CURRENT / f"{MANIFEST}.partial"
    partial.unlink(missing_ok=True)
    with partial.open("xb") as file:
        shutil.copyfileobj(content, file)
    os.utime(partial, (asset.modified, asset.modified))
    manifest.write(f"{asset.expiry} {path}\n")
    partial.rename(CURRENT / path)


def expire_assets() -> None:
    with lock_manifest() as manifest:
        now, expiries = time.time(), read_manifest(CURRENT)
        for asset in list_assets(CURRENT):
            if asset.expiry < now:
                (CURRENT / asset.path).unlink()
        manifest.truncate(0)
        manifest.write("".join(f"{expiry} {path}\n" for path, expiry in expiries.items() if expiry >= now))


def send_assets() -> None:
    present = set(json.loads(sys.stdin.readline()))
    print(f"HTTP/1.0 200 OK\r\nContent-Type: {TAR_TYPE}\r\n\r", flush=True)
    with tarfile.open(fileobj=sys.stdout.buffer, mode="w|", dereference=True) as archive:
        for asset in list_assets(CURRENT):
            if str(asset.path) not in present:
                with (CURRENT / asset.path).open("rb") as content:
                    member = archive.gettarinfo(arcname=str(asset.path), fileobj=content)
                    member.pax_headers = {"expiry": str(asset.expiry), "htaccess": asset.htaccess}
                    archive.addfile(member, content)


def post_to_peer(peer: str, port: int, path: str, body: str = "") -> HTTPResponse:
    connection = HTTPConnection(peer, port, timeout=3)
    connection.connect()
    connection.sock.settimeout(60)
    connection.request("POST", path, body)
    return connection.getresponse()


def fetch_assets(peer: str, port: int) -> None:
    present = json.dumps([str(asset.path) for asset in list_assets(CURRENT)])
    with post_to_peer(peer, port, "/assets", f"{present}\n") as response:
        if response.getheader("Content-Type") != TAR_TYPE:
            raise HTTPException("it has no asset folders yet")
        with tarfile.open(fileobj=response, mode="r|") as archive, lock_manifest() as manifest:
            for member in archive:
                if member.isfile() and (content := archive.extractfile(member)):
                    headers = member.pax_headers
                    asset = Asset(Path(member.name), member.mtime, int(headers["expiry"]), headers["htaccess"])
                    add_asset(asset, content, manifest)


def exchange_with_peer(peer: str, port: int) -> str | None:
    """Returns a description of the failure, if any."""
    try:
        # A peer refuses the connection until it is configured, and then starts an exchange itself.
        with suppress(ConnectionRefusedError):
            fetch_assets(peer, port)
            if post_to_peer(peer, port, "/assets/fetch").status != HTTPStatus.NO_CONTENT:
                raise HTTPException("it did not copy them")
    except (OSError, HTTPException, tarfile.TarError) as error:
        return f"{peer} ({error})"
    return None


def exchange_assets(port: int, previous: list[str]) -> None:
    expire_assets()
    with lock_manifest() as manifest:
        for release in map(Path, previous):
            for asset in list_assets(release):
                with (release / asset.path).open("rb") as content:
                    add_asset(asset, content, manifest)
    peers = Path("/etc/ha-cluster/neighbours").read_text().split()
    with ThreadPoolExecutor(max_workers=8) as pool:
        failures = ", ".join(filter(None, pool.map(lambda peer: exchange_with_peer(peer, port), peers)))
    # During a first deployment, the peers may still be booting.
    if failures and previous:
        print(f"warning: these servers lack the new assets until they switch too: {failures}")


def main() -> None:
    os.umask(0o022)
    if not is_read_only_folder(CURRENT, Path()):
        return
    match sys.argv[1:]:
        case ["exchange", port, *previous]:
            exchange_assets(int(port), previous)
        case ["expire"]:
            expire_assets()
        case ["send"]:
            send_assets()
        case ["fetch", port, peer]:
            fetch_assets(peer, int(port))
            print("HTTP/1.0 204 No Content\r\n\r")
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
