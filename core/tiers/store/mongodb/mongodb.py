#!/usr/bin/python3 -B
"""mongodb.py FUNCTION [ADDRESS]: what kind-mongodb.sh asks of the replica set, and tells it. As root."""

import hashlib
import sys
import time
from contextlib import contextmanager, suppress
from pathlib import Path

import pymongo
from pymongo.errors import OperationFailure, PyMongoError
from store import FACTS, NODE, PEERS, read

BEHIND_SECONDS = 30
PATIENCE_SECONDS = 60  # beyond the longest downAfter, and an election
DATABASE = "app"
ROLES = ["readWrite", "dbAdmin"]
AUTHENTICATION_FAILED = 18


def host(address):
    return f"{address}:{FACTS['PORT']}"


def connect(address, seconds, **login):
    patience = {f"{what}TimeoutMS": seconds * 1000 for what in ("connect", "socket")}
    return pymongo.MongoClient(host(address), directConnection=True, serverSelectionTimeoutMS=2000, **patience, **login)


def hello(address):
    try:
        with connect(address, 2) as client:
            return client.admin.command("hello")
    except PyMongoError:
        return {}


@contextmanager
def as_peer(address, seconds=20):
    """Logged in as its servers are to each other, by the key that the one there has too."""
    for key in Path("/etc/mongodb-ha-cluster/keys").read_text().splitlines():
        with connect(address, seconds, username="__system", password=key.strip('- "'), authSource="local") as client:
            try:
                client.admin.command("ping")
            except OperationFailure as error:
                if error.code == AUTHENTICATION_FAILED:
                    continue
                raise
            yield client
            return
    raise PyMongoError(f"{address} rejects every key in this server's keyfile")


def writer():
    return next((each for each in [NODE, *PEERS] if hello(each).get("isWritablePrimary")), None)


def on_writer(does):
    """Again while there is none, or it has yet to spread the last change."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        try:
            address = writer()
            if address is None:
                raise PyMongoError("the replica set has no writer")
            with as_peer(address) as client:
                return does(client)
        except PyMongoError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.3)


def lacks(address):
    said = hello(address)
    if not said:
        print("MongoDB does not answer")
    elif "setName" not in said:
        print("the server is not a member of the replica set")
    elif not (said["isWritablePrimary"] or said["secondary"]):
        print("the server has not finished syncing yet")
    elif "primary" not in said:
        print("the server sees no writer")
    elif said["secondary"]:
        first = hello(said["primary"].split(":")[0])
        if not first.get("isWritablePrimary") or host(address) not in first["hosts"]:
            print(f"the server follows {said['primary']}, which is unreachable, is no longer the writer, or does not list it as a member")
        elif (behind := (last_write(first) - last_write(said)).total_seconds()) > BEHIND_SECONDS:
            print(f"the server is {behind:.0f} s behind the writer")


def last_write(said):
    return said["lastWrite"]["lastWriteDate"]


def is_member(address):
    sys.exit("setName" not in hello(address))


def is_writer():
    sys.exit(not hello(NODE).get("isWritablePrimary"))


def takes_data():
    with as_peer(NODE) as client:
        sys.exit("initialSyncStatus" not in client.admin.command("replSetGetStatus"))


def found():
    if hello(NODE).get("isreplicaset"):
        with as_peer(NODE) as client:
            members = [{"_id": 0, "host": host(NODE)}]
            client.admin.command("replSetInitiate", {"_id": "ha-cluster", "members": members, "settings": timers()})


def timers():
    silence = int(FACTS["DOWN_AFTER"])
    return {
        "electionTimeoutMillis": silence,
        "heartbeatIntervalMillis": min(silence // 4, 2000),
        # A new writer asks all others whether they have more, and by default waits 10 s for one that is silent.
        "heartbeatTimeoutSecs": max(silence // 2000, 1),
    }


def reconfigure(client, change, **how):
    config = client.admin.command("replSetGetConfig")["config"]
    changed = change(config)
    if any(config[key] != value for key, value in changed.items()):
        config.pop("term", None)
        client.admin.command("replSetReconfig", {**config, **changed, "version": config["version"] + 1}, **how)


def join():
    """An empty machine in a member's place is told by the others, and takes the data by itself."""

    def with_this_one(config):
        members = config["members"]
        if any(each["host"] == host(NODE) for each in members):
            return {}
        return {"members": [*members, {"_id": max(each["_id"] for each in members) + 1, "host": host(NODE)}]}

    if hello(NODE) and (address := writer()):
        with as_peer(address) as client:
            reconfigure(client, with_this_one)


