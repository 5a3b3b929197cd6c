#!/usr/bin/python3 -BEsS
"""Runs a command in the unpacked image of the release that is the working directory. It needs no privileges.

    run-in-image.py run COMMAND…      runs COMMAND
    run-in-image.py serve [COMMAND…]  runs the application: COMMAND, or else the image's entry point and command
    run-in-image.py check [COMMAND…]  fails with the reason if `serve` cannot work
    run-in-image.py export FOLDER     prints a folder of the image as a tar stream

A user namespace shows the caller, who owns all of the image's files, as the image's user. No other user is mapped.

This is not crun, which refuses to start while a shared folder is unavailable, and cannot start in the units of 0.3.0.
"""

import fcntl
import json
import os
import re
import shutil
import signal
import socket
import stat
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

# Nothing can be imported inside the image.
from image_processes import start_supervised
from image_storage import SHARED_MOUNT_POINT, mount_shared_folders, restore_linked_folders
from image_system import attach_tree, clone_tree, create_user_namespace, drop_privileges, fail, mount

RELEASE = Path.cwd()
IMAGE = Path("/srv/app/images") / RELEASE.name
SETTINGS_FILE = Path("/etc/app/container.json")  # see container.ts
PORT_FILE = Path("/run/app-workers/port")  # for start-proxy.sh
SHARED_FILE = IMAGE / "shared"  # see unpack-image.sh

# Paths inside the image.
BUSYBOX = "/.ha-cluster/busybox"
SERVER_ETC = "/.ha-cluster/etc"
SERVER_APP_ROOT = "/.ha-cluster/app"  # for a migration, which works on the running release's data; see app-data.py
# These are links into SERVER_ETC, because a mounted file would keep its content after a rotation.
ROTATED_FILES = ["app-database-ca.pem", "app-database-password"]

NOBODY = 65534
PROXIED_PORT = 9202
LOWEST_PORT = 80  # see container-ports.sh
RESERVED_PORTS = [920, 9201]
# SSH, mail, DNS, TLS, databases and message brokers
OTHER_PROTOCOL_PORTS = [21, 25, 53, 110, 143, 443, 465, 587, 993, 995, 1025, 1883, 2022, 2222, 3306, 5432, 5672, 6379]
RUNS_ITSELF_AGAIN = re.compile(rb'\bexec (?:.|\\\n)+\s"?\$\{?(?:0|BASH_SOURCE)\b')
DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# What systemd and ha-cluster set in order to describe the server, and not the image.
SERVER_VARIABLES = ["HOME", "LANG", "LOGNAME", "OLDPWD", "PATH", "PWD", "SHELL", "TMPDIR", "USER"]
# What ha-cluster provides unless the image has a value.
DEFAULT_VARIABLES = ["SERVER_NAME", "WEB_CONCURRENCY"]


class User(NamedTuple):
    uid: int
    gid: int
    home: str


def read_table(path: str) -> list[list[str]]:
    with suppress(OSError):
        return [line.split(":") for line in Path(path).read_text(errors="replace").splitlines()]
    return []


def list_own_command(config: dict[str, Any]) -> list[str]:
    return [*(config.get("Entrypoint") or []), *(config.get("Cmd") or [])]


def leaves_root_by_itself(config: dict[str, Any]) -> bool:
    """Whether a script of the image's command has a line such as `exec gosu postgres "$0"`."""
    search_path = parse_variables(config.get("Env") or []).get("PATH", DEFAULT_PATH)
    for word in list_own_command(config):
        name = os.path.join(config.get("WorkingDir") or "/", word) if "/" in word else word
        with suppress(OSError), open(shutil.which(name, path=search_path) or "", "rb") as file:
            if file.read(2) == b"#!" and b"id -u" in (text := file.read()) and RUNS_ITSELF_AGAIN.search(text):
                return True
    return False


def find_user(config: dict[str, Any]) -> User:
    """As root, an entry point would try to drop privileges again and again. So only an explicit USER may be root."""
    name = config.get("User", "")
    if not name or (name.partition(":")[0] in ("root", "0") and leaves_root_by_itself(config)):
        return User(NOBODY, NOBODY, "/root")
    user, _, group = name.partition(":")
    accounts = (row for row in read_table("/etc/passwd") if len(row) > 5 and user in (row[0], row[2]))
    _, _, uid, gid, _, home, *_ = next(accounts, ["", "", "0" if user == "root" else user, "0", "", "/"])
    if group:
        gid = next((row[2] for row in read_table("/etc/group") if row[0] == group), group)
    if not (uid.isdigit() and gid.isdigit()):
        fail(f"The image's user {name} is not in its /etc/passwd and /etc/group. Correct USER in the Dockerfile.")
    return User(int(uid), int(gid), home)


