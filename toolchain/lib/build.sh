# shellcheck shell=bash disable=SC2154
# Builds the toolchain from the Go modules pinned in go.mod and go.sum. An interrupted build resumes from Go's cache.

readonly sdk=github.com/pulumi/pulumi/sdk/v3

# package_of PART: prints the Go package to build for the folder PART.
package_of() {
  case $1 in
    engine) echo github.com/pulumi/pulumi/pkg/v3/cmd/pulumi ;;
    *) echo . ;;
  esac
}

# go_build PART FILE
go_build() {
  local flags="-s -w"
  case $1 in engine*) flags+=" -X $sdk/go/common/version.Version=v$pulumi_version" ;; esac
  # A static build needs no C compiler. GOGC trades memory for speed.
  (cd "$toolchain/$1" && GOWORK=off CGO_ENABLED=0 GOGC=400 \
    "$go" build -mod=readonly -buildvcs=false -ldflags "$flags" -o "$2.new" "$(package_of "$1")") && mv "$2.new" "$2"
}

# fetch_modules PART: downloads the Go modules that PART needs.
fetch_modules() {
  cd "$toolchain/$1" && GOWORK=off CGO_ENABLED=0 exec "$go" list -mod=readonly -deps "$(package_of "$1")"
}

# build PART FILE DESCRIPTION: builds PART unless FILE exists.
build() {
  [ -x "$2" ] || step "building $3" "$work/${1##*/}.log" go_build "$1" "$2"
}
