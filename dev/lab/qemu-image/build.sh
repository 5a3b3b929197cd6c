#!/usr/bin/env bash
# build.sh TARGET CONTAINER_IMAGE: adds a kernel to the container image, and writes root.img, vmlinuz and initrd.img to
# the folder TARGET. Run it in a separate mount namespace.
set -euo pipefail

target=$1 container_image=$2
here=$(cd "$(dirname "$0")" && pwd)
work=$target/work
root=$work/root

mkdir -p "$work"/{upper,overlay,root}
mount -t overlay lab -o "lowerdir=$container_image,upperdir=$work/upper,workdir=$work/overlay" "$root"
cp -r "$here/files/." "$root/"

mapfile -t packages < <(grep -v '^#' "$here/packages.txt")
# The inner mount namespace keeps /proc and the host's name resolution out of the disk image.
# shellcheck disable=SC2016 # the inner shell expands the variables
DEBIAN_FRONTEND=noninteractive unshare --mount --pid --fork bash -ec '
  touch "$0/etc/hosts"
  for path in /etc/hosts /etc/resolv.conf; do mount --bind -o ro "$path" "$0$path"; done
  mount -t proc proc "$0/proc"
  chroot "$0" apt-get -qq update
  chroot "$0" apt-get -qq install "$@"
  chroot "$0" apt-get clean' "$root" "${packages[@]}"

chroot "$root" systemctl unmask systemd-udevd.service systemd-modules-load.service
chroot "$root" systemctl disable corosync.service pacemaker.service sbd.service nfs-server.service
# The lab does not use these units and generators, and they take seconds of CPU time under emulation.
chroot "$root" systemctl mask logd.service nfs-blkmap.service phpsessionclean.timer getty.target \
  modprobe@{drm,efi_pstore}.service sys-kernel-{debug,tracing}.mount dev-hugepages.mount
mkdir -p "$root/etc/systemd/system-generators"
for generator in systemd-{cryptsetup,getty,gpt-auto,hibernate-resume,integritysetup,veritysetup}-generator; do
  ln -s /dev/null "$root/etc/systemd/system-generators/$generator"
done
chroot "$root" systemctl enable lab-ssh.socket
rm -r "$root"/var/lib/apt/lists/*

cp "$root"/boot/vmlinuz-* "$target/vmlinuz"
cp "$root"/boot/initrd.img-* "$target/initrd.img"
mkfs.ext4 -q -L root -d "$root" "$target/root.img" 3G
umount "$root"
rm -r "$work"
