#!/bin/sh
# Makes sure that a new cloud server runs an NTP client. Sourced by roles.sh.
set -eu

# Acts only before the first configuration, because the first synchronization may step the clock under running daemons.
# A failure doesn't stop the push: an image that has all other packages needs no mirror.
ensure_ntp_client() {
    if [ "$BUNDLE" != files ] || [ -s "$STATE/owned/files" ] || has_saved_original_files; then return 0; fi
    # A container uses its host's clock, and a masked unit is the choice of the image's author.
    if systemd-detect-virt -q --container || [ "$(systemctl is-enabled systemd-timesyncd 2>/dev/null)" = masked ]; then return 0; fi
    if ! { has_ntp_client || try_install_package systemd-timesyncd; } || ! timedatectl set-ntp true; then
        log "Cannot start an NTP client, so this server's clock may drift. Run on it: apt-get install systemd-timesyncd && timedatectl set-ntp true"
    fi
}

# Every NTP client in Debian provides time-daemon, and installing one removes any other.
has_ntp_client() { dpkg-query -W -f='${db:Status-Status} ${Provides}\n' | grep -q '^installed .*time-daemon'; }
