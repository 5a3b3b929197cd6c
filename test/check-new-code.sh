#!/usr/bin/env bash
# Runs ruff, mypy and go vet on the Python and Go files that are not in unchecked-files.txt. Tests and examples need no types.
# shellcheck disable=SC1090,SC2154
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

list_new_files() { git ls-files --cached --others --exclude-standard -- "$@" | grep -vxFf test/unchecked-files.txt || :; }

mapfile -t python_files < <(list_new_files '*.py')
mapfile -t python_sources < <(list_new_files '*.py' ':!test' ':!dev/lab/tests' ':!docs')
mapfile -t go_files < <(list_new_files '*.go')
echo "checking ${#python_files[@]} Python files and ${#go_files[@]} Go files"

if [ ${#python_files[@]} -gt 0 ]; then
    bin=$(PYTHONPATH=dev/lab /usr/bin/python3 -m cloudlab.install tests)/bin
    "$bin/ruff" check --no-cache --config dev/lab/pyproject.toml "${python_files[@]}"
    # The exempt modules and OpenStack's libraries have no types, so new code may call and subclass untyped code.
    [ ${#python_sources[@]} = 0 ] || "$bin/mypy" --strict --follow-imports=silent --ignore-missing-imports \
        --allow-untyped-calls --allow-subclassing-any --cache-dir=/dev/null "${python_sources[@]}"
fi

if [ ${#go_files[@]} -gt 0 ]; then
    toolchain=$PWD/toolchain
    for library in versions lib/common lib/go; do . "$toolchain/$library.sh"; done
    select_go
    # go vet checks whole packages.
    dirname "${go_files[@]}" | sort -u | while read -r package; do
        (cd "$package" && GOWORK=off CGO_ENABLED=0 "$go" vet -mod=readonly .)
    done
fi
