#!/bin/sh
# Exports the group's DATABASE_* variables as HA_SESSIONS_*, for PHP's session handler. They come from ha-cluster's own
# files, because `environment` and `secrets` may point the application at another database. Sourced by app-php.service.

while IFS='=' read -r name value; do
    case $name in DATABASE_*) export "HA_SESSIONS_${name#DATABASE_}=$value" ;; esac
done <<END
$(cat "$CREDENTIALS_DIRECTORY/settings" "$CREDENTIALS_DIRECTORY/login")
END
[ -z "${HA_SESSIONS_PASSWORD_FILE-}" ] || unset HA_SESSIONS_PASSWORD
# Idle connections would use up the database's limit if the server has more workers than its share.
[ "$(cat /etc/app/database-share 2>/dev/null || echo 0)" -lt "$HA_WORKERS" ] || export HA_SESSIONS_POOL=sessions
