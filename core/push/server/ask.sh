#!/bin/sh
# Wrapper for ask.pl. Operators use this name, and so do older scripts, which may still be running during an upgrade.
exec perl "${0%.sh}.pl" "$@"
