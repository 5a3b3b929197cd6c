#!/bin/sh
# Exits with 1 while this server is draining after a handover. The keepalived.conf of release 0.2.0 runs it as a
# vrrp_script until an upgrade has replaced that file.
[ ! -e /run/ha-cluster/draining ] || [ -e /run/ha-cluster/master ]
