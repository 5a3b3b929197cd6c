#!/usr/bin/python3
"""unzip-release.py FILE FOLDER: unpacks a zip or war, with its links and what can be run; zipfile alone knows of neither."""

import stat
import sys
import zipfile
from pathlib import Path

with zipfile.ZipFile(sys.argv[1]) as archive:
    modes = {Path(archive.extract(entry, sys.argv[2])): entry.external_attr >> 16 for entry in archive.infolist()}

# Links last: nothing is written through one.
for path, mode in modes.items():
    if stat.S_ISLNK(mode):
        target = path.read_bytes()
        path.unlink()
        path.symlink_to(target)
    elif mode & stat.S_IXUSR:
        path.chmod(0o755)