def only(config, addresses):
    return {"members": [each for each in config["members"] if each["host"] in map(host, addresses)]}


def settle():
    def does(client):
        reconfigure(client, lambda config: {**only(config, [NODE, *PEERS]), "settings": {**config["settings"], **timers()}})
        make_users(client)

    on_writer(does)


def accounts():
    """A user has one password, so each password has its user; see store.ts. The first is the one in use."""
    others = read("/var/lib/ha-cluster/store-accepted").get("OTHER_CLIENT_PASSWORDS", "").split()
    passwords = [read("/etc/ha-cluster/secrets/store")["CLIENT_PASSWORD"], *others]
    return {f"app-{hashlib.sha256(each.encode()).hexdigest()[:8]}": each for each in passwords}


def lets_in(address, user, password):
    with connect(address, 5, username=user, password=password, authSource=DATABASE) as client:
        try:
            roles = client.admin.command("connectionStatus")["authInfo"]["authenticatedUserRoles"]
        except OperationFailure as error:
            if error.code == AUTHENTICATION_FAILED:
                return False
            raise
    return all({"role": each, "db": DATABASE} in roles for each in ROLES)


def refuses():
    """Accounts are the whole set's, and the writer speaks of them."""
    sys.exit(not hello(NODE).get("isWritablePrimary") or lets_in(NODE, *next(iter(accounts().items()))))


def make_users(client):
    """Returns those that are there besides."""
    wanted = accounts()
    there = {each["user"] for each in client[DATABASE].command("usersInfo")["users"]}
    for user, password in wanted.items():
        how = {"pwd": password, "mechanisms": ["SCRAM-SHA-256"], "customData": {"of": "ha-cluster"}}
        if user not in there:
            client[DATABASE].command("createUser", user, roles=ROLES, **how)
        elif not lets_in(client.address[0], user, password):
            client[DATABASE].command("updateUser", user, authenticationRestrictions=[], **how)
            client[DATABASE].command("grantRolesToUser", user, roles=ROLES)
    ours = client[DATABASE].command("usersInfo", filter={"customData.of": "ha-cluster"})["users"]
    return {each["user"] for each in ours} - wanted.keys()


def only_these_users():
    on_writer(lambda client: [client[DATABASE].command("dropUser", user) for user in make_users(client)])


def hand_over():
    """It waits until a secondary has all, and calls that one to stand for election at once."""
    if hello(NODE).get("isWritablePrimary"):
        with as_peer(NODE) as client:
            client.admin.command("replSetStepDown", 30, secondaryCatchUpPeriodSecs=15)
        print(f"mongodb: {on_writer(lambda client: client.address[0])} is the writer now")
        # Else it stands for no election for the rest of those 30 s, whatever befalls the next one.
        with suppress(PyMongoError), as_peer(NODE) as client:
            client.admin.command("replSetFreeze", 0)


def promote():
    if answering := [each for each in PEERS if hello(each)]:
        sys.exit(f"Cannot promote this server: {answering[0]} still answers and may have more recent data. Nothing was changed.")
    said = hello(NODE)
    if not (said.get("secondary") or said.get("isWritablePrimary")):
        sys.exit("Cannot promote this server: MongoDB is not running here, or never had the data. Nothing was changed.")
    with as_peer(NODE) as client:
        reconfigure(client, lambda config: only(config, [NODE]), force=True)
    on_writer(lambda client: print("this server is the writer now, and holds the only copy of the data until another server joins"))


if __name__ == "__main__":
    try:
        globals()[sys.argv[1]](*sys.argv[2:])
    except PyMongoError as error:
        sys.exit(f"MongoDB: {sys.argv[1]}: {str(error).split(', full error')[0]}")
