#!/bin/sh
# Builds the guests' image from the host's own package sources, unless it is less than a week old.
set -eu
umask 022

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"

IMAGE=ha-cluster
BUILT=$STATE/guest-image # its age is that of the image
PACKAGES=systemd-sysv,dbus,openssh-server,sudo,ca-certificates,netbase,iproute2,iputils-ping,procps,ifupdown,nftables,tzdata,unattended-upgrades

exec 9>"$BUILT.lock"
flock 9
[ -z "$(find "$BUILT" -mtime -7 2>/dev/null)" ] || ! incus image show $IMAGE >/dev/null 2>&1 || exit 0

work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
mkdir -p "$work/files/etc/apt/apt.conf.d" "$work/files/etc/systemd/system/sysinit.target.wants"
for path in sources.list sources.list.d mirrors keyrings trusted.gpg.d auth.conf auth.conf.d; do
    [ ! -e /etc/apt/$path ] || cp -aL /etc/apt/$path "$work/files/etc/apt"
done
apt-config dump | sed -n '/^Acquire::.*::Proxy/Ip' >"$work/files/etc/apt/apt.conf.d/01proxy"
: >"$work/files/etc/ha-cluster-guest"
echo LANG=C.UTF-8 >"$work/files/etc/locale.conf"
# lxcfs counts the uptime from the guest's start, but the start times of processes stay those of the host.
cat >"$work/files/etc/systemd/system/host-uptime.service" <<'END'
[Unit]
DefaultDependencies=no
Before=sysinit.target

[Service]
Type=oneshot
ExecStart=-umount /proc/uptime
END
ln -s ../host-uptime.service "$work/files/etc/systemd/system/sysinit.target.wants"

# mmdebstrap needs free file descriptors below 10, so it does not get those of the locks.
# shellcheck disable=SC2016 # expanded by mmdebstrap's shell
mmdebstrap --variant=minbase --include=$PACKAGES --setup-hook="cp -a $work/files/. \"\$1\"" \
    --essential-hook='echo force-unsafe-io >"$1/etc/dpkg/dpkg.cfg.d/unsafe"' \
    --customize-hook='rm "$1/etc/dpkg/dpkg.cfg.d/unsafe" "$1"/etc/ssh/ssh_host_*' \
    --customize-hook='systemctl -q --root "$1" disable ssh nftables' \
    --customize-hook='systemctl -q --root "$1" mask sshd-keygen.service systemd-modules-load.service sys-kernel-config.mount sys-kernel-debug.mount sys-kernel-tracing.mount' \
    '' "$work/root.tar" </dev/null >"$work/log" 2>&1 8>&- 9>&- ||
    fail "$(tail -n 12 "$work/log" | cut -c 1-200 | sed 's/^/    /')
Cannot build the servers' image on $(uname -n). Make apt-get update work there, with a Debian mirror, then run pulumi up again."
printf 'architecture: %s\ncreation_date: %s\n' "$(uname -m)" "$(date +%s)" >"$work/metadata.yaml"
tar -C "$work" -cf "$work/metadata.tar" metadata.yaml
incus -q image import "$work/metadata.tar" "$work/root.tar" --alias $IMAGE --reuse </dev/null
touch "$BUILT"
