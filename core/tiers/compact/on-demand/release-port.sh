#!/bin/sh
# release-port.sh MAC: takes the load balancer's port out of a cloud host's network configuration, so that its guest can
# have it. The user data runs this script once, at the first boot.
set -eu

interface=$(grep -lixF "$1" /sys/class/net/*/address | cut -d / -f 5)
netplan set "ethernets.$interface=null"
netplan generate
systemctl restart systemd-networkd # networkctl needs D-Bus, which is not running yet
ip addr flush dev "$interface"
ip link set "$interface" down
