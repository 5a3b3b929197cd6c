#!/bin/sh
# start-puma.sh ARGUMENT…: starts the Puma web server. Uses Debian's puma package unless the release bundles the gem.
set -eu

[ -e Gemfile ] || exec puma "$@"
debian_paths=$(ruby -e 'puts %w[puma nio4r].flat_map { |name| Gem::Specification.find_by_name(name).full_require_paths }')
# shellcheck disable=SC2016 # $LOAD_PATH is a Ruby variable
exec bundle exec ruby -e 'paths = ARGV.shift.split
load Gem.bin_path("puma", "puma") and exit if Gem.loaded_specs.key?("puma")
$LOAD_PATH.concat(paths)
require "puma/cli"
Puma::CLI.new(ARGV).run' -- "$debian_paths" "$@"