def parse_variables(entries: list[str]) -> dict[str, str]:
    return dict(entry.split("=", 1) for entry in entries if "=" in entry)


def build_environment(config: dict[str, Any], own_names: list[str]) -> dict[str, str]:
    # Python adds a variable of its own to os.environ.
    given = parse_variables(os.fsdecode(Path("/proc/self/environ").read_bytes()).split("\0"))
    ignored = SERVER_VARIABLES + DEFAULT_VARIABLES
    return {
        "PATH": DEFAULT_PATH,
        **{name: given[name] for name in DEFAULT_VARIABLES if name in given},
        **parse_variables(config.get("Env") or []),
        **{name: value for name, value in given.items() if name in own_names or name not in ignored},
    }


def choose_port(config: dict[str, Any]) -> int:
    """Behind the proxy, an image keeps its own port, because it may ignore $PORT."""
    exposed = [port.removesuffix("/tcp") for port in config.get("ExposedPorts") or {}]
    ports = [int(port) for port in exposed if port.isdigit() and port != "22"]
    ports.sort(key=lambda port: (port in OTHER_PROTOCOL_PORTS, port))
    variable = parse_variables(config.get("Env") or []).get("PORT", "")
    if variable.isdigit() and (int(variable) in ports or not ports):
        ports = [int(variable)]
    port = ports[0] if ports else PROXIED_PORT
    if port < LOWEST_PORT or port in RESERVED_PORTS:
        fail(f"The image exposes port {port}, which the server reserves. Make it listen on another port.")
    return port


def parse_stop_signal(config: dict[str, Any]) -> int:
    text = config.get("StopSignal") or "SIGTERM"
    names = {each.name: each.value for each in signal.Signals}
    names |= {f"SIGRTMIN+{offset}": signal.SIGRTMIN + offset for offset in range(signal.SIGRTMAX - signal.SIGRTMIN)}
    number = int(text) if text.isdigit() else names.get(f"SIG{text.upper().removeprefix('SIG')}", 0)
    if not 0 < number < signal.NSIG:
        fail(f"The image's stop signal {text} does not exist. Correct STOPSIGNAL in the Dockerfile.")
    return number


def announce_port(port: int) -> None:
    """The proxy must not pass requests to another service that has the port."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError as error:
            fail(f"The image cannot listen on port {port}: {error.strerror}. Set PORT in the group's `environment`.")
    PORT_FILE.write_text(f"{port}\n")


def relay_output() -> None:
    """Images log to /dev/stdout and /dev/stderr, which cannot be opened if they are the journal's socket."""
    for descriptor in [1, 2]:
        if not os.isatty(descriptor):
            reader, writer = os.pipe()
            relay = ["/bin/sh", "-c", 'trap "" HUP INT QUIT TERM; exec /bin/cat']
            subprocess.Popen(relay, stdin=reader, stdout=descriptor, stderr=subprocess.DEVNULL, env={})
            os.dup2(writer, descriptor)
            os.close(writer)
            os.close(reader)


def enter_image(config: dict[str, Any], mounts: dict[str, str]) -> tuple[User, int]:
    """Mounts after chroot(2), so that the image's symlinks resolve inside it. A chroot also forbids more namespaces."""
    uid, gid, process = os.getuid(), os.getgid(), os.open("/proc/self", os.O_DIRECTORY)
    create_user_namespace()
    trees = {at: clone_tree(path) for at, path in mounts.items()}
    server_root = os.open("/", os.O_PATH)
    os.chroot(IMAGE / "root")
    os.chdir("/")
    user = find_user(config)
    for name, text in {"setgroups": "deny", "uid_map": f"{user.uid} {uid} 1", "gid_map": f"{user.gid} {gid} 1"}.items():
        os.write(os.open(name, os.O_WRONLY, dir_fd=process), text.encode())
    for at, tree in trees.items():
        target = Path(os.path.realpath(at))
        target.parent.mkdir(parents=True, exist_ok=True)
        # stat(2) would block while the shared storage is down.
        if at == SHARED_MOUNT_POINT or stat.S_ISDIR(os.fstat(tree).st_mode):
            target.mkdir(exist_ok=True)
        elif not target.exists():
            target.touch()
        attach_tree(tree, str(target))
    return user, server_root


def link(path: Path, target: str) -> None:
    if not os.path.lexists(path):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.symlink_to(target)


def mount_volumes(volumes: list[str], other_mounts: list[str]) -> None:
    """A volume stays among the image's files; see app-data.py. As a mount, it cannot be replaced or moved."""
    for volume in sorted(volumes):
        if not any(Path("/", volume).is_relative_to(Path("/", each)) for each in other_mounts):
            target = os.path.realpath(Path("/", volume))
            if not os.path.lexists(target):
                os.makedirs(target)
            mount(target, target)


