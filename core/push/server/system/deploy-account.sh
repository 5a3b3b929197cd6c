#!/bin/sh
# Manages the account that deploy keys log in to, on load balancers and application servers. See render/deployKeys.ts.
set -eu

DEPLOY_USER=ha-deploy
DEPLOY_KEYS_FILE=/etc/ssh/ha-deploy-keys
# shellcheck disable=SC2034 # for logins.sh
SSHD_DEPLOY_CONFIG=/etc/ssh/sshd_config.d/12-ha-cluster-deploy.conf

# Creates the account. If a key has lost access, also closes the account's connections, which sshd would keep open.
update_deploy_account() {
    file_changed $DEPLOY_KEYS_FILE || return 0
    if ! getent passwd $DEPLOY_USER >/dev/null; then
        # The account owns no home folder, so it cannot authorize a key of its own.
        useradd --system --user-group --no-create-home --home-dir / --shell /bin/sh --password '*' $DEPLOY_USER
    elif [ -n "$(files_list_removed_lines $DEPLOY_KEYS_FILE)" ] && pkill -KILL -u $DEPLOY_USER; then
        log "deploy keys: closed the open connections"
    fi
}
