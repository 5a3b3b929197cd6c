#!/bin/sh
# Finds the periods that point-in-time recovery cannot reach. Sourced by backup.sh.
# The functions read the output of list_dataset_backups, and all times are Unix times.
set -eu

# The end of the last log chain that broke on this node. It shows a gap even while the repository is unreachable.
BROKEN_CHAIN_END_FILE=$STATE/backup/gap-since

# gaps_list_chains: prints "FROM UNTIL" for each log chain, oldest first, like parseLogChains in pointInTime.ts.
gaps_list_chains() {
    awk '{ stored[$3] } NF == 7 { from[$4] = $6; end[$4, $5] = $7 }
        END {
            for (base in from) {
                last = 0
                while ((base, last + 1) in end) last++
                if (last && base in stored) print from[base], end[base, last]
            }
        }' | sort -n
}

# gaps_forget_closed: removes BROKEN_CHAIN_END_FILE once another chain reaches further.
gaps_forget_closed() {
    local newest broken_at
    newest=$(gaps_list_chains | cut -d ' ' -f 2 | sort -n | tail -n 1)
    broken_at=$(cat "$BROKEN_CHAIN_END_FILE" 2>/dev/null) || return 0
    [ "${newest:-0}" -le "${broken_at:-0}" ] || rm -f "$BROKEN_CHAIN_END_FILE"
}

# gaps_print_closed: prints "gaps FROM-UNTIL…" if there are gaps between the chains of the last `logDays`.
gaps_print_closed() {
    gaps_list_chains | awk -v oldest=$(($(date +%s) - $(backup_setting LOG_DAYS) * 86400)) '
        NR > 1 && $1 > end + 1 && $1 > oldest { gaps = gaps " " end "-" $1 }
        $2 > end { end = $2 }
        END { if (gaps) print "gaps" gaps }'
}

# gaps_print_chain_end: prints how far this node's chain reaches. A gap that starts there closes with its next upload.
gaps_print_chain_end() { stat -c 'chain-end %Y' "$LOG_CHAIN_FILE" 2>/dev/null || :; }

gaps_print_open() { sed 's/^/gap-since /' "$BROKEN_CHAIN_END_FILE" 2>/dev/null || :; }