def is_read_only(path: str) -> bool:
    return bool(os.statvfs(path).f_flag & os.ST_RDONLY)


def create_missing_folder(folder: str) -> None:
    """A path that was meant for the working directory would leave uploads on one server, without any error."""
    if os.path.lexists(f"/{folder}"):
        return
    if os.path.lexists(folder):
        fail(f"paths start at the image's root. Write {os.path.abspath(folder)[1:]} in the stack file instead.")
    print(f"warning: the image has no folder /{folder}, so it is created empty", file=sys.stderr)
    os.makedirs(f"/{folder}")


def list_mounts(folders: list[str]) -> dict[str, str]:
    """Returns the server's paths by their place in the image."""
    same = ["/dev", "/proc", "/sys", "/etc/hosts", "/etc/resolv.conf"]
    return {
        **{path: path for path in same if os.path.exists(path)},
        SERVER_ETC: "/etc",
        BUSYBOX: "/bin/busybox",
        **({SERVER_APP_ROOT: "/srv/app"} if Path("/srv/app/current").resolve() != RELEASE else {}),
        **({SHARED_MOUNT_POINT: SHARED_MOUNT_POINT} if Path(SHARED_MOUNT_POINT).name in os.listdir("/srv") else {}),
        **{f"/{folder}": str(RELEASE / folder) for folder in folders},
    }


def main(action: str, *arguments: str) -> None:
    config = json.loads((IMAGE / "config.json").read_text())
    settings = json.loads(SETTINGS_FILE.read_text()) if SETTINGS_FILE.exists() else {}
    environment = build_environment(config, settings.get("variables", []))
    command = list(arguments) or list_own_command(config)
    if not command:
        fail("The image has neither ENTRYPOINT nor CMD. Add one, or set the group's `command`.")
    # The group's `command` and its workers may not know the image's signal.
    stop_signal = None if arguments else parse_stop_signal(config)
    if action == "check" and "PORT" not in settings.get("variables", []):
        choose_port(config)
    if action == "serve":
        # The proxy needs the group's port, so an image that exposes it is asked to move.
        if environment["PORT"] == str(PROXIED_PORT) and (port := choose_port(config)) != settings.get("port"):
            environment["PORT"] = environment["LISTEN_PORT"] = str(port)
        announce_port(int(environment["PORT"]))
    is_running = action in ("run", "serve")
    if is_running:
        relay_output()

    folders = settings.get("folders", []) if is_running else []
    folders = [folder for folder in folders if not (RELEASE / folder).is_symlink() and (RELEASE / folder).is_dir()]
    # Until it restarts, an image that 0.3.0 started needs its symlinks to the storage.
    shared = SHARED_FILE.read_text().split() if is_running and SHARED_FILE.exists() else None
    # The application and its workers start at the same time.
    lock = os.open(IMAGE / "config.json", os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)
    os.umask(0o022)
    user, server_root = enter_image(config, list_mounts(folders))
    environment.setdefault("HOME", user.home)
    link(Path("/bin/sh"), BUSYBOX)
    for name in ROTATED_FILES:
        link(Path("/etc", name), f"{SERVER_ETC}/{name}")
    for folder in ["/tmp", config.get("WorkingDir") or "/"]:
        os.makedirs(folder, exist_ok=True)
    if shared is not None:
        restore_linked_folders()
        mount_volumes(list(config.get("Volumes") or {}), [*folders, *shared, "dev", "sys"])
        mount_shared_folders(shared, server_root)
    os.close(lock)
    os.chdir(config.get("WorkingDir") or "/")
    # A process would stay in the empty folder after the storage has returned.
    if any(Path("/", folder) == Path(config.get("WorkingDir") or "/") for folder in shared or []) and is_read_only("."):
        fail("The image's WORKDIR is a shared folder, and the storage is not available. Run: ha-cluster verify")
    if is_running:
        start_supervised(stop_signal)
    else:
        drop_privileges()

    if action == "export":
        create_missing_folder(arguments[0])
        command = [BUSYBOX, "tar", "-c", "-C", f"/{arguments[0]}", "."]
    if not shutil.which(command[0], path=environment["PATH"]):
        fail(f"{command[0]} is missing from the image, or is not executable.", 127)
    if action == "check":
        return
    for number in [signal.SIGPIPE, signal.SIGXFSZ]:
        signal.signal(number, signal.SIG_DFL)
    try:
        os.execvpe(command[0], command, environment)
    except OSError as error:
        fail(f"Cannot run {command[0]}: {error.strerror}. Check that the image has its interpreter.", 126)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except OSError as failure:
        fail(f"Cannot enter the image of {RELEASE.name}: {failure}")
