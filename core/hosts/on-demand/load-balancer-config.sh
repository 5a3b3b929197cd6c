#!/bin/sh
# Prints the HAProxy and keepalived configuration that a takeover of this host would replace. Changes nothing.
# The output contains passwords: preflight/takeover/hostConfig.ts parses it, and it must not be logged.
#
# One record per line, with tabs between the fields:
#   haproxy|keepalived FILE LINE TEXT   a line of the configuration, with keepalived's includes expanded in place
#   stock FILE                          a file of the haproxy package that was not edited
#   end                                 the output is complete
set -eu
export LC_ALL=C

ORIGINAL=/var/lib/ha-cluster/original
HAPROXY_CONFIG=/etc/haproxy/haproxy.cfg
KEEPALIVED_CONFIG=/etc/keepalived/keepalived.conf

# An interrupted takeover may have installed the generated files. The operator's files are then the saved copies.
# original_config_path FILE: the path to read for FILE.
original_config_path() {
    if grep -qsxF "$1" "$ORIGINAL/kept" &&
        grep -qsE 'server-state-file /var/lib/ha-cluster/|notify "/opt/ha-cluster/' "$1"; then
        if [ -L "$ORIGINAL/root$1" ]; then
            (cd "${1%/*}" && readlink -m "$(readlink "$ORIGINAL/root$1")")
        else
            echo "$ORIGINAL/root$1"
        fi
    else
        echo "$1"
    fi
}

show_unit_property() { systemctl show -p "$2" "$1.service" 2>/dev/null | cut -s -d = -f 2-; }

# list_config_paths UNIT DEFAULT: DEFAULT and the arguments of -f in the unit's command, each once.
list_config_paths() {
    local file
    {
        show_unit_property "$1" Environment | xargs -n 1 printf '%s\n'
        show_unit_property "$1" EnvironmentFiles | while read -r file _; do
            if [ -f "$file" ]; then cat "$file" && echo; fi
        done
        show_unit_property "$1" ExecStart | sed -n 's/.*argv\[\]=\([^;]*\);.*/ExecStart \1/p'
    } | awk -v default_path="$2" '
        function add(path) { if (!seen[path]++) print path }
        BEGIN { add(default_path) }
        { gsub(/["\047]/, "") }
        $1 ~ /^[A-Za-z_0-9]+=/ { name = $1; sub(/=.*/, "", name); sub(/^[^=]*=/, ""); value[name] = $0; next }
        $1 == "ExecStart" {
            command = ""
            for (i = 3; i <= NF; i++) {
                name = $i
                gsub(/[${}]/, "", name)
                command = command " " ($i ~ /^\$/ ? value[name] : $i)
            }
            gsub(/--use-file[= ]/, "-f ", command)
            count = split(command, word, " ")
            for (i = 1; i < count; i++) if (word[i] == "-f") add(word[i + 1])
        }
    '
}

# print_config DAEMON FILE DEPTH: prints one record per configuration line. DEPTH is the nesting level of includes.
print_config() {
    local copy number line pattern included
    copy=$(original_config_path "$2")
    [ -f "$copy" ] || return 0
    number=0
    while IFS= read -r line || [ -n "$line" ]; do
        number=$((number + 1))
        pattern=
        case $1:$line in
        keepalived:*include*)
            pattern=$(printf '%s\n' "$line" | sed -nE 's/^\s*include[rmwba]?\s+"?([^]["{}$[:space:]]+)"?\s*([#!].*)?$/\1/p')
            ;;
        esac
        # An include that cannot be followed is printed, and counts as an unknown directive.
        if [ -z "$pattern" ] || [ "$3" -ge 8 ]; then
            printf '%s\t%s\t%s\t%s\n' "$1" "$2" "$number" "$line"
            continue
        fi
        case $pattern in /*) ;; *) pattern=${2%/*}/$pattern ;; esac
        for included in $pattern; do print_config "$1" "$included" $(($3 + 1)); done
    done <"$copy"
}

if [ ! -e "$ORIGINAL/taken-over" ]; then
    list_config_paths haproxy "$HAPROXY_CONFIG" | while read -r path; do
        for file in "$path" "${path%/}"/*.cfg; do print_config haproxy "$file" 0; done
    done
    list_config_paths keepalived "$KEEPALIVED_CONFIG" | while read -r path; do print_config keepalived "$path" 0; done
    dpkg-query -W -f='${Conffiles}\n' haproxy 2>/dev/null | awk 'NF { print $2 "  " $1 }' | md5sum -c 2>/dev/null |
        sed -n 's/^\(.*\): OK$/stock\t\1/p'
fi
echo end
