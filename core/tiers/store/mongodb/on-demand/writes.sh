#!/bin/sh
# The MongoDB test writes of `ha-cluster drill`. Prepended to commands/drill/probes/writes.sh.
# shellcheck source=/dev/null
. /etc/ha-cluster/secrets/store
WRITES_USER=app-$(printf %s "$CLIENT_PASSWORD" | sha256sum | cut -c 1-8)

# send_drill_request PYTHON: runs Python code in which "numbers" is the test collection. It ends with os._exit,
# because a normal exit waits for the driver's threads, and that would count as write latency.
send_drill_request() {
    URL="mongodb://$WRITES_USER:$CLIENT_PASSWORD@$VIP:$VIP_PORT/app?directConnection=true" nice timeout "$TIMEOUT_SECONDS" \
        python3 -Bc "import os, pymongo; numbers = pymongo.MongoClient(os.environ['URL']).app.ha_cluster_drill; $1; os._exit(0)"
}

create_drill_table() { send_drill_request 'numbers.drop(); numbers.database.create_collection(numbers.name)'; }

write_drill_record() { send_drill_request "numbers.insert_one({'_id': $1})"; }

list_drill_records() { send_drill_request "print(*numbers.distinct('_id'), flush=True)"; }

drop_drill_table() { send_drill_request 'numbers.drop()'; }
