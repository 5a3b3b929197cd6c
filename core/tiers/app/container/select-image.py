#!/usr/bin/python3 -I
"""select-image.py LAYOUT ARCHITECTURE: prints the image of an OCI layout that runs on this server, or the reason why
none does. The lines are its tag, its configuration as JSON, and the file names of its manifest, configuration and
layers.
"""

import json
import re
import sys
from pathlib import Path
from typing import Any

LAYOUT = Path(sys.argv[1])
ARCHITECTURE = sys.argv[2]


def name_blob(descriptor: dict[str, Any]) -> str:
    match = re.fullmatch(r"sha256:([0-9a-f]{64})", descriptor["digest"])
    if not match:
        raise ValueError(descriptor["digest"])
    return match[1]


def read_blob(descriptor: dict[str, Any]) -> Any:
    return json.loads((LAYOUT / "blobs/sha256" / name_blob(descriptor)).read_text())


def main() -> None:
    platforms = []
    for entry in json.loads((LAYOUT / "index.json").read_text())["manifests"]:
        manifest = read_blob(entry)
        image = read_blob(manifest["config"])
        platforms.append(f"{image['os']}/{image['architecture']}")
        if platforms[-1] != f"linux/{ARCHITECTURE}":
            continue
        print(re.sub(r"[^\w-]", "", entry["annotations"]["org.opencontainers.image.ref.name"]))
        print(json.dumps(image.get("config") or {}))
        print("\n".join(map(name_blob, [entry, manifest["config"], *manifest["layers"]])))
        return
    wanted = f"linux/{ARCHITECTURE}"
    sys.exit(f"it is for {' and '.join(platforms)}, but this server is {wanted}. Build it with --platform {wanted}.")


if __name__ == "__main__":
    try:
        main()
    except (OSError, ValueError, LookupError, TypeError, AttributeError) as error:
        sys.exit(f"it is not a valid image ({error!r}). Build it again.")
