import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { buildCachedFolder, installOnHostUnless, useAptOfImage } from "../../cloud/examples/downloads.ts";
import { buildImage, findImage } from "./image.ts";

export const HOST_IMAGE = "debian-13-bare";

/**
 * What a host lacks when it is a container itself: a kernel with WireGuard, device nodes, and a writable memory cgroup.
 * The mirror's Incus depends on this package. A virtual machine gets it too, but keeps its kernel's WireGuard.
 */
const BUILD_CONTAINER_SUPPORT = String.raw`
mkdir -p support/{DEBIAN,etc/systemd/system/{lxcfs,ha-cluster-host}.service.d}
printf '%s\n' 'Package: host-in-container' 'Version: 1' 'Architecture: all' 'Depends: wireguard-go' \
  'Maintainer: ha-cluster' 'Description: lets a container be a host' >support/DEBIAN/control
printf '[Unit]\nConditionVirtualization=\n' >support/etc/systemd/system/lxcfs.service.d/container.conf
# With three hosts on two cores, wireguard-go stalls at normal priority. This may be kinder than the kernel's WireGuard,
# whose workers compete with the guests.
printf '[Service]\nNice=-20\n' >support/etc/systemd/system/ha-cluster-host.service.d/container.conf
cat >support/etc/systemd/system/host-in-container.service <<'END'
[Unit]
ConditionVirtualization=container
DefaultDependencies=no
Before=sysinit.target
[Service]
Type=oneshot
ExecStart=-mknod -m 666 /dev/fuse c 10 229
ExecStart=-mknod /dev/loop-control c 10 237
ExecStart=sh -c 'for n in $$(seq 0 255); do mknod /dev/loop$$n b 7 $$n; done'
ExecStart=-mount -o remount,bind,rw /sys/fs/cgroup/memory
ExecStart=-mount -o remount,bind,rw /sys/fs/cgroup/cpu
ExecStart=-mount -o remount,bind,rw /sys/fs/cgroup/pids
[Install]
WantedBy=sysinit.target
END
printf '#!/bin/sh\nsystemctl enable --now host-in-container\n' >support/DEBIAN/postinst
chmod 755 support/DEBIAN/postinst
dpkg-deb -b support host-in-container.deb
dpkg-deb -R incus-base_*.deb incus
sed -i 's/^Depends: /&host-in-container, /' incus/DEBIAN/control
dpkg-deb -Znone -b incus incus-base_*.deb
rm -r support incus`;

/** Returns an apt repository with all that a host installs, and all that it needs to build its guests from nothing. */
export async function buildCompactMirror(): Promise<string> {
  await buildImage(HOST_IMAGE);
  const read = (path: string, pattern: RegExp) => readFileSync(join(ROOT, path), "utf8").match(pattern)!;
  const packages = [
    ...read("dev/lab/image/packages.txt", /^[^#\s]+/gm),
    ...read("core/tiers/compact/server/guest-image.sh", /^PACKAGES=(.*)/m)[1]!.split(","),
    ...read("core/tiers/compact/server/role-host.sh", /^host_packages.*' (.*); }/m)[1]!.split(" "),
    "wireguard-go",
    "nfs-kernel-server",
  ];
  return buildCachedFolder(
    "compact",
    `${installOnHostUnless("command -v dpkg-scanpackages", "dpkg-dev")}
    ${useAptOfImage(findImage(HOST_IMAGE))}
    apt-get install -qq --download-only --no-install-recommends -o Dir::State::status=/dev/null \\
      '?or(?essential,?priority(required))' ${packages.join(" ")}
    for file in apt/archives/*.deb; do mv "$file" "$(basename "$file" | tr % _)"; done
    rm -r apt
    ${BUILD_CONTAINER_SUPPORT}
    dpkg-scanpackages . >Packages`,
  );
}
