#!/usr/bin/python3 -B
"""Starts a failover that Patroni would start late or never. The rules are in patroni_rules.py.

A standby releases the leader key of a primary whose server is gone. A primary that cannot commit stops itself, so once
started, this script runs no program and needs no file. Its variables come from its unit; see postgresqlFiles.ts.
"""

import json
import os
import select
import signal
import socket
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, suppress
from pathlib import Path

import psycopg2
from patroni_keys import CONFIG, CONFIG_FILE, NAME, READY, SILENT, Etcd, Key, parse_addresses, parse_cluster, parse_json
from patroni_rules import may_give_way, may_release_key

STANDBY_COUNT = int(os.environ["STANDBYS"])
SILENCE_SECONDS = float(os.environ["SILENCE"])
STALL_SECONDS = float(os.environ["STALL"])
ROUND_SECONDS = 0.5
OVERDUE_SECONDS = 1.25  # Patroni renews the leader key every second
DISK_SECONDS = 2  # between two test writes
READY_SECONDS = 4  # a standby's report lasts this long, so one that has just returned has had time to reconnect
SESSION_OPTIONS = "-c statement_timeout=0 -c idle_session_timeout=0 -c log_min_duration_statement=-1"
PORTS = [int(CONFIG[part]["connect_address"].partition(":")[2]) for part in ("postgresql", "restapi")]

# How far commits are complete, and whether any WAL is waiting. Patroni itself drops a lone standby that stalls.
PROGRESS_SQL = f"""SELECT done - '0/0', done < pg_current_wal_insert_lsn() FROM (SELECT CASE
    WHEN {STANDBY_COUNT} < 2 OR current_setting('synchronous_standby_names') = '' THEN pg_current_wal_flush_lsn()
    ELSE (SELECT coalesce(max(flush_lsn), '0/0') FROM pg_stat_replication WHERE usename = 'replicator') END AS done) wal
    WHERE NOT pg_is_in_recovery()"""


def count_rounds() -> Iterator[float]:
    """Yields the nominal length of each round, because time in which this process did not run is no evidence."""
    while True:
        started = time.monotonic()
        yield ROUND_SECONDS
        time.sleep(max(0, started + ROUND_SECONDS - time.monotonic()))


def accepts_connections(address: str) -> bool:
    """Whether PostgreSQL or Patroni listens there. The kernel answers for them, however busy the server is."""
    with ExitStack() as stack:
        pending = [stack.enter_context(socket.socket()) for _ in PORTS]
        for each, port in zip(pending, PORTS):
            each.setblocking(False)
            each.connect_ex((address, port))
        deadline = time.monotonic() + ROUND_SECONDS
        while pending and (ended := select.select([], pending, [], max(0, deadline - time.monotonic()))[1]):
            for each in ended:
                with suppress(OSError):
                    return bool(each.getpeername())
                pending.remove(each)
    return False


def kill_patroni_and_postgresql() -> None:
    """A shutdown would need the disk. systemd starts Patroni again once its processes have ended."""
    for cgroup in Path("/proc").glob("[0-9]*/cgroup"):
        with suppress(OSError):
            if "/patroni.service\n" in cgroup.read_text():
                os.kill(int(cgroup.parent.name), signal.SIGKILL)


def withdraw_api_url(etcd: Etcd, keys: dict[str, Key], name: str) -> None:
    """Each standby would wait 2 s for that server's status before the election. A running Patroni restores its URL."""
    key = f"members/{name}"
    member = parse_json(keys, key)
    if member.pop("api_url", None):
        etcd.request("PUT", key, value=json.dumps(member), ttl=int(STALL_SECONDS), prevIndex=keys[key].revision)


