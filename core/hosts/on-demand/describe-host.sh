#!/bin/sh
# Prints what `ha-cluster init --from-hosts` needs in addition to load-balancer-config.sh, as tab-separated records.
# Changes nothing. The output contains private keys, and must not be logged.
set -eu

printf 'hostname\t%s\n' "$(uname -n)"
# shellcheck source=/dev/null
printf 'release\t%s\n' "$(. /etc/os-release && echo "$ID-$VERSION_ID")"
for type in ed25519 ecdsa rsa; do
    [ ! -e /etc/ssh/ssh_host_${type}_key.pub ] || printf 'host-key\t%s\n' "$(cut -d ' ' -f 1,2 /etc/ssh/ssh_host_${type}_key.pub)"
done
ip -4 -o addr show scope global | awk '{ sub(/\/.*/, "", $4); print "address\t" $2 "\t" $4 }'
ip -4 route show default | sed -n 's/.* dev \([^ ]*\).*/default-device\t\1/p'
find /etc/haproxy/ -type f -size -256k 2>/dev/null | while read -r path; do
    printf 'file\t%s\t%s\n' "$path" "$(base64 -w 0 "$path")"
done
