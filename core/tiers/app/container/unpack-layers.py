#!/usr/bin/python3 -I
"""unpack-layers.py LAYOUT TAG ROOT: unpacks an image of an OCI layout to the new folder ROOT.

Debian's umoci knows neither zstd nor Docker's media types. It therefore reads a temporary layout next to ROOT, in which
each layer has the type of its content, and a zstd layer is a pipe that takes no disk space.
"""

import hashlib
import json
import os
import subprocess
import sys
import tempfile
import threading
from pathlib import Path
from typing import Any

OCI_TYPE = "application/vnd.oci.image"
TAG_ANNOTATION = "org.opencontainers.image.ref.name"
GZIP_MAGIC = bytes.fromhex("1f8b")
ZSTD_MAGIC = bytes.fromhex("28b52ffd")
DECOMPRESS = ["zstd", "--decompress", "--stdout", "--quiet", "--force"]


def locate_blob(layout: Path, descriptor: dict[str, Any]) -> Path:
    return layout / "blobs/sha256" / str(descriptor["digest"]).removeprefix("sha256:")


def describe_blob(kind: str, digest: str, size: int) -> dict[str, Any]:
    return {"mediaType": f"{OCI_TYPE}.{kind}", "digest": digest, "size": size}


def link_blob(layout: Path, view: Path, descriptor: dict[str, Any], kind: str) -> dict[str, Any]:
    source, link = locate_blob(layout, descriptor), locate_blob(view, descriptor)
    if not link.exists():
        link.symlink_to(source)
    return describe_blob(kind, descriptor["digest"], source.stat().st_size)


def feed_pipe(source: Path, pipe: Path) -> None:
    while True:
        with pipe.open("wb") as output:
            # An image may have a layer twice, and the second reading must not share this pipe.
            pipe.unlink()
            os.mkfifo(pipe)
            subprocess.run([*DECOMPRESS, source], stdout=output, check=False)


def add_layer(layout: Path, view: Path, layer: dict[str, Any], diff_id: str) -> dict[str, Any]:
    source = locate_blob(layout, layer)
    with source.open("rb") as file:
        magic = file.read(4)
    if magic != ZSTD_MAGIC:
        return link_blob(layout, view, layer, "layer.v1.tar+gzip" if magic.startswith(GZIP_MAGIC) else "layer.v1.tar")
    # umoci checks the digest, and takes -1 for an unknown size.
    descriptor = describe_blob("layer.v1.tar", diff_id, -1)
    pipe = locate_blob(view, descriptor)
    if not pipe.exists():
        os.mkfifo(pipe)
        threading.Thread(target=feed_pipe, args=(source, pipe), daemon=True).start()
    return descriptor


def write_view(layout: Path, tag: str, view: Path) -> None:
    entries = json.loads((layout / "index.json").read_bytes())["manifests"]
    entry = next(each for each in entries if each["annotations"][TAG_ANNOTATION] == tag)
    manifest = json.loads(locate_blob(layout, entry).read_bytes())
    diff_ids = json.loads(locate_blob(layout, manifest["config"]).read_bytes())["rootfs"]["diff_ids"]
    (view / "blobs/sha256").mkdir(parents=True)
    config = link_blob(layout, view, manifest["config"], "config.v1+json")
    layers = [add_layer(layout, view, *pair) for pair in zip(manifest["layers"], diff_ids, strict=True)]
    content = json.dumps({"schemaVersion": 2, "config": config, "layers": layers}).encode()
    image = describe_blob("manifest.v1+json", f"sha256:{hashlib.sha256(content).hexdigest()}", len(content))
    locate_blob(view, image).write_bytes(content)
    index = {"schemaVersion": 2, "manifests": [{**image, "annotations": {TAG_ANNOTATION: "image"}}]}
    (view / "index.json").write_text(json.dumps(index))
    (view / "oci-layout").write_text(json.dumps({"imageLayoutVersion": "1.0.0"}))


def main() -> int:
    layout, tag, root = Path(sys.argv[1]).absolute(), sys.argv[2], Path(sys.argv[3])
    with tempfile.TemporaryDirectory(dir=root.parent) as view:
        try:
            write_view(layout, tag, Path(view))
        except (ValueError, LookupError, TypeError) as error:
            sys.exit(f"It is not a valid image ({error!r}). Build it again.")
        unpack = ["umoci", "raw", "unpack", "--rootless", "--image", f"{view}:image", str(root)]
        return subprocess.run(unpack, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
