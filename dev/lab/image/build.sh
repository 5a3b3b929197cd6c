#!/usr/bin/env bash
# build.sh TARGET SUITE: builds the server image. Run it in a separate mount namespace.
# Set HA_CLUSTER_DEBIAN_MIRROR if the official Debian mirrors are unreachable.
set -euo pipefail

target=$1 suite=$2
here=$(cd "$(dirname "$0")" && pwd)

# shellcheck disable=SC2016 # mmdebstrap sets $1
create_man_folder='mkdir -p "$1/usr/share/man/man1"' # Java's package fails to install without this folder
packages=$(grep -v '^#' "$here/packages.txt" | paste -sd,)
[ "$suite" = bookworm ] || packages+=,linux-sysctl-defaults # Debian's cloud images have it since Debian 13
# Lab servers are disposable, so the build skips documentation and fsync.
mmdebstrap --quiet --mode=root --variant=minbase \
  --aptopt='Acquire::Check-Valid-Until "false"' \
  --aptopt='APT::Install-Recommends "false"' \
  --dpkgopt=force-unsafe-io \
  --dpkgopt='path-exclude=/usr/share/doc/*' \
  --dpkgopt='path-exclude=/usr/share/man/*' \
  --dpkgopt='path-exclude=/usr/share/locale/*' \
  --extract-hook="$create_man_folder" \
  --include="$packages" \
  "$suite" "$target" ${HA_CLUSTER_DEBIAN_MIRROR:+"$HA_CLUSTER_DEBIAN_MIRROR"}

# These services stay disabled until a push configures them.
for unit in keepalived haproxy mariadb nftables garb rsync gunicorn php8.2-fpm php8.4-fpm tomcat10 redis-server memcached \
  postgresql patroni etcd nginx docker-registry prometheus prometheus-{alertmanager,node-exporter,blackbox-exporter}; do
  chroot "$target" systemctl disable --quiet "$unit.service" 2>/dev/null || true
done
# These units only slow down the boot of a container, or never finish in one.
for unit in systemd-udevd.service systemd-modules-load.service systemd-timesyncd.service systemd-resolved.service \
  systemd-networkd-wait-online.service getty@tty1.service console-getty.service cloud-init-hotplugd.socket \
  e2scrub_reap.service e2scrub_all.timer fstrim.timer apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer \
  man-db.timer logrotate.timer; do
  ln -sfn /dev/null "$target/etc/systemd/system/$unit"
done

# Each server generates its own host keys, host name and machine ID.
rm -f "$target"/etc/ssh/ssh_host_* "$target/etc/hostname" "$target/etc/network/interfaces"
: >"$target/etc/machine-id"
rm -f "$target/etc/resolv.conf" # a symlink created by systemd-resolved
: >"$target/etc/resolv.conf"
mkdir -p "$target/etc/network/interfaces.d"

# The settings of Debian's cloud images.
echo 'LANG=C.UTF-8' >"$target/etc/default/locale"
echo 'ClientAliveInterval 120' >>"$target/etc/ssh/sshd_config"

cp -r "$here/files/." "$target/"
chmod -R u=rwX,go=rX "$target/etc/cloud/cloud.cfg.d" "$target/etc/ssh/sshd_config.d" \
  "$target/etc/systemd/journald.conf.d" "$target/etc/network"
