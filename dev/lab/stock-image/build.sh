#!/usr/bin/env bash
# build.sh TARGET: builds an image like Debian 13's genericcloud, and writes root.img, vmlinuz and initrd.img to the
# folder TARGET. Run it in a separate mount namespace.
# Set HA_CLUSTER_DEBIAN_MIRROR if the official Debian mirrors are unreachable.
set -euo pipefail

target=$1
here=$(cd "$(dirname "$0")" && pwd)
root=$target/root
# Lab servers reach no mirror, so apt finds a load balancer's packages in a local repository, /archive.
archived_packages='keepalived haproxy nftables ifupdown'

mkdir -p "$target"
# shellcheck disable=SC2016 # mmdebstrap sets these variables
mmdebstrap --quiet --mode=root --variant=minbase \
  --aptopt='Acquire::Check-Valid-Until "false"' --dpkgopt=force-unsafe-io \
  --include="$(grep -hv '^#' "$here/../bare-image/packages.txt" "$here/packages.txt" | paste -sd,)" \
  --customize-hook='mkdir -p "$1/archive/partial"' \
  --customize-hook='APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get -qq -o Dir::Cache::archives="$1/archive" --download-only install '"$archived_packages" \
  trixie "$root" ${HA_CLUSTER_DEBIAN_MIRROR:+"$HA_CLUSTER_DEBIAN_MIRROR"}
for file in "$root"/archive/*.deb; do
  dpkg-deb --field "$file"
  printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "${file##*/}" "$(stat -c %s "$file")" "$(sha256sum <"$file" | cut -c1-64)"
done >"$root/archive/Packages"
echo 'deb [trusted=yes] copy:/archive ./' >"$root/etc/apt/sources.list"

# Each server generates its own host keys, host name and machine ID.
rm -f "$root"/etc/ssh/ssh_host_* "$root/etc/hostname"
: >"$root/etc/machine-id"
ln -sfn ../run/systemd/resolve/stub-resolv.conf "$root/etc/resolv.conf"
echo 'LANG=C.UTF-8' >"$root/etc/default/locale"
echo 'ClientAliveInterval 120' >>"$root/etc/ssh/sshd_config"

cp -r "$here/../qemu-image/files/." "$root/"
chroot "$root" systemctl enable systemd-networkd.service lab-ssh.socket

cp "$root"/boot/vmlinuz-* "$target/vmlinuz"
cp "$root"/boot/initrd.img-* "$target/initrd.img"
# Debian's layout: the root partition is number 1, and comes last so that it can grow. The boot partitions stay empty.
truncate -s 2G "$root/root.img"
chroot "$root" sfdisk --quiet --no-reread --no-tell-kernel /root.img <<'TABLE'
label: gpt
/root.img14: start=1MiB, size=3MiB, type=21686148-6449-6E6F-744E-656564454649
/root.img15: start=4MiB, size=124MiB, type=uefi
/root.img1: start=128MiB, size=1919MiB, type=4F68BCE3-E8CD-4DB1-96E7-FBCAF984B709
TABLE
# systemd mounts the EFI partition when it is first used.
chroot "$root" mkfs.fat -F 16 --offset $((4 << 11)) /root.img $((124 << 10)) >/dev/null
mv "$root/root.img" "$target/"
mkfs.ext4 -q -F -L root -E offset=$((128 << 20)),nodiscard -d "$root" "$target/root.img" 1919M
rm -r --one-file-system "$root"
