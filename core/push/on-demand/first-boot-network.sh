#!/bin/sh
# Completes cloud-init's network configuration. The user data runs this script once, at a new server's first boot.
#
# Usage: first-boot-network.sh NOVA_ADDRESS ADDRESS GATEWAY|- MAC NAME MTU [MAC NAME MTU]
#
# NOVA_ADDRESS is the internal address with the prefix length of its Neutron subnet, and ADDRESS has the prefix length
# of the whole internal network. The last MAC address is that of the internal interface.
set -eu

NETPLAN_FILE=/etc/netplan/50-cloud-init.yaml
IFUPDOWN_FILE=/etc/network/interfaces.d/50-cloud-init
UDEV_RULES_FILE=/etc/udev/rules.d/70-persistent-net.rules

# replace_in_cloud_init_files OLD NEW: replaces a word in the network configuration that cloud-init wrote.
replace_in_cloud_init_files() {
    local file
    for file in $NETPLAN_FILE $IFUPDOWN_FILE $UDEV_RULES_FILE; do
        [ ! -e "$file" ] || sed -i "s|\\b$1\\b|$2|g" "$file"
    done
}

find_interface_by_mac() { grep -lixF "$1" /sys/class/net/*/address | cut -d/ -f5; }

find_interface_by_position() { ip -o link show | awk -F '[:@] *' -v n="$1" '/link.ether/ && ++seen == n { print $2 }'; }

# Interfaces are renamed only to eth0 or eth1. If the stack file sets another name, the image must already use it.
should_assign_name() {
    case $1 in eth0 | eth1) ;; *) return 1 ;; esac
    [ ! -e "/sys/class/net/$1" ] && { [ -e $NETPLAN_FILE ] || [ -e $IFUPDOWN_FILE ]; }
}

# write_link_file PRIORITY MATCH NAME: makes udev name an interface at every boot; see systemd.link(5).
write_link_file() {
    printf '[Match]\n%s\n\n[Link]\nName=%s\n' "$2" "$3" >"/etc/systemd/network/$1-ha-cluster-$3.link"
}

# rename_interface OLD NEW MAC
rename_interface() {
    local pci_path
    write_link_file 05 "MACAddress=$3" "$2"
    # A recreated Neutron port has a new MAC address, but the same PCI slot.
    pci_path=$(udevadm info --query=property "/sys/class/net/$1" | sed -n 's/^ID_PATH=//p')
    [ -z "$pci_path" ] || write_link_file 06 "Path=$pci_path" "$2"
    # cloud-init would restore the old name at the next boot.
    echo 'network: {config: disabled}' >/etc/cloud/cloud.cfg.d/98-ha-cluster-interface-names.cfg

    [ -e $NETPLAN_FILE ] || ifdown "$1"
    ip link set "$1" down
    ip link set "$1" name "$2" up
    replace_in_cloud_init_files "$1" "$2"
    [ -e $NETPLAN_FILE ] || ifup "$2"
}

# add_networkd_setting INTERFACE SECTION SETTING: extends netplan's configuration, which applies until the first push.
add_networkd_setting() {
    local folder
    [ -e $NETPLAN_FILE ] || return 0
    folder=/etc/systemd/network/10-netplan-$1.network.d
    mkdir -p "$folder"
    printf '[%s]\n%s\n' "$2" "$3" >>"$folder/ha-cluster.conf"
}

# set_mtu INTERFACE MTU: also installs a hook for ifupdown, which configures the network after the first push.
set_mtu() {
    local hook
    hook=/etc/network/if-pre-up.d/ha-cluster-mtu-$1
    # Keep the current MTU if the device does not support the network's.
    ip link set "$1" mtu "$2" || return 0
    add_networkd_setting "$1" Link "MTUBytes=$2"
    mkdir -p "${hook%/*}"
    cat >"$hook" <<END
#!/bin/sh
[ "\$IFACE" != $1 ] || ip link set $1 mtu $2 || :
END
    chmod 755 "$hook"
}

nova_address=$1 address=$2 gateway=$3
shift 3

if [ -e $NETPLAN_FILE ]; then
    systemctl stop systemd-networkd.socket systemd-networkd.service
    trap 'netplan generate || :; systemctl start systemd-networkd.service' EXIT
fi

position=0
while [ $# -gt 0 ]; do
    mac=$1 name=$2 mtu=$3 position=$((position + 1))
    shift 3
    interface=$(find_interface_by_mac "$mac")
    # Pulumi reuses the old user data when a new port forces it to recreate a server that was never configured.
    [ -n "$interface" ] || interface=$(find_interface_by_position "$position")
    if should_assign_name "$name"; then
        rename_interface "$interface" "$name" "$mac"
        interface=$name
    fi
    set_mtu "$interface" "$mtu"
done

ip addr replace "$address" dev "$interface"
if [ "$address" != "$nova_address" ]; then
    ip addr del "$nova_address" dev "$interface" || :
    replace_in_cloud_init_files "$nova_address" "$address"
fi
if [ "$gateway" != - ]; then
    add_networkd_setting "$interface" Network "Gateway=$gateway"
    ip route replace default via "$gateway"
fi
