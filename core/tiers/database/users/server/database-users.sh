#!/bin/sh
# Manages the stack file's additional databases and users; see docs/database-settings.md. Source common.sh first.
#
# The desired and the actual state are lists of these lines. A push applies the difference, and `verify` reports it.
#   database DB       the database exists
#   readable DB       its readers have access to its current and future objects
#   private DB        only its own users can connect to it
#   user USER         the user is managed: it is or was in the stack file
#   password USER     the user has the password from the stack file
#   reads USER DB     the user has read access
#   writes USER DB    the user has write access, which includes read access
#   changes USER DB   the user has only some of the write privileges, which is never desired
#   login USER        the user can log in
#
# The user DB_owner is the account of the application groups that have `database: DB`. Its password is derived, and
# on-demand/passwords.sh rotates it.
#
# users-ENGINE.sh defines these hooks, as functions named ENGINE_users_HOOK:
#   actual_state                 prints the lines that are true, except for passwords. Returns 1 if the query fails
#   has_password USER PASSWORD   whether that is the user's password
#   add LINE, remove LINE        apply a change. To refuse it, they fail with a line starting with USERS_REASON_PREFIX
#   is_locked_out DB             whether the database's users are locked for a restore
#   end_sessions                 closes the sessions of locked users on this node
set -eu

USERS_SETTINGS=/etc/ha-cluster/database-users
USERS_SECRET=/etc/ha-cluster/secrets/database-users
USERS_REASON_PREFIX='why: ' # marks an error line that contains no password and is safe to print

for each in "$HERE"/users-*.sh; do
    # shellcheck source=/dev/null
    . "$each"
done

users_setting() { [ ! -e $USERS_SETTINGS ] || setting $USERS_SETTINGS "$1"; }

users_password() { setting $USERS_SECRET "PASSWORD_$1"; }

users_include_group_account() { grep -qs '^WRITES_[a-z0-9_]*_owner=' $USERS_SETTINGS; }

# passwords_match_user_list: whether the installed passwords belong to the installed user list. They arrive in separate
# pushes. Applying them in between would revert the cluster-wide changes that the previous node made.
passwords_match_user_list() { [ -e $USERS_SECRET ] && [ "$(setting $USERS_SECRET FOR)" = "$(users_setting LIST)" ]; }

# users_desired_state ENGINE: prints the databases, users and privileges that the stack file declares, one per line.
users_desired_state() (
    for name in $(users_setting DATABASES); do echo "database $name"; done
    ! users_include_group_account ||
        for name in $(setting "/etc/ha-cluster/$1" DATABASE) $(users_setting DATABASES); do echo "private $name"; done
    for user in $(users_setting USERS); do
        echo "user $user"
        ! passwords_match_user_list || echo "password $user"
        is_locked=
        for name in $(users_setting "READS_$user"); do
            printf '%s\n' "readable $name" "reads $user $name"
            ! "$1_users_is_locked_out" "$name" || is_locked=yes
        done
        for name in $(users_setting "WRITES_$user"); do echo "writes $user $name"; done
        [ -n "$is_locked" ] || echo "login $user"
    done
)

# users_pending_changes ENGINE: prints "add LINE" entries before "remove LINE" entries, so that a failure midway leaves
# no user without access. A user removed from the stack file keeps its privileges, which its views and triggers need.
# A group's former account is left to lock-former-accounts.sh.
users_pending_changes() (
    actual=$("$1_users_actual_state") || exit 1
    {
        users_desired_state "$1" | sed 's/^/wanted /'
        printf '%s\n' "$actual" | sed 's/^/actual /'
        ! passwords_match_user_list || for user in $(users_setting USERS); do
            ! "$1_users_has_password" "$user" "$(users_password "$user")" || echo "actual password $user"
        done
    } | awk '
        { line = substr($0, length($1) + 2) }
        $1 == "wanted" { if (!(line in wanted)) order[++count] = line; wanted[line]; next }
        { actual[line] }
        $2 == "changes" && ("writes " $3 " " $4) in wanted { next }
        $3 ~ /_owner$/ && !(("user " $3) in wanted) { next }
        !(line in wanted) && ($2 == "login" || (NF == 4 && ("user " $3) in wanted)) { removals = removals "remove " line "\n" }
        END { for (i = 1; i <= count; i++) if (!(order[i] in actual)) print "add " order[i]; printf "%s", removals }'
)

# users_describe_drift: turns the output of users_pending_changes into a one-line list of problems.
users_describe_drift() {
    sed -E 's/^add (database|user) (.*)/\1 \2 is missing or was created manually/
        s/^add readable (.*)/\1 is not accessible to its read-only users/
        s/^add private (.*)/\1 accepts connections from the accounts of other groups/
        s/^add password (.*)/\1 has a different password/
        s/^add login (.*)/\1 is locked/
        s/^remove login (.*)/\1 can log in but should be locked/
        s/^add (.*)s (.*) (.*)/\2 cannot \1 \3/
        s/^remove (.*)s (.*) (.*)/\2 can \1 \3 but should not/' | paste -s -d ';' | sed 's/;/; /g'
}

# users_lacks ENGINE: describes manual changes to the users. Prints nothing if this node cannot query them.
# The name must stay: the on-demand inspect.sh also calls it on servers that have the scripts of release 1ccc81ab.
users_lacks() { ! passwords_match_user_list || users_pending_changes "$1" 2>/dev/null | users_describe_drift; }

# users_reconcile ENGINE [PATTERN]: applies the pending changes that match PATTERN, for the whole cluster. Reports only
# the code of a database error, because its text may contain a password.
users_reconcile() (
    changes=$(users_pending_changes "$1") || fail "Cannot query the database for its users. To find the cause, run: ha-cluster verify"
    printf '%s\n' "$changes" | grep -E "${2:-.}" | while read -r action line; do
        # shellcheck disable=SC2086 # the line must be split into arguments
        output=$("$1_users_$action" $line 2>&1) || {
            output=$(printf '%s\n' "$output" | grep -oE -m 1 "^$USERS_REASON_PREFIX.*|ERROR:? *[0-9A-Z]*" || echo 'no answer')
            fail "Cannot update the database users ($(echo "$action $line" | users_describe_drift)): ${output#"$USERS_REASON_PREFIX"} (docs/database-settings.md)"
        }
        log "users: $action $line"
    done
)

# apply_database_users ENGINE: updates the users during a push. Skipped in a rollback, because other nodes have the new files.
apply_database_users() {
    [ -z "$ROLLING_BACK" ] || return 0
    if [ -e $USERS_SETTINGS ]; then
        passwords_match_user_list && file_changed $USERS_SETTINGS $USERS_SECRET || return 0
    else
        file_changed $USERS_SETTINGS || return 0
    fi
    users_reconcile "$1"
    "$1_users_end_sessions"
}