class Watch:
    """Each public method is a thread, so that one which hangs cannot hold up the others."""

    def __init__(self) -> None:
        self.role: str | None = None
        self.answered_at = self.flushed_at = time.monotonic()
        self.stalled_seconds = 0.0

    def probe_disk(self) -> None:
        etcd = Etcd()
        while True:
            with suppress(OSError):
                with tempfile.TemporaryFile(dir=Path(CONFIG["postgresql"]["data_dir"]).parent) as file:
                    os.write(file.fileno(), b"\n")
                    os.fdatasync(file.fileno())
                self.flushed_at = time.monotonic()
                if self.role == "standby" and self.flushed_at - self.answered_at < READY_SECONDS:
                    etcd.request("PUT", READY + NAME, value="yes", ttl=READY_SECONDS)
            time.sleep(DISK_SECONDS)

    def probe_commits(self) -> None:
        """Only a hang is a stall. A PostgreSQL that reports an error is starting or stopping, which Patroni handles."""
        last_done = 0
        while True:
            try:
                # It reconnects now and then, because a hung postmaster leaves open sessions working.
                with closing(psycopg2.connect(host="/run/postgresql", options=SESSION_OPTIONS)) as connection:
                    connection.autocommit = True
                    cursor = connection.cursor()
                    for _ in range(int(STALL_SECONDS)):
                        cursor.execute(PROGRESS_SQL)
                        row = cursor.fetchone()
                        self.role, self.answered_at = "primary" if row else "standby", time.monotonic()
                        done, is_waiting = row or (0, False)
                        is_disk_late = self.answered_at - self.flushed_at > DISK_SECONDS + 1
                        if not row or done > last_done or not (is_waiting or is_disk_late):
                            self.stalled_seconds = 0
                        else:
                            # This commit returns at once, and gives a healthy server some WAL to complete.
                            cursor.execute("SELECT pg_current_xact_id()")
                        last_done = done
                        time.sleep(1)
            except psycopg2.Error:
                self.role = None
                time.sleep(1)

    def give_way_when_stalled(self) -> None:
        etcd, replaceable_seconds = Etcd(), 0.0
        for seconds in count_rounds():
            self.stalled_seconds = self.stalled_seconds + seconds if self.role == "primary" else 0
            if self.stalled_seconds < STALL_SECONDS - READY_SECONDS - 1:
                replaceable_seconds = 0
                continue
            with suppress(OSError):
                cluster = parse_cluster(etcd.read_keys())
                replaceable_seconds = replaceable_seconds + seconds if may_give_way(cluster, NAME, STANDBY_COUNT) else 0
                if replaceable_seconds > READY_SECONDS and self.stalled_seconds >= STALL_SECONDS:
                    kill_patroni_and_postgresql()
                    self.role = None
                    print(f"<3>No commit for {STALL_SECONDS:g} s. Stopped PostgreSQL, so that a standby takes over.")
                    if cluster.is_strict_quorum:
                        etcd.request("DELETE", "leader", prevValue=NAME)

    def release_key_when_silent(self) -> None:
        etcd, renewal, silent_seconds = Etcd(), 0, 0.0
        addresses: dict[str, str] = {}
        for seconds in count_rounds():
            with suppress(OSError):
                leader = etcd.request("GET", "leader") if self.role == "standby" else None
                if not leader or leader["modifiedIndex"] != renewal:
                    renewal, silent_seconds = leader["modifiedIndex"] if leader else 0, 0
                    continue
                silent_seconds += seconds
                if silent_seconds < OVERDUE_SECONDS:
                    continue
                if leader["value"] not in addresses:
                    addresses = parse_addresses(etcd.read_keys())
                if leader["value"] not in addresses or accepts_connections(addresses[leader["value"]]):
                    silent_seconds = 0
                elif silent_seconds >= SILENCE_SECONDS:
                    etcd.request("PUT", SILENT + NAME, value=renewal, ttl=2)
                    keys = etcd.read_keys()
                    cluster = parse_cluster(keys)
                    if not may_release_key(cluster):
                        continue
                    withdraw_api_url(etcd, keys, str(cluster.leader))
                    if etcd.request("DELETE", "leader", prevIndex=cluster.renewal):
                        print(f"<4>No standby can connect to the primary {cluster.leader}. Released its leader key.")


def start_thread(work: Callable[[], None]) -> threading.Thread:
    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    return thread


def read_file_versions() -> list[int]:
    paths = (__file__, CONFIG_FILE, CONFIG["etcd"]["cacert"])
    return [os.stat(path).st_ctime_ns for path in paths if os.path.exists(path)]


def main() -> None:
    """Ends when a thread fails, or a push brings other files. systemd then starts it again."""
    versions, watch = read_file_versions(), Watch()
    works = [watch.probe_disk, watch.probe_commits, watch.give_way_when_stalled, watch.release_key_when_silent]
    threads = [start_thread(work) for work in works]
    while all(thread.is_alive() for thread in threads) and read_file_versions() == versions:
        time.sleep(2)


main()
