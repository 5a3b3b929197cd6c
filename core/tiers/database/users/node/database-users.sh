#!/bin/sh
# Databases and users beside the application's, as the stack file has them; see docs/databases-and-users.md. Sourced, after common.sh.
#
# What is wanted and what is there are lines, and their difference is what a push does and what verify tells:
#   database DB, readable DB      it is there; what it has and will have is open to its readers
#   user USER, password USER      it is one of the stack file's, or was; it has the file's password
#   reads USER DB, writes USER DB who writes reads too; "changes USER DB" is a part of writing, which nobody is meant to have
#   login USER
# users-ENGINE.sh has, as functions ENGINE_users_NAME:
#   have             prints the lines that hold, but for passwords; 1 where it can't tell
#   knows USER WORD  whether that is its password
#   add LINE, remove LINE   to refuse, they fail with a line that begins with USERS_REASON_PREFIX
#   keeps_out DB     whether those who may use it are locked for a restore
#   end_sessions     of those who can't log in, on this node
set -eu

USERS_FACTS=/etc/ha-cluster/database-users
USERS_SECRET=/etc/ha-cluster/secrets/database-users
USERS_REASON_PREFIX='why: ' # marks a line that contains no password and may be shown

for each in "$HERE"/users-*.sh; do
    # shellcheck source=/dev/null
    . "$each"
done

users_fact() { [ ! -e $USERS_FACTS ] || setting $USERS_FACTS "$1"; }

users_password() { setting $USERS_SECRET "PASSWORD_$1"; }

# users_agree: whether the passwords here are for the users here. They come by two pushes, between which this node would undo what the one
# before it has done for all.
users_agree() { [ -e $USERS_SECRET ] && [ "$(setting $USERS_SECRET FOR)" = "$(users_fact LIST)" ]; }

# users_wanted ENGINE
users_wanted() (
    for name in $(users_fact DATABASES); do echo "database $name"; done
    for user in $(users_fact USERS); do
        echo "user $user"
        ! users_agree || echo "password $user"
        out=
        for name in $(users_fact "READS_$user"); do
            printf '%s\n' "readable $name" "reads $user $name"
            ! "$1_users_keeps_out" "$name" || out=yes
        done
        for name in $(users_fact "WRITES_$user"); do echo "writes $user $name"; done
        [ -n "$out" ] || echo "login $user"
    done
)

# users_due ENGINE: lines "add LINE", then "remove LINE", so that one which fails leaves nobody without.
# A user that has left keeps its rights, by which its views and triggers run.
users_due() (
    have=$("$1_users_have") || exit 1
    {
        users_wanted "$1" | sed 's/^/wanted /'
        printf '%s\n' "$have" | sed 's/^/there /'
        ! users_agree || for user in $(users_fact USERS); do
            ! "$1_users_knows" "$user" "$(users_password "$user")" || echo "there password $user"
        done
    } | awk '
        { line = substr($0, length($1) + 2) }
        $1 == "wanted" { if (!(line in wanted)) order[++count] = line; wanted[line]; next }
        { there[line] }
        $2 == "changes" && ("writes " $3 " " $4) in wanted { next }
        !(line in wanted) && ($2 == "login" || (NF == 4 && ("user " $3) in wanted)) { last = last "remove " line "\n" }
        END { for (at = 1; at <= count; at++) if (!(order[at] in there)) print "add " order[at]; printf "%s", last }'
)

# users_words: what is wrong, for each line of users_due.
users_words() {
    sed -E 's/^add (database|user) (.*)/\1 \2 is missing, or was made by hand/
        s/^add readable (.*)/\1 is closed to its readers/
        s/^add password (.*)/\1 has another password/
        s/^add login (.*)/\1 is locked/
        s/^remove login (.*)/\1 may log in/
        s/^add (.*)s (.*) (.*)/\2 may not \1 \3/
        s/^remove (.*)s (.*) (.*)/\2 may \1 \3/' | paste -s -d ';' | sed 's/;/; /g'
}

# users_lacks ENGINE: what somebody has changed by hand; nothing where a node can't say.
users_lacks() { ! users_agree || users_due "$1" 2>/dev/null | users_words; }

# users_mend ENGINE [PATTERN]: for the whole cluster; only the lines that match. Of an error no more than its number: its words may quote a password.
users_mend() (
    due=$(users_due "$1") || fail "the database does not say which users it has"
    printf '%s\n' "$due" | grep -E "${2:-.}" | while read -r does line; do
        # shellcheck disable=SC2086 # its words
        said=$("$1_users_$does" $line 2>&1) || {
            said=$(printf '%s\n' "$said" | grep -oE -m 1 "^$USERS_REASON_PREFIX.*|ERROR:? *[0-9A-Z]*" || echo 'no answer')
            fail "$(echo "$does $line" | users_words), and that can't be changed: ${said#"$USERS_REASON_PREFIX"} (docs/databases-and-users.md)"
        }
        log "users: $does $line"
    done
)

# users_apply ENGINE: of a push. Not on its way back, as other nodes have the new files.
users_apply() {
    [ -z "$WAY_BACK" ] || return 0
    if [ -e $USERS_FACTS ]; then
        users_agree && file_changed $USERS_FACTS $USERS_SECRET || return 0
    else
        file_changed $USERS_FACTS || return 0
    fi
    users_mend "$1"
    "$1_users_end_sessions"
}
