#!/usr/bin/env bash
# build.sh mongodb|elasticsearch: builds a substitute for the vendor's apt repository, for tests without internet
# access, and prints its folder. key.asc in that folder is the signing key. The result is cached. Run it as root.
#
# The daemons are real. The packages only imitate the vendors' paths, users and behaviour that ha-cluster relies on.
set -euo pipefail
umask 022

store=$1
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${HA_CLUSTER_CACHE:-/var/cache/ha-cluster}
target=$cache/vendor-$store-$(cat "$here/build.sh" "$here/files-limit.c" | sha256sum | cut -c1-12)
work=$cache/vendor-$store.building
tree=$work/tree

# install_if_missing COMMAND PACKAGE…
install_if_missing() {
    command -v "$1" >/dev/null && return
    apt-get -o DPkg::Lock::Timeout=300 update -qq
    DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=300 install -y -qq --no-install-recommends "${@:2}"
}

# build_package PACKAGE VERSION USER
build_package() {
    mkdir -p "$tree/DEBIAN"
    printf 'Package: %s\nVersion: %s\nArchitecture: %s\nMaintainer: the tests\nDescription: test substitute\n' \
        "$1" "$2" "$(dpkg --print-architecture)" >"$tree/DEBIAN/control"
    printf '#!/bin/sh\ngetent passwd %s >/dev/null || useradd --system --user-group %s\n' "$3" "$3" >"$tree/DEBIAN/postinst"
    chmod 755 "$tree/DEBIAN/postinst"
    dpkg-deb -Znone -b "$tree" "$work/repository/$1_$2.deb"
}

# conda-forge has only one build of this release series, so it is packaged under several version numbers.
mongodb() {
    suite=bookworm/mongodb-org/8.0
    local micromamba
    micromamba=$("$here/micromamba.sh")
    "$micromamba" create -q -y -p "$work/conda" -c conda-forge mongodb=8.0.23
    install -D -t "$tree/usr/lib/mongodb/bin" "$work/conda/bin/mongod"
    ldd "$work/conda/bin/mongod" | awk -v own="$work" 'index($3, own) == 1 { print $3 }' | xargs install -D -t "$tree/usr/lib/mongodb/lib"
    mkdir "$tree/usr/bin"
    ln -s ../lib/mongodb/bin/mongod "$tree/usr/bin"
    for version in 8.0.{22..25}; do build_package mongodb-org-server "$version" mongodb; done
}

# Uses Elastic's plugin test distribution, which has the security module but few others. It runs on the system's Java,
# which for Elasticsearch 9 must be Debian 13's. The 8.19 build must be one that the 9 build can upgrade.
elasticsearch() {
    suite=stable
    install_if_missing mvn maven
    install_if_missing unzip unzip
    install_if_missing gcc gcc libc6-dev
    local home=$tree/usr/share/elasticsearch
    for version in 8.19.20 9.5.0; do
        mvn -q -B org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy -DoutputDirectory="$work" \
            "-Dartifact=org.elasticsearch.distribution.integ-test-zip:elasticsearch:$version:zip"
        unzip -q "elasticsearch-$version.zip"
        rm -rf "$tree"
        mkdir -p "$tree"/{usr/share,etc/default,usr/lib/systemd/system/elasticsearch.service.d}
        mv "elasticsearch-$version" "$home"
        mv "$home/config" "$tree/etc/elasticsearch"
        chmod -R a+rX "$tree"
        ln -s /usr/lib/jvm/default-java "$home/jdk"
        echo ES_PATH_CONF=/etc/elasticsearch >"$tree/etc/default/elasticsearch"
        sed -i '/^export HOSTNAME=/a source /etc/default/elasticsearch' "$home/bin/elasticsearch-env"
        gcc -shared -fPIC -o "$home/files-limit.so" "$here/files-limit.c"
        # The test servers see all of the host's memory and share two cores, so the heap and the JIT are limited.
        # The index of built-in roles is disabled, because it needs modules that this distribution lacks.
        printf '%s\n' '[Service]' Environment=LD_PRELOAD=/usr/share/elasticsearch/files-limit.so \
            'Environment="ES_JAVA_OPTS=-Des.total_memory_bytes=1073741824 -XX:TieredStopAtLevel=1 -Des.queryable_built_in_roles_enabled=false"' \
            >"$tree/usr/lib/systemd/system/elasticsearch.service.d/tests.conf"
        build_package elasticsearch $version elasticsearch
    done
    # Repackage the last build under higher versions: downgrades are impossible, so each upgrade test needs a new one.
    for version in 9.5.1 9.5.2; do build_package elasticsearch $version elasticsearch; done
}

sign_repository() {
    install_if_missing dpkg-scanpackages dpkg-dev
    install_if_missing gpg gpg gpg-agent
    local list
    list=main/binary-$(dpkg --print-architecture)/Packages
    cd "$work/repository"
    dpkg-scanpackages -m . | install -D -m 644 /dev/stdin "dists/$suite/$list"
    export GNUPGHOME=$work/gnupg
    mkdir -m 700 "$GNUPGHOME"
    gpg -q --batch --passphrase '' --quick-generate-key "the tests" ed25519 sign never
    gpg --armor --export >key.asc
    cd "dists/$suite"
    gpg --clearsign >InRelease <<END
Suite: $suite
Components: main
Date: $(LC_ALL=C date -Ru)
SHA256:
 $(sha256sum <"$list" | cut -c 1-64) $(stat -c %s "$list") $list
END
    gpgconf --kill all
}

mkdir -p "$cache"
exec 9>"$cache/vendor-$store.lock"
flock 9
if [ ! -d "$target" ]; then
    rm -rf "$work" "$cache/vendor-$store"-*
    trap 'rm -rf "$work"' EXIT
    trap 'exit 130' INT TERM HUP
    mkdir -p "$work/repository"
    cd "$work"
    {
        "$store"
        sign_repository
    } >&2 9>&-
    mv -T "$work/repository" "$target"
fi
echo "$target"
