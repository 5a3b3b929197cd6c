#!/usr/bin/python3 -IS
"""Runs a command in the unpacked image of the release that is the working directory. It needs no privileges.

    run-in-image.py run COMMAND…      runs COMMAND
    run-in-image.py serve [COMMAND…]  runs the application: COMMAND, or else the image's entry point and command
    run-in-image.py check [COMMAND…]  fails with the reason if `serve` cannot work
    run-in-image.py export FOLDER     prints a folder of the image as a tar stream

A user namespace shows the caller, who owns all of the image's files, as the image's user. No other user is mapped.
"""

import ctypes
import fcntl
import json
import os
import shutil
import signal
import socket
import stat
import subprocess
import sys
import warnings  # noqa: F401 (os.execvpe imports it, and nothing can be imported inside the image)
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple, NoReturn

RELEASE = Path.cwd()
IMAGE = Path("/srv/app/images") / RELEASE.name
SETTINGS_FILE = Path("/etc/app/container.json")  # see container.ts
PORT_FILE = Path("/run/app-workers/port")  # for start-proxy.sh
SHARED_MOUNT_POINT = "/srv/app_shared"

# Paths inside the image.
BUSYBOX = "/.ha-cluster/busybox"
SERVER_ETC = "/.ha-cluster/etc"
SERVER_APP_ROOT = "/.ha-cluster/app"  # for a migration, which works on the running release's data; see app-data.py
SHARED_ORIGINALS = Path("/.ha-cluster/before-sharing")
# These are links into SERVER_ETC, because a mounted file would keep its content after a rotation.
ROTATED_FILES = ["app-database-ca.pem", "app-database-password"]

NOBODY = 65534
PROXIED_PORT = 9202
LOWEST_PORT = 80  # see container-ports.sh
RESERVED_PORTS = [920, 9201]
DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# What systemd and ha-cluster set in order to describe the server, and not the image.
SERVER_VARIABLES = ["HOME", "LANG", "LOGNAME", "OLDPWD", "PATH", "PWD", "SHELL", "TMPDIR", "USER"]
# What ha-cluster provides unless the image has a value.
DEFAULT_VARIABLES = ["SERVER_NAME", "WEB_CONCURRENCY"]
# Entry points hand files to another user, and then become that user. With a single user, there is nothing to do.
IGNORED_SYSTEM_CALLS = [
    *["chown", "fchown", "fchownat", "lchown", "setgroups"],
    *["setgid", "setregid", "setresgid", "setresuid", "setreuid", "setuid"],
]

AT_FDCWD, AT_RECURSIVE, OPEN_TREE_CLONE = -100, 0x8000, 1
MOVE_MOUNT_F_EMPTY_PATH, MOVE_MOUNT_T_SYMLINKS = 0x4, 0x10
CLONE_NEWNS, CLONE_NEWUSER = 0x20000, 0x10000000
PR_CAPBSET_DROP, PR_SET_NO_NEW_PRIVS = 24, 38
SCMP_ACT_ALLOW, SCMP_ACT_SUCCEED = 0x7FFF0000, 0x50000

libc = ctypes.CDLL(None, use_errno=True)
seccomp = ctypes.CDLL("libseccomp.so.2")


class User(NamedTuple):
    uid: int
    gid: int
    home: str


def fail(message: str, code: int = 1) -> NoReturn:
    print(message, file=sys.stderr)
    sys.exit(code)


def require(result: int, action: str) -> int:
    if result < 0:
        fail(f"Cannot {action}: {os.strerror(ctypes.get_errno())}")
    return result


def read_table(path: str) -> list[list[str]]:
    with suppress(OSError):
        return [line.split(":") for line in Path(path).read_text(errors="replace").splitlines()]
    return []


def find_user(name: str) -> User:
    """An image without USER runs as nobody, so that its entry point does not try to drop privileges again and again."""
    if not name:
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
    ports = sorted(int(port) for port in exposed if port.isdigit() and port != "22")
    variable = parse_variables(config.get("Env") or []).get("PORT", "")
    if variable.isdigit() and (int(variable) in ports or not ports):
        ports = [int(variable)]
    port = ports[0] if ports else PROXIED_PORT
    if port < LOWEST_PORT or port in RESERVED_PORTS:
        fail(f"The image exposes port {port}, which the server reserves. Make it listen on another port.")
    return port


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
            relay = ["/bin/sh", "-c", 'trap "" HUP INT QUIT TERM; exec 3<&0; /bin/cat <&3 &']
            subprocess.run(relay, stdin=reader, stdout=descriptor, stderr=subprocess.DEVNULL, env={}, check=True)
            os.dup2(writer, descriptor)


