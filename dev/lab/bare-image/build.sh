#!/usr/bin/env bash
# build.sh TARGET SUITE: builds a container image like Debian's cloud image, without any of the cluster's packages.
# Run it in a separate mount namespace. Set HA_CLUSTER_DEBIAN_MIRROR if the official Debian mirrors are unreachable.
set -euo pipefail

target=$1 suite=$2
here=$(cd "$(dirname "$0")" && pwd)

mmdebstrap --quiet --mode=root --variant=minbase \
  --aptopt='Acquire::Check-Valid-Until "false"' --dpkgopt=force-unsafe-io \
  --include="$(grep -v '^#' "$here/packages.txt" | paste -sd,)" \
  "$suite" "$target" ${HA_CLUSTER_DEBIAN_MIRROR:+"$HA_CLUSTER_DEBIAN_MIRROR"}

# Each server generates its own host keys, host name and machine ID.
rm -f "$target"/etc/ssh/ssh_host_* "$target/etc/hostname"
: >"$target/etc/machine-id"
ln -sfn ../run/systemd/resolve/resolv.conf "$target/etc/resolv.conf"
printf '%s\n' 'datasource_list: [ConfigDrive, None]' 'manage_etc_hosts: true' >"$target/etc/cloud/cloud.cfg.d/90_lab.cfg"
echo 'LANG=C.UTF-8' >"$target/etc/default/locale"
echo 'ClientAliveInterval 120' >>"$target/etc/ssh/sshd_config"
install -m 644 "$here/../image/files/etc/ssh/sshd_config.d/00-lab.conf" "$target/etc/ssh/sshd_config.d/"
chroot "$target" systemctl enable --quiet systemd-networkd.service

# netplan matches an interface by its permanent MAC address and its name, but a container's interface has only the name.
for interface in eth0 eth1; do
  folder=$target/etc/systemd/network/10-netplan-$interface.network.d
  mkdir -p "$folder"
  printf '[Match]\nPermanentMACAddress=\n' >"$folder/lab.conf"
done
