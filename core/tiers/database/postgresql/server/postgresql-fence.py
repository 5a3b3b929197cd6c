#!/usr/bin/python3 -B
"""Patroni's `pre_promote` script. It succeeds once promoting this standby can lose no acknowledged commit.

If it fails, Patroni gives up the leader key, and leaves the next election to the other servers.
"""

import json
import sys
import threading
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import psycopg2
from patroni_keys import ADDRESS, CONFIG, NAME, Etcd, Key, parse_addresses, parse_cluster
from patroni_rules import Cluster, Position, Verdict, judge_promotion

POLL_SECONDS = 0.05
CATCH_UP_SECONDS = 1  # for the WAL that the old primary has already sent
GIVE_UP_SECONDS = 30

POSITION_SQL = """SELECT (SELECT max(left(name, 8)) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'),
    greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0'"""
# A standby has no received position until it has replayed all of its own WAL.
FOLLOWS_SQL = """SELECT pg_is_in_recovery() AND pg_last_wal_receive_lsn() IS NOT NULL
    AND 'host=' || %(host)s = ANY (string_to_array(current_setting('primary_conninfo'), ' '))
    AND NOT EXISTS (SELECT FROM pg_stat_get_wal_receiver()
        WHERE pid IS NOT NULL AND sender_host IS DISTINCT FROM %(host)s)"""


def connect(address: str) -> Any:
    login = dict(CONFIG["postgresql"]["authentication"]["superuser"])
    connection = psycopg2.connect(host=address, user=login.pop("username"), connect_timeout=10, **login)
    connection.autocommit = True
    return connection


def read_position(cursor: Any) -> Position:
    cursor.execute(POSITION_SQL)
    timeline, lsn = cursor.fetchone()
    return Position(int(timeline, 16), int(lsn))


def await_follower(name: str, address: str, followers: dict[str, Position]) -> None:
    """Adds that server to `followers` once it has turned from the old primary to this one."""
    while name not in followers:
        with suppress(psycopg2.Error), closing(connect(address)) as connection:
            cursor = connection.cursor()
            while name not in followers:
                cursor.execute(FOLLOWS_SQL, {"host": ADDRESS})
                if cursor.fetchone()[0]:
                    followers[name] = read_position(cursor)
                time.sleep(POLL_SECONDS)
        time.sleep(4 * POLL_SECONDS)


def create_slot(cursor: Any, name: str) -> None:
    """Commits wait until a standby has its replication slot, which Patroni creates a second after the promotion."""
    with suppress(psycopg2.Error):
        cursor.execute("SELECT pg_create_physical_replication_slot(%s, true)", [name.replace("-", "_")])


def claim_sync_key(etcd: Etcd, sync: Key, cluster: Cluster) -> bool:
    """Records the new primary before it commits. Patroni does so only afterwards, and until then the old primary could
    choose other standbys, or win an election with its old data."""
    voters = ",".join(sorted(cluster.voters - {NAME} | {str(cluster.last_primary)}))
    value = json.dumps({"leader": NAME, "quorum": cluster.quorum, "sync_standby": voters})
    return etcd.request("PUT", "sync", value=value, prevIndex=sync.revision) is not None


def require_standby_for_commits(cursor: Any) -> None:
    """Patroni 4.0 forgets strict mode when it promotes a former primary that had no standby left."""
    cursor.execute("SHOW synchronous_standby_names")
    if not cursor.fetchone()[0]:
        with Path(CONFIG["postgresql"]["data_dir"], "postgresql.conf").open("a") as file:
            file.write("synchronous_standby_names = 'ANY 1 (*)'\n")
        cursor.execute("SELECT pg_reload_conf()")


def await_safe_promotion() -> str | None:
    """Returns the reason if this server must not be promoted."""
    etcd, cursor = Etcd(), connect("/run/postgresql").cursor()
    followers: dict[str, Position] = {}
    asked = {NAME}
    reason = "etcd does not answer"
    deadline = time.monotonic() + GIVE_UP_SECONDS
    while time.monotonic() < deadline:
        with suppress(OSError):
            keys = etcd.read_keys()
            cluster = parse_cluster(keys)
            if cluster.leader != NAME:
                return "it has lost the leader key"
            for name, address in parse_addresses(keys).items():
                if name not in asked:
                    asked.add(name)
                    create_slot(cursor, name)
                    threading.Thread(target=await_follower, args=(name, address, followers), daemon=True).start()
            verdict = judge_promotion(cluster, NAME, read_position(cursor), followers.copy())
            if verdict is Verdict.PROMOTE:
                if cluster.last_primary in (None, NAME) or claim_sync_key(etcd, keys["sync"], cluster):
                    if cluster.is_strict_quorum:
                        require_standby_for_commits(cursor)
                    return None
            elif verdict is Verdict.REFUSE:
                reason = "another standby has more WAL"
                deadline = min(deadline, time.monotonic() + CATCH_UP_SECONDS)
            else:
                reason = "no other server confirms that this one has every commit"
        time.sleep(POLL_SECONDS)
    return reason


if refusal := await_safe_promotion():
    sys.exit(f"Not promoting this server, because {refusal}.")
