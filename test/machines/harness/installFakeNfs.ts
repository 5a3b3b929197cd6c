import type { Machine } from "./machine.ts";

/**
 * Containers cannot mount NFS, so a substitute nfs-common package bind-mounts the local folder with the same path. For
 * the cluster's own storage, it mounts /export.
 */
export async function installFakeNfs(machine: Machine): Promise<void> {
  await machine.output(`set -e
install -d -o www-data -g www-data /export
mkdir -p /tmp/nfs/DEBIAN /tmp/nfs/usr/sbin && cd /tmp/nfs
printf 'Package: nfs-common\\nVersion: 9:9\\nArchitecture: all\\nMaintainer: test\\nDescription: test\\n' >DEBIAN/control
printf '#!/bin/sh\\ncase $1 in *:/srv/storage/*) set -- :/export "$2" ;; esac\\nexec mount --bind "\${1#*:}" "$2"\\n' >usr/sbin/mount.nfs4 && chmod 755 usr/sbin/mount.nfs4
dpkg-deb -b . ../nfs.deb && dpkg -i ../nfs.deb`);
}
