#!/usr/bin/python3 -B
"""backup-mongodb.py FUNCTION: what backup-store.sh asks. As root.

A dump is BSON: for each collection a document with its name, options and indexes, then its own, then an empty one.
Not by mongodump, whose dump of one database is of no one moment (--oplog is for whole servers, with their users).
"""

import sys
import time

import bson
import mongodb
import pymongo
from bson.raw_bson import DEFAULT_RAW_BSON_OPTIONS, RawBSONDocument
from pymongo.errors import PyMongoError
from store import BESIDE, IN_SCRATCH, LAST_LINE, NODE, NOT_WHOLE, Sum, main, name_copy, wait_for

DATABASE = f"{mongodb.DATABASE}_{BESIDE}" if BESIDE else mongodb.DATABASE
EMPTY = bson.encode({})
HISTORY_SECONDS = 300  # its own default
MAJORITY = {"writeConcern": {"w": "majority"}}


def connect():
    return mongodb.connect("127.0.0.1", 86400) if IN_SCRATCH else mongodb.as_peer(NODE, 86400)


def ask(client, *command, **more):
    how = {"codec_options": DEFAULT_RAW_BSON_OPTIONS, "read_preference": pymongo.ReadPreference.NEAREST}
    said = client[DATABASE].command(*command, **how, **more)
    if refused := said.get("writeErrors", [said.get("writeConcernError")])[0]:
        raise PyMongoError(refused["errmsg"])
    return said


def all_of(client, *command, **more):
    with client.start_session(causal_consistency=False) as session:
        cursor = ask(client, *command, session=session, **more)["cursor"]
        yield from cursor["firstBatch"]
        while cursor["id"]:
            cursor = ask(client, "getMore", cursor["id"], collection=cursor["ns"].split(".", 1)[1], session=session)["cursor"]
            yield from cursor["nextBatch"]


def scratch_answers():
    sys.exit(not mongodb.hello("127.0.0.1"))


def find_writer():
    return mongodb.writer() or sys.exit("MongoDB has no writer")


def writer():
    print(find_writer())


def data(_=None):
    with mongodb.as_peer(NODE) as client:
        print(client.admin.command("replSetGetConfig")["config"]["settings"]["replicaSetId"])


def state(wanted=None):
    with mongodb.as_peer(find_writer()) as client:
        notes = client.get_database("ha_cluster", write_concern=pymongo.WriteConcern("majority")).notes
        if wanted is None:
            print("shut" if notes.find_one({"_id": "state", "is": "shut"}) else "open")
        else:
            notes.replace_one({"_id": "state"}, {"is": wanted}, upsert=True)


def catalog(client):
    def indexes(each):
        return [] if each["type"] == "view" else list(all_of(client, "listIndexes", each["name"]))

    listed = sorted(all_of(client, "listCollections"), key=lambda each: each["name"])
    own = [each for each in listed if each["name"] == "system.js" or not each["name"].startswith("system.")]
    own = [each for each in own if each["name"] != "ha_cluster_drill"]
    return [RawBSONDocument(bson.encode({**each, "indexes": indexes(each)})) for each in own]


def holder(collection):
    return ("system.buckets." if collection["type"] == "timeseries" else "") + collection["name"]


def documents(client, collection, **how):
    return (each.raw for each in ([] if collection["type"] == "view" else all_of(client, "find", holder(collection), **how)))


def applied(address):
    return mongodb.hello(address).get("lastWrite", {}).get("opTime", {}).get("ts") or sys.exit(f"MongoDB at {address} is not responding. Find the cause with: ha-cluster verify")


def one_moment(client):
    """After all that was acknowledged, and with the collections that there were."""
    written = applied(find_writer())
    wait_for(lambda: applied(NODE) >= written, "this MongoDB server did not catch up with the writer. Check replication with: ha-cluster verify")
    for _ in range(10):
        collections, moment = catalog(client), applied(NODE)
        if catalog(client) == collections:
            return collections, moment
    sys.exit("cannot take a consistent snapshot, because collections or indexes keep changing. Try again when those changes have finished")


def dump(_):
    def keep_history(seconds):
        client.admin.command("setParameter", minSnapshotHistoryWindowInSeconds=seconds)

    with connect() as client:
        began, kept = time.monotonic(), 0
        collections, moment = one_moment(client)
        try:
            for collection in collections:
                sys.stdout.buffer.write(collection.raw)
                for document in documents(client, collection, readConcern={"level": "snapshot", "atClusterTime": moment}):
                    # Step by step: it stays where this is killed, and takes room on the disk.
                    if time.monotonic() - began > kept - HISTORY_SECONDS:
                        keep_history(kept := kept + 2 * HISTORY_SECONDS)
                    sys.stdout.buffer.write(document)
                sys.stdout.buffer.write(EMPTY)
        finally:
            keep_history(HISTORY_SECONDS)


def next_document():
    """None at the dump's end."""
    head = sys.stdin.buffer.read(4)
    if head == LAST_LINE[:4]:
        return None
    size = int.from_bytes(head, "little")
    if not len(EMPTY) <= size < 2**25 or len(whole := head + sys.stdin.buffer.read(size - 4)) < size:
        sys.exit(NOT_WHOLE)
    return whole


def dumped():
    for collection in iter(next_document, None):
        yield RawBSONDocument(collection), iter(lambda: next_document() or sys.exit(NOT_WHOLE), EMPTY)


def read():
    for _, its in dumped():
        for _ in its:
            pass


def dismiss():
    """With their transactions, which a drop would wait for."""
    with connect() as client:
        users = [{"user": each["user"], "db": each["db"]} for each in ask(client, "usersInfo")["users"]]
        if users:
            client.admin.command("killAllSessions", users)


def beside():
    with connect() as client:
        # First, so that applications may drop what a restore has left that was cut.
        roles = [{"role": each, "db": DATABASE} for each in mongodb.ROLES]
        for user in mongodb.accounts():
            client[mongodb.DATABASE].command("grantRolesToUser", user, roles=roles)
        name_copy(f"database {DATABASE}", catalog(client))


def drop(_):
    with mongodb.as_peer(find_writer(), 86400) if BESIDE else connect() as client:
        ask(client, "dropDatabase", **MAJORITY)


def load():
    """What has documents expire comes when they have been compared."""
    with connect() as client:
        for collection, its in dumped():
            name, options, wanted = collection["name"], dict(collection["options"]), Sum()
            expires = options.pop("expireAfterSeconds", None)
            ask(client, "create", name, **options, **MAJORITY)
            for batch in wanted.batches(its):
                as_they_are = {"bypassDocumentValidation": True, "bypassEmptyTsReplacement": True}
                ask(client, "insert", holder(collection), documents=list(map(RawBSONDocument, batch)), **as_they_are, **MAJORITY)
            wanted.compare(name, documents(client, collection))
            # One that names no collation has none, and would get its collection's.
            plain = {"collation": {"locale": "simple"}} if "collation" in options else {}
            if indexes := [{**plain, **each} for each in collection["indexes"] if each["name"] != "_id_" and not each.get("clustered")]:
                # By default it waits for every server, also for one that is away.
                ask(client, "createIndexes", name, indexes=indexes, **MAJORITY, **({} if IN_SCRATCH else {"commitQuorum": "majority"}))
            if expires is not None:
                ask(client, "collMod", name, expireAfterSeconds=expires, **MAJORITY)


main(globals(), PyMongoError, bson.errors.BSONError)
