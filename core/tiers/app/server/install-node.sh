#!/bin/sh
# Installs the Node.js version that a release asks for. Sourced by install-dependencies.sh, in the release's folder.
#
# Node.js becomes part of the release, so a peer's copy and a rollback run the same one without a download. Debian's
# Node.js makes the choice, and runs the releases that were built before they had one of their own.
set -eu

NODE_VERSION_FILE=.ha-cluster-node # see build-record.sh

# Only Debian's build finds semver. The group's NODE_OPTIONS may need a newer version.
run_debian_node() { NODE_OPTIONS='' /usr/bin/node "$@"; }

# use_release_node MIRROR: puts the release's Node.js first in PATH, and installs it in the first step of a build.
use_release_node() {
    # node-gyp reads this variable too, to download the headers.
    export NODEJS_ORG_MIRROR="${NODEJS_ORG_MIRROR:-${1:-https://nodejs.org/dist}}"
    is_installing || return 0
    [ -s $NODE_VERSION_FILE ] || select_node_version >$NODE_VERSION_FILE
    mkdir .ha-cluster-tools
    grep -qx system $NODE_VERSION_FILE || add_node_to_release "$(cat $NODE_VERSION_FILE)"
    export PATH="$PWD/.ha-cluster-tools/bin:$PATH" NODE_EXTRA_CA_CERTS="${NODE_EXTRA_CA_CERTS-/etc/ssl/certs/ca-certificates.crt}"
    echo "Using Node.js $(node --version)"
    warn_about_node_engines "$(node --version)"
}

# download_from_node_mirror PATH: prints that file. The URL may hold a login, so it stays off the command line.
download_from_node_mirror() {
    printf 'url = "%s"\n' "${NODEJS_ORG_MIRROR%/}/$1" | curl -q -K - -fsSLg --connect-timeout 15 --speed-limit 1 --speed-time 60 || {
        echo "Cannot download Node.js from ${NODEJS_ORG_MIRROR%/}/$1. Let the servers reach that address, or set the group's \`nodeMirror\`." >&2
        exit 1
    }
}

# Prints an exact version such as v24.1.0, or "system".
select_node_version() {
    local request index
    request=$(read_node_request)
    case $request in *' system') echo system && return ;; esac
    index=$(download_from_node_mirror index.json)
    # shellcheck disable=SC2016 # JavaScript's templates
    printf %s "$index" | run_debian_node -e '
        const semver = require("semver");
        const [, file, wanted] = /^(\S+) (.*)$/s.exec(process.argv[1]);
        const fail = (message) => (console.error(message), process.exit(1));
        let all;
        try {
            all = JSON.parse(fs.readFileSync(0, "utf8"))
                .filter(({ version, files }) => /^v\d+\.\d+\.\d+$/.test(version) && files.includes(`linux-${process.arch}`))
                .sort((a, b) => semver.rcompare(a.version, b.version));
        } catch {
            fail("index.json is not a list of Node.js releases. Set `nodeMirror` to a copy of https://nodejs.org/dist.");
        }
        const name = wanted.toLowerCase().replace(/^lts-(?=[a-z])/, "lts/").replace(/^lts(\/latest)?$/, "lts/*");
        const lines = [...new Set(all.flatMap(({ lts }) => (lts ? [lts.toLowerCase()] : [])))];
        const line = name === "lts/*" ? lines[0] : (lines[/^lts\/-(\d+)$/.exec(name)?.[1]] ?? /^lts\/([a-z]+)$/.exec(name)?.[1]);
        const fitting = all.filter(({ version, lts }) => (line ? lts && lts.toLowerCase() === line : semver.satisfies(version, name)));
        const found = ["node", "stable", "latest", "current"].includes(name) ? all[0] : (fitting.find(({ lts }) => lts) ?? fitting[0]);
        if (!found) fail(`${file} asks for Node.js "${wanted}", but the download server has no such release for linux-${process.arch}. Write a version such as 24, or lts/*.`);
        console.log(found.version);
    ' "$request"
}

# Prints "FILE VERSION". PowerShell writes UTF-16, and nvm allows comments and lines with KEY=VALUE.
read_node_request() {
    run_debian_node -e '
        for (const file of [".nvmrc", ".node-version"].filter(fs.existsSync)) {
            const bytes = fs.readFileSync(file);
            const lines = bytes.toString(bytes[0] === 0xff ? "utf16le" : "utf8").split(/[\r\n]/).map((line) => line.replace(/#.*/, "").trim());
            const wanted = lines.find((line) => line && !/^\w+\s*=/.test(line));
            if (wanted) console.log(file, wanted), process.exit();
        }
        console.log("package.json", String(require("./package.json").engines?.node || "*"));
    '
}

add_node_to_release() {
    local name tool
    name=node-$1-linux-$(run_debian_node -p process.arch)
    tool=$HOME/tools/$name
    if [ ! -d "$tool" ]; then
        rm -rf "$HOME"/tools/node-v*
        mkdir -p "$tool.new"
        download_from_node_mirror "$1/SHASUMS256.txt" >"$tool.new/checksums"
        download_from_node_mirror "$1/$name.tar.gz" >"$tool.new/archive"
        grep -qxF "$(sha256sum <"$tool.new/archive" | cut -c 1-64)  $name.tar.gz" "$tool.new/checksums" || {
            echo "$name.tar.gz does not match its checksum in SHASUMS256.txt. Deploy again, or repair the mirror." >&2
            exit 1
        }
        tar -xzf "$tool.new/archive" -C "$tool.new" "$name/bin" "$name/lib"
        mv "$tool.new/$name" "$tool"
        rm -r "$tool.new"
    fi
    cp -a "$tool/." .ha-cluster-tools
}

warn_about_node_engines() {
    local wanted
    wanted=$(run_debian_node -p 'const wanted = require("./package.json").engines?.node || "*";
        require("semver").satisfies(process.argv[1], wanted) ? "" : wanted' "$1")
    [ -z "$wanted" ] || warn_deployer "\"engines\" in package.json asks for Node.js $wanted, but the release runs $1. Make it agree with .nvmrc or .node-version."
}
