#!/usr/bin/python3
"""What Elasticsearch has in its own folder. Runs as its user, with the variables of its unit; see elasticsearch.ts.

elasticsearch-configure.py start      starts it with what was pushed, and what only this machine knows
elasticsearch-configure.py passwords  it uses and accepts those of the variables, without a restart
"""

import base64
import hashlib
import os
import secrets
import shutil
import sys
import time
import urllib.request
from datetime import datetime
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

PROGRAM = "/usr/share/elasticsearch/bin/elasticsearch"
ROUNDS = 10000
RELOAD_SECONDS = 60  # it looks at its files every 5 s
TOLD = os.environ


def replace(name, text):
    Path(f"{name}.new").write_text(text)
    os.rename(f"{name}.new", name)


def all_of(whose):
    return sorted({TOLD[f"{whose}_PASSWORD"], *TOLD.get(f"OTHER_{whose}_PASSWORDS", "").split()})


def user(role, password):
    """A user has one password, so each password has its user; see store.ts."""
    return f"{role}-{hashlib.sha256(password.encode()).hexdigest()[:8]}"


def hashed(password):
    salt = secrets.token_bytes(32)
    parts = [salt, hashlib.pbkdf2_hmac("sha512", password.encode(), salt, ROUNDS, 32)]
    return "$".join([f"{{PBKDF2}}{ROUNDS}", *(base64.b64encode(each).decode() for each in parts)])


def key_of(password):
    """Every server finds the same, so none has to be carried to it. 248 bits are below the order of the curve."""
    scalar = hashlib.sha256(f"transport {password}".encode()).digest()[:31]
    return ec.derive_private_key(int.from_bytes(scalar, "big"), ec.SECP256R1())


def certificate_of(password):
    """It never ends, and no clock is before it: a key is turned over with its password."""
    key = key_of(password)
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, user("peer", password))])
    made = x509.CertificateBuilder(name, name, key.public_key(), 1, datetime(1970, 1, 1), datetime(9999, 12, 31))
    # A peer's copy has another signature, so it counts as one that this has issued.
    made = made.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
    return made.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM).decode()


def write_logins(*probes):
    own = TOLD["PEER_PASSWORD"]
    replace("peers.crt", "".join(map(certificate_of, all_of("PEER"))))
    key, certificate = key_of(own).private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()), certificate_of(own)
    replace("peer.key", key.decode())
    replace("peer.crt", certificate)
    logins = {"app": all_of("CLIENT"), "peer": all_of("PEER"), "probe": probes}
    members = {role: ",".join(user(role, each) for each in passwords) for role, passwords in logins.items()}
    replace("users_roles", f"app:{members['app']}\nsuperuser:{members['peer']}\n")
    replace("users", "".join(f"{user(role, each)}:{hashed(each)}\n" for role in logins for each in logins[role]))


def start():
    """It sizes its heap itself: half of the memory at most."""
    for path in [*Path("/etc/elasticsearch-ha-cluster").glob("[!.]*"), Path("/etc/elasticsearch/jvm.options")]:
        shutil.copyfile(path, path.name)
    Path("jvm.options.d").mkdir(exist_ok=True)
    # Logs of the garbage collector take 2 GB of the disk, and a dump as much as the heap.
    replace("jvm.options.d/disk.options", "-Xlog:disable\n-Xlog:all=warning:stderr\n-XX:-HeapDumpOnOutOfMemoryError\n")
    with open("elasticsearch.yml", "a") as settings:
        print(f"discovery.seed_hosts: {TOLD['PLACES'].split()}", file=settings)
        if "FOUNDS" in TOLD:
            print(f"cluster.initial_master_nodes: {TOLD['NODE']}", file=settings)
        # Otherwise it refuses to start. The package raises that limit, which it can't in a container.
        if int(Path("/proc/sys/vm/max_map_count").read_text()) < 262144:
            print("node.store.allow_mmap: false", file=settings)
    write_logins()
    os.execve(PROGRAM, [PROGRAM], {name: value for name, value in TOLD.items() if "PASSWORD" not in name})


def lets_in(password):
    login = base64.b64encode(f"{user('probe', password)}:{password}".encode()).decode()
    url = f"http://{TOLD['NODE']}:{TOLD['PORT']}/_security/_authenticate"
    try:
        urllib.request.urlopen(urllib.request.Request(url, headers={"Authorization": f"Basic {login}"}), timeout=5)
    except OSError:
        return False
    return True


def passwords():
    """By a user who may nothing it is seen that the files were read. Twice: one look may have come between two files."""
    replace("roles.yml", Path("/etc/elasticsearch-ha-cluster/roles.yml").read_text())
    for _ in range(2):
        probe, deadline = secrets.token_hex(16), time.monotonic() + RELOAD_SECONDS
        write_logins(probe)
        while not lets_in(probe):
            if time.monotonic() > deadline:
                sys.exit(f"Elasticsearch did not reload its users within {RELOAD_SECONDS} s. See: journalctl -u elasticsearch")
            time.sleep(0.3)


os.umask(0o077)
os.chdir("/run/elasticsearch")
{"start": start, "passwords": passwords}[sys.argv[1]]()
