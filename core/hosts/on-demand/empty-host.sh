#!/bin/sh
# Prints what shows whether this is the empty host that the stack file describes, as "KEY VALUE…" lines. Changes nothing.
set -u

# shellcheck source=/dev/null
echo "release $(. /etc/os-release && echo "$ID-${VERSION_ID-}")"
echo "hostname $(uname -n)"
for tool in systemctl ip perl; do
    command -v $tool >/dev/null || echo "missing $tool"
done
/usr/sbin/sshd -T 2>/dev/null | grep -qi '^subsystem sftp ' || echo "missing sftp"
# Without a mirror, Debian's installer leaves only the DVD and the security updates.
# shellcheck disable=SC2016 # expanded by apt-get
apt-get indextargets --no-release-info --format '$(REPO_URI) $(RELEASE)' | grep -qvE '^cdrom:|-(security|updates)$' || echo "mirror none"

ip -o link show | awk -F '[:@] *' '{ print "interface", $2 }'
for kind in bond bridge vlan; do
    ip -o link show type $kind | awk -F '[:@] *' -v kind=$kind '{ print "stacked", $2, kind }'
done
ip -4 -o addr show scope global | awk '{ print "address", $2, $4 }'
ip -4 route show default | sed -n 's/.* via \([^ ]*\).*/gateway \1/p'

for path in /etc/ha-cluster /var/lib/ha-cluster/owned /var/lib/ha-cluster/released; do
    [ ! -e $path ] || echo "cluster $path"
done
for path in /var/lib/mysql /var/lib/postgresql /var/lib/etcd /var/lib/redis /var/lib/mongodb /var/lib/elasticsearch \
    /var/lib/docker/containers /var/lib/pve-cluster /srv /var/www; do
    # Packages create empty folders, dot files and a placeholder page.
    [ -z "$(find -H $path -type f ! -name '.*' ! -name 'index*.html' -print -quit 2>/dev/null)" ] || echo "data $path"
done
# Whatever else the host is used for, it most likely accepts connections.
ss -ltnp | awk 'NR > 1 && $4 !~ /^(127\.|\[::1\])/ && $4 !~ /:(22|5355)$/ {
    print "listener", $4, (split($0, quoted, "\"") > 1 ? quoted[2] : "?")
}'
