#!/bin/sh
# Adds the state of Pacemaker, DRBD and the watchdog on a storage server to the output of inspect.sh.
set -eu

print_role_sections() {
    local drbd watchdog
    echo @pacemaker
    timeout 40 crm_mon --one-shot --inactive --output-as=xml 2>/dev/null </dev/null || :
    timeout 40 cibadmin --query --scope constraints 2>/dev/null </dev/null || :
    echo @storage
    if read -r watchdog 2>/dev/null </sys/class/watchdog/watchdog0/identity; then echo "watchdog $watchdog"; fi
    drbd=$(grep -s '^ *0: cs:' /proc/drbd) || return 0
    echo "drbd $drbd"
    # DRBD disconnects after a split brain, and reports the reason only in the kernel log.
    case $drbd in *cs:StandAlone*)
        dmesg | awk '/drbd.*(Split-Brain detected|Unrelated data)/ { found = 1 }
            /drbd.*-> (Connected|WFBitMap)/ { found = 0 }
            END { if (found) print "split-brain" }'
        ;;
    esac
    if grep -q '^/dev/drbd0 /srv/storage ' /proc/mounts; then
        timeout -s KILL 20 stat --file-system --format 'capacity %S %b %a %c %d' /srv/storage || :
    fi
}
