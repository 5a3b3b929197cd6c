#!/bin/sh
# The MongoDB test writes of `ha-cluster drill`. Prepended to operations/measure/probes/writes.sh.
# shellcheck source=/dev/null
. /etc/ha-cluster/secrets/store
WRITES_USER=app-$(printf %s "$CLIENT_PASSWORD" | sha256sum | cut -c 1-8)

# writes_request PYTHON: runs Python code in which "numbers" is the test collection. It ends with os._exit, because a
# normal exit waits for the driver's threads, and that would count as write latency.
writes_request() {
    URL="mongodb://$WRITES_USER:$CLIENT_PASSWORD@$VIP:$VIP_PORT/app?directConnection=true" nice timeout "$TIMEOUT_SECONDS" \
        python3 -Bc "import os, pymongo; numbers = pymongo.MongoClient(os.environ['URL']).app.ha_cluster_drill; $1; os._exit(0)"
}

writes_create_table() { writes_request 'numbers.drop(); numbers.database.create_collection(numbers.name)'; }

writes_one() { writes_request "numbers.insert_one({'_id': $1})"; }

writes_read_back() { writes_request "print(*numbers.distinct('_id'), flush=True)"; }

writes_drop_table() { writes_request 'numbers.drop()'; }
