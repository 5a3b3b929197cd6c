#!/usr/bin/python3 -I
"""read-manifest.py ARCHITECTURE <MANIFEST: prints "DIGEST BYTES" for each layer of an image. For an index, prints only
the digest of this architecture's manifest, if it has one. Debian 12's `skopeo inspect` does not show the sizes.
"""

import json
import sys

manifest = json.load(sys.stdin)
for layer in manifest.get("layers", []):
    print(layer["digest"], layer["size"])
for entry in manifest.get("manifests", []):
    platform = entry.get("platform", {})
    if (platform.get("os"), platform.get("architecture")) == ("linux", sys.argv[1]):
        print(entry["digest"])
        break
