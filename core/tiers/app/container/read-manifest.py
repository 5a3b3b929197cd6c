#!/usr/bin/python3 -I
"""read-manifest.py ARCHITECTURE <MANIFEST: prints "DIGEST BYTES" for each layer of an image. For an index, prints only
the digest of this architecture's entry, if it has one. Debian 12's `skopeo inspect` does not show the sizes.
"""

import json
import re
import sys
from typing import Any

# The variants that every processor of an architecture can run.
BASE_VARIANTS = (None, "v1", "v8")
DOCKER_MANIFEST = "application/vnd.docker.distribution.manifest.v2+json"
DOCKER_LAYER = re.compile(r"application/vnd\.docker\..*\.tar(\.gzip)?")


def rank_entry(entry: dict[str, Any]) -> int | None:
    """Lower is better. A nested index often names no platform, but neither does an artifact."""
    platform = entry.get("platform")
    if not platform:
        return None if "artifactType" in entry else 2
    if (platform.get("os"), platform.get("architecture")) != ("linux", sys.argv[1]):
        return None
    return 0 if platform.get("variant") in BASE_VARIANTS else 1


manifest = json.load(sys.stdin)
for layer in manifest.get("layers") or []:
    if manifest.get("mediaType") == DOCKER_MANIFEST and not DOCKER_LAYER.fullmatch(layer["mediaType"]):
        sys.exit(f"its manifest has Docker's format, but a layer is {layer['mediaType']}, which skopeo refuses.")
    print(layer["digest"], layer["size"])
entries = manifest.get("manifests") or []
ranked = [(rank, number) for number, entry in enumerate(entries) if (rank := rank_entry(entry)) is not None]
if ranked:
    print(entries[min(ranked)[1]]["digest"])
