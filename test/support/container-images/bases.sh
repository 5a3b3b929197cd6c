#!/usr/bin/env bash
# bases.sh MICROMAMBA_SCRIPT: builds stand-ins for Docker Hub's base images from Debian and conda-forge packages, in the
# OCI layout `images` in the working directory. Needs root.
set -euo pipefail

buildah() { command buildah --root "$PWD/storage" --runroot "$PWD/run" "$@"; }

# commit_base NAME CONTAINER
commit_base() {
    buildah commit --quiet --rm "$2" "localhost/$1"
    buildah push --quiet "localhost/$1" "oci:images:$1"
}

# build_debian_base NAME PACKAGE…
build_debian_base() {
    local name=$1 container
    shift
    container=$(buildah from localhost/debian)
    buildah run --isolation chroot --env DEBIAN_FRONTEND=noninteractive "$container" sh -ec "apt-get -qq update
        apt-get -qq install --no-install-recommends $*
        apt-get clean; rm -rf /var/lib/apt/lists/*"
    commit_base "$name" "$container"
}

mmdebstrap --quiet --mode=root --variant=apt --dpkgopt=force-unsafe-io --aptopt='Acquire::Check-Valid-Until "false"' \
    --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
    trixie debian.tar ${HA_CLUSTER_DEBIAN_MIRROR:+"$HA_CLUSTER_DEBIAN_MIRROR"}
container=$(buildah from scratch)
buildah add --quiet "$container" debian.tar /
buildah config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin --cmd bash "$container"
commit_base debian "$container"

build_debian_base web-servers apache2 nginx supervisor gosu
build_debian_base ruby ruby-rails ruby-bundler puma ruby-mysql2 tzdata

"$("$1")" create --quiet --yes --root-prefix "$PWD/conda" --prefix "$PWD/node" -c conda-forge nodejs=22
container=$(buildah from localhost/debian)
buildah copy --quiet "$container" node/bin /usr/local/bin
buildah copy --quiet "$container" node/lib /usr/local/lib
commit_base node "$container"

umount storage/overlay 2>/dev/null || :
rm -rf --one-file-system storage run conda node debian.tar
