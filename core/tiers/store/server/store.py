"""What the stores' scripts in Python share. They run with -B: no cache of this belongs among the scripts."""

import hashlib
import os
import shlex
import sys
import time
from pathlib import Path


def read(path):
    lines = Path(path).read_text().splitlines() if Path(path).exists() else []
    return dict(shlex.split(line)[0].split("=", 1) for line in lines if line)


FACTS = read("/etc/ha-cluster/store")
NODE, PEERS = FACTS["NODE"], FACTS["PEERS"].split()

# From here on for backup-NAME.py; see backup-store.sh.
IN_SCRATCH = bool(os.environ.get("IN_SCRATCH"))
BESIDE = os.environ.get("BESIDE", "")
LAST_LINE = f"{os.environ.get('LAST_LINE')}\n".encode()
NOT_WHOLE = "the dump is truncated or corrupt. Choose another backup"


def peer_password():
    return read("/etc/ha-cluster/secrets/store")["PEER_PASSWORD"]


def wait_for(holds, otherwise, seconds=60):
    deadline = time.monotonic() + seconds
    while not holds():
        if time.monotonic() > deadline:
            sys.exit(otherwise)
        time.sleep(0.2)


def name_copy(name, is_there):
    if is_there:
        sys.exit(f"a copy already exists ({name}), and is incomplete if its restore was interrupted. Delete it first")
    print(name)


class Sum:
    """Number and checksum of documents, whatever their order. `normalize` removes what the store doesn't preserve."""

    def __init__(self, normalize=bytes):
        self.count = self.sum = 0
        self.normalize = normalize

    def add(self, document):
        self.count += 1
        self.sum = (self.sum + int.from_bytes(hashlib.sha1(self.normalize(document)).digest()[:8], "big")) % 2**64

    def batches(self, documents):
        """Of 4 MB and one more at most, which are added as they pass."""
        batch, size = [], 0
        for document in documents:
            self.add(document)
            batch.append(document)
            size += len(document)
            if size > 4_000_000 or len(batch) == 5000:
                yield batch
                batch, size = [], 0
        if batch:
            yield batch

    def compare(self, name, documents):
        found = Sum(self.normalize)
        for document in documents:
            found.add(document)
        if vars(found) != vars(self):
            sys.exit(f"the restored content of {name} differs from the backup ({found.count} documents, expected {self.count}). Run the restore again, or choose another backup")
        print(f"{self.count:12} documents  {self.sum:016x}  {name}")


def main(functions, *errors):
    try:
        functions[sys.argv[1]](*sys.argv[2:])
        sys.stdout.flush()
    except (OSError, *errors) as error:
        sys.exit(str(error).split(", full error")[0])
