#!/usr/bin/python3 -B
"""backup-redis.py FUNCTION: what backup-store.sh and backup-redis.sh ask. As root."""

import os
import secrets
import sys
import time

import redis
from store import BESIDE, IN_SCRATCH, NODE, PEERS, main, name_copy, peer_password, wait_for

# What is noted of the data is the name of a library: that is replicated, kept on the disk, and left by FLUSHALL.
OURS = "ha_cluster_"
MARK, SHUT = f"{OURS}data_", f"{OURS}shut"
PREFIX = f"restored-{BESIDE}:".encode() if BESIDE else b""
PORTION_BYTES = 32 << 20


def connect(address=NODE, db=0, seconds=120):
    return redis.Redis(address, db=db, username="peer", password=peer_password(), socket_timeout=seconds)


def scratch(db=0):
    return redis.Redis(unix_socket_path=f"{os.environ['SCRATCH']}/socket", db=db)


def scratch_answers():
    scratch().dbsize()


def find_writer():
    """As load balancers do."""
    for address in [NODE, *PEERS]:
        try:
            said = connect(address, seconds=2).info("replication")
        except redis.RedisError:
            continue
        if said["role"] == "master" and said["min_slaves_good_slaves"] > 0:
            return address
    sys.exit("Redis has no writer")


def writer():
    print(find_writer())


def libraries(client, beginning=""):
    names = (each[1].decode() for each in client.execute_command("FUNCTION", "LIST"))
    return sorted(name for name in names if name.startswith(beginning))


def note(client, name):
    """Also where memory is full. The three commands come in one piece, and no other between them."""
    most = client.info("memory")["maxmemory"]
    code = f"#!lua name={name}\nredis.register_function('{name}', function() end)"
    together = client.pipeline(transaction=False).config_set("maxmemory", 0)
    together.execute_command("FUNCTION", "LOAD", "REPLACE", code).config_set("maxmemory", most).wait(1, 3000).execute()


def data(lasting=None):
    client = connect(find_writer(), seconds=5)
    if lasting and not libraries(client, MARK):
        note(client, MARK + secrets.token_hex(8))
    print([*libraries(client, MARK), "none"][0].removeprefix(MARK))


def state(wanted=None):
    client = connect(find_writer(), seconds=5)
    if wanted is None:
        print("shut" if libraries(client, SHUT) else "open")
    elif wanted == "shut":
        note(client, SHUT)
    elif libraries(client, SHUT):
        client.execute_command("FUNCTION", "DELETE", SHUT)
        client.wait(1, 3000)


def catch_up(address):
    def offset(of):
        return connect(of).info("replication")["master_repl_offset"]

    written = offset(find_writer())
    wait_for(lambda: offset(address) >= written, f"the Redis replica {address} did not catch up with the writer. Check replication with: ha-cluster verify")


def need_memory(needed):
    """Data may fill half of it, and are there twice for a while."""
    memory = connect().info("memory")
    most = max(memory["maxmemory"] * 0.8 - (memory["used_memory"] if BESIDE else 0), 0)
    if int(needed) > most:
        sys.exit(f"the restore needs {int(needed) >> 20} MiB of memory, but only {int(most) >> 20} MiB are available. Add memory, in a cloud with a larger stores.redis.flavor")


def dismiss():
    """One that waits for a list would take what is restored."""
    connect().execute_command("CLIENT", "KILL", "USER", "default")


def pages(client, pattern=b"*"):
    cursor = None
    while cursor != 0:
        cursor, keys = client.scan(cursor or 0, pattern, count=200)
        if keys:
            yield keys


def copied():
    address = find_writer()
    for name in connect(address).info("keyspace"):
        client = connect(address, db=int(name[2:]))
        yield from ((client, keys) for keys in pages(client, PREFIX + b"*"))


def beside():
    name_copy(f"keys {PREFIX.decode()}*", any(copied()))


def drop(_):
    if BESIDE:
        for client, keys in copied():
            client.unlink(*keys)
        return
    client = connect()
    client.flushall(asynchronous=True)
    for name in set(libraries(client)) - set(libraries(client, OURS)):
        client.execute_command("FUNCTION", "DELETE", name)
    wait_for(lambda: client.info("memory")["lazyfree_pending_objects"] == 0, "Redis did not free the memory of the deleted keys within 10 minutes. Run the restore again", 600)


def serialized(client, keys):
    """Value and end of each, of one moment."""
    together = client.pipeline()
    for key in keys:
        together.dump(key).execute_command("PEXPIRETIME", key)
    said = together.execute()
    return list(zip(said[::2], said[1::2]))


def contents(client, key):
    """The same value is not always the same bytes: tables have an order of their own in each process."""
    readers = {
        b"string": client.get,
        b"hash": lambda key: dict(client.hscan_iter(key, count=1000)),
        b"set": lambda key: set(client.sscan_iter(key, count=1000)),
        b"zset": lambda key: dict(client.zscan_iter(key, count=1000)),
        b"list": lambda key: client.lrange(key, 0, -1),
        b"stream": client.xrange,
    }
    return readers.get(client.type(key), lambda _: None)(key)


def copy(source, target, keys):
    wanted = {key: each for key, each in zip(keys, serialized(source, keys)) if each[0] is not None}
    writes = target.pipeline(transaction=False)
    for key, (value, end) in wanted.items():
        writes.restore(PREFIX + key, max(end, 0), value, absttl=True)
    # Replicas that fall behind would have the writer refuse the rest.
    *answers, replicas = writes.wait(1, 60_000).execute(raise_on_error=False)
    if refused := [each for each in answers if isinstance(each, Exception)]:
        raise refused[0]
    if replicas == 0:
        sys.exit("no Redis replica acknowledged the restored keys within 60 s. Check replication with: ha-cluster verify")
    for (key, (value, end)), (found, ends) in zip(wanted.items(), serialized(target, [PREFIX + key for key in wanted])):
        same = ends == end and (found == value or contents(target, PREFIX + key) == contents(source, key))
        if not same and not 0 < end <= time.time() * 1000:
            sys.exit("the value or expiry time of a restored key differs from the backup. Run the restore again, or choose another backup")


def portions(source, keys):
    """The writer answers nobody while it takes one, and beside the data that must not look like its end."""
    sizes, portion, size = source.pipeline(transaction=False), [], 0
    for key in keys:
        sizes.memory_usage(key)
    for key, its in zip(keys, (each or 0 for each in sizes.execute())):
        if BESIDE and its > PORTION_BYTES:
            sys.exit(f"copying a key of {its >> 20} MiB would block the Redis writer. Restore this backup into another stack")
        if portion and size + its > PORTION_BYTES:
            yield portion, size
            portion, size = [], 0
        portion.append(key)
        size += its
    yield portion, size


def load():
    for name, size in scratch().info("keyspace").items():
        source, target = scratch(int(name[2:])), connect(db=int(name[2:]))
        for keys in [] if IN_SCRATCH else pages(source):
            for portion, needed in portions(source, keys):
                if BESIDE:  # names are longer, and applications write meanwhile
                    need_memory(needed)
                copy(source, target, portion)
            source.unlink(*keys)
        print(f"{size['keys']:12} keys  {name}")
    for name in libraries(scratch(), OURS):
        scratch().execute_command("FUNCTION", "DELETE", name)
    if not IN_SCRATCH and not BESIDE:
        connect().execute_command("FUNCTION", "RESTORE", scratch().execute_command("FUNCTION", "DUMP"))


main(globals(), redis.RedisError)