def enter_image(user_name: str, mounts: dict[str, str]) -> User:
    """Mounts after chroot(2), so that the image's symlinks resolve inside it. A chroot also forbids more namespaces."""
    uid, gid, process = os.getuid(), os.getgid(), os.open("/proc/self", os.O_DIRECTORY)
    require(libc.unshare(CLONE_NEWUSER | CLONE_NEWNS), "create a user namespace (see sysctl user.max_user_namespaces)")
    flags = OPEN_TREE_CLONE | AT_RECURSIVE | os.O_CLOEXEC
    trees = {at: require(libc.open_tree(AT_FDCWD, path.encode(), flags), f"open {path}") for at, path in mounts.items()}
    os.chroot(IMAGE / "root")
    os.chdir("/")
    user = find_user(user_name)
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
        moved = libc.move_mount(tree, b"", AT_FDCWD, bytes(target), MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_SYMLINKS)
        require(moved, f"mount {at} in the image")
    return user


def link(path: Path, target: str) -> None:
    if not os.path.lexists(path):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.symlink_to(target)


def link_shared_folders(folders: list[str]) -> None:
    """Links do not block the start while the storage is down. A folder that is no longer shared is restored."""
    SHARED_ORIGINALS.mkdir(exist_ok=True)
    for original in SHARED_ORIGINALS.iterdir():
        folder = original.name.replace("%", "/")
        if folder not in folders:
            # A mount may already cover the link.
            with suppress(OSError):
                Path("/", folder).unlink()
                original.rename(Path("/", folder))
    for folder in folders:
        path, original = Path("/", folder), SHARED_ORIGINALS / folder.replace("/", "%")
        if not os.path.lexists(original):
            if os.path.lexists(path):
                path.rename(original)
            else:
                original.mkdir()
        link(path, f"{SHARED_MOUNT_POINT}/{folder}")


def create_missing_folder(folder: str) -> None:
    """A path that was meant for the working directory would leave uploads on one server, without any error."""
    if os.path.lexists(f"/{folder}"):
        return
    if os.path.lexists(folder):
        fail(f"paths start at the image's root. Write {os.path.abspath(folder)[1:]} in the stack file instead.")
    print(f"warning: the image has no folder /{folder}, so it is created empty", file=sys.stderr)
    os.makedirs(f"/{folder}")


def drop_privileges() -> None:
    """Without this, an image whose user is root would keep all capabilities in its namespace."""
    capability = 0
    while libc.prctl(PR_CAPBSET_DROP, capability, 0, 0, 0) == 0:
        capability += 1
    require(libc.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "drop privileges")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(SCMP_ACT_ALLOW))
    for name in IGNORED_SYSTEM_CALLS:
        seccomp.seccomp_rule_add(rules, SCMP_ACT_SUCCEED, seccomp.seccomp_syscall_resolve_name(name.encode()), 0)
    require(seccomp.seccomp_load(rules), "filter system calls")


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
    command = list(arguments) or (config.get("Entrypoint") or []) + (config.get("Cmd") or [])
    if not command:
        fail("The image has neither ENTRYPOINT nor CMD. Add one, or set the group's `command`.")
    if action == "check" and "PORT" not in settings.get("variables", []):
        choose_port(config)
    if action == "serve":
        # The proxy needs the group's port, so an image that exposes it is asked to move.
        if environment["PORT"] == str(PROXIED_PORT) and (port := choose_port(config)) != settings.get("port"):
            environment["PORT"] = environment["LISTEN_PORT"] = str(port)
        announce_port(int(environment["PORT"]))
    if action in ("run", "serve"):
        relay_output()

    folders = settings.get("folders", []) if action in ("run", "serve") else []
    shared = [folder for folder in folders if (RELEASE / folder).is_symlink()]
    mounts = list_mounts([folder for folder in folders if folder not in shared and (RELEASE / folder).is_dir()])
    # The application and its workers start at the same time. The lock ends with execve(2).
    fcntl.flock(os.open(IMAGE / "config.json", os.O_RDONLY), fcntl.LOCK_EX)
    os.umask(0o022)
    environment.setdefault("HOME", enter_image(config.get("User", ""), mounts).home)
    link(Path("/bin/sh"), BUSYBOX)
    for name in ROTATED_FILES:
        link(Path("/etc", name), f"{SERVER_ETC}/{name}")
    for folder in ["/tmp", config.get("WorkingDir") or "/"]:
        os.makedirs(folder, exist_ok=True)
    if action in ("run", "serve"):
        link_shared_folders(shared)
    os.chdir(config.get("WorkingDir") or "/")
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
