#!/bin/sh
# How a drill writes to MongoDB; set in front of operate/measure/probes/writes.sh.
# shellcheck source=/dev/null
. /etc/ha-cluster/secrets/store
WRITES_USER=app-$(printf %s "$CLIENT_PASSWORD" | sha256sum | cut -c 1-8)

# writes_ask PYTHON: in which "numbers" is the collection. At an orderly end the driver waits for its threads, which would count as the write's time.
writes_ask() {
    URL="mongodb://$WRITES_USER:$CLIENT_PASSWORD@$VIP:$VIP_PORT/app?directConnection=true" nice timeout "$PATIENCE" \
        python3 -Bc "import os, pymongo; numbers = pymongo.MongoClient(os.environ['URL']).app.ha_cluster_drill; $1; os._exit(0)"
}

writes_begin() { writes_ask 'numbers.drop(); numbers.database.create_collection(numbers.name)'; }

writes_one() { writes_ask "numbers.insert_one({'_id': $1})"; }

writes_kept() { writes_ask "print(*numbers.distinct('_id'), flush=True)"; }

writes_end() { writes_ask 'numbers.drop()'; }
