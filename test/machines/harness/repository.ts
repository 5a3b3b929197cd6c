/**
 * Returns a script that rebuilds these installed packages into a local repository, makes it apt's only source, and
 * purges them. The packages keep Debian's maintainer scripts, which start daemons unless policy-rc.d forbids it.
 */
export function repackAndPurgeScript(...packages: string[]): string {
  return `set -eu
mkdir -p /root/repository
for package in ${packages.join(" ")}; do
    mkdir -p "/root/build/$package/DEBIAN"
    cd "/root/build/$package"
    dpkg-query -L "$package" | while read -r path; do
        # Skip symlinks to directories, such as /lib, which dpkg also lists.
        if [ -f "$path" ] || { [ -L "$path" ] && [ ! -d "$path" ]; }; then
            cp -a --parents "$path" .
        elif [ ! -L "$path" ]; then
            mkdir -p ".$path" # ifup fails if one of its empty directories is missing
        fi
    done
    for script in preinst postinst prerm postrm conffiles config templates; do
        if [ -e "/var/lib/dpkg/info/$package.$script" ]; then cp "/var/lib/dpkg/info/$package.$script" "DEBIAN/$script"; fi
    done
    dpkg-query -s "$package" | sed '/^Status:/d; /^Conffiles:/,/^[A-Z]/ { /^Conffiles:/d; /^ /d; }' >DEBIAN/control
    find . -type d -exec chmod 755 {} +
    cd /root/repository
    dpkg-deb -Znone -b "/root/build/$package" "$package.deb" >/dev/null
    {
        cat "/root/build/$package/DEBIAN/control"
        echo "Filename: ./$package.deb"
        echo "Size: $(stat -c %s "$package.deb")"
        echo "SHA256: $(sha256sum "$package.deb" | cut -d ' ' -f 1)"
        echo
    } >>Packages
done
rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/*
chmod 755 /root
echo 'deb [trusted=yes] file:/root/repository ./' >/etc/apt/sources.list
dpkg --purge ${packages.join(" ")} >/dev/null 2>&1
`;
}
