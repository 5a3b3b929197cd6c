#!/bin/sh
# check-election-ports.sh PEER…: fails unless this server reaches the peers and the load balancers, as the elections of
# jobs and singleton workers require. `pulumi up` runs it on existing hosts, whose firewalls it does not manage.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/job-election.sh"

JOB_PEERS=$*
blocked=$(job_list_unreachable_endpoints | sort | paste -s -d ' ')
[ -z "$blocked" ] || fail "$(uname -n) cannot take part in the elections of jobs and singleton workers: it gets no response from $blocked. Allow TCP connections from $OWN_ADDRESS to these ports, then run: pulumi up"
