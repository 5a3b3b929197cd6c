#!/bin/sh
# Exports what reserve-watch.pl has found. Sourced by write-metrics.sh.
set -eu

print_reserve_health_metrics() { print_problem reserve database "$(cat /run/ha-cluster-reserve/problem 2>/dev/null)"; }
