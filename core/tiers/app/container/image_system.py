"""The system calls that run-in-image.py needs and Python lacks."""

import ctypes
import os
import sys
from typing import NoReturn

CLONE_NEWNS, CLONE_NEWUSER, CLONE_NEWPID = 0x20000, 0x10000000, 0x20000000
MS_RDONLY, MS_NOSUID_NODEV_NOEXEC, MS_BIND, MS_REC, MNT_DETACH = 0x1, 0xE, 0x1000, 0x4000, 0x2
AT_FDCWD, AT_RECURSIVE, OPEN_TREE_CLONE = -100, 0x8000, 1
MOVE_MOUNT_F_EMPTY_PATH, MOVE_MOUNT_T_SYMLINKS = 0x4, 0x10
PR_CAPBSET_DROP, PR_SET_NO_NEW_PRIVS, CAPABILITY_VERSION = 24, 38, 0x20080522
SCMP_ACT_ALLOW, SCMP_ACT_SUCCEED = 0x7FFF0000, 0x50000

# Entry points hand files to another user, and then become that user. With a single user, there is nothing to do.
IGNORED_SYSTEM_CALLS = [
    *["chown", "fchown", "fchownat", "lchown", "setgroups"],
    *["setgid", "setregid", "setresgid", "setresuid", "setreuid", "setuid"],
]

libc = ctypes.CDLL(None, use_errno=True)
seccomp = ctypes.CDLL("libseccomp.so.2")


def fail(message: str, code: int = 1) -> NoReturn:
    print(message, file=sys.stderr, flush=True)
    os._exit(code)


def require(result: int, action: str) -> int:
    if result < 0:
        raise OSError(f"cannot {action}: {os.strerror(ctypes.get_errno())}")
    return result


def create_user_namespace() -> None:
    require(libc.unshare(CLONE_NEWUSER | CLONE_NEWNS), "create a user namespace (see sysctl user.max_user_namespaces)")


def mount(source: str, target: str, kind: str = "none", flags: int = MS_BIND | MS_REC) -> None:
    require(libc.mount(os.fsencode(source), os.fsencode(target), kind.encode(), flags, None), f"mount {target}")


def clone_tree(path: str, parent: int = AT_FDCWD) -> int:
    flags = OPEN_TREE_CLONE | AT_RECURSIVE | os.O_CLOEXEC
    return require(libc.open_tree(parent, os.fsencode(path), flags), f"open {path}")


def attach_tree(tree: int, target: str) -> None:
    result = libc.move_mount(tree, b"", AT_FDCWD, os.fsencode(target), MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_SYMLINKS)
    os.close(tree)
    require(result, f"mount {target}")


def drop_privileges() -> None:
    """Without this, an image whose user is root would keep all capabilities in its namespace."""
    capability = 0
    while libc.prctl(PR_CAPBSET_DROP, capability, 0, 0, 0) == 0:
        capability += 1
    require(libc.capset((ctypes.c_uint32 * 2)(CAPABILITY_VERSION), (ctypes.c_uint32 * 6)()), "drop capabilities")
    require(libc.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "drop privileges")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(SCMP_ACT_ALLOW))
    for name in IGNORED_SYSTEM_CALLS:
        seccomp.seccomp_rule_add(rules, SCMP_ACT_SUCCEED, seccomp.seccomp_syscall_resolve_name(name.encode()), 0)
    require(seccomp.seccomp_load(rules), "filter system calls")
