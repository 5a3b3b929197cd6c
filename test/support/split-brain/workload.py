"""workload.py STOP ADDRESS…: writes to every PostgreSQL server directly, without a load balancer, until STOP exists.

Prints one JSON object for each acknowledged write. Environment: as an application's.
"""

import itertools
import json
import os
import sys
import threading
import time
from contextlib import closing, suppress
from pathlib import Path

import psycopg2

STOP = Path(sys.argv[1])
CONNECTIONS_PER_SERVER = 2
INSERT = "INSERT INTO writes VALUES (%s) RETURNING left(pg_walfile_name(pg_current_wal_lsn()), 8)"
ids = itertools.count(time.time_ns() // 1000)


def write_to(server: str) -> None:
    """It stays connected to a standby and never gives up on a commit, so it takes every chance to write."""
    login = {"user": os.environ["DATABASE_USER"], "password": os.environ["DATABASE_PASSWORD"], "dbname": "app"}
    while True:
        with suppress(psycopg2.Error), closing(psycopg2.connect(host=server, connect_timeout=2, **login)) as connection:
            connection.autocommit = True
            cursor = connection.cursor()
            while True:
                write = {"id": next(ids), "server": server, "sentAt": time.monotonic()}
                with suppress(psycopg2.errors.ReadOnlySqlTransaction):
                    cursor.execute(INSERT, [write["id"]])
                    write |= {"acknowledgedAt": time.monotonic(), "timeline": int(cursor.fetchone()[0], 16)}
                    os.write(1, f"{json.dumps(write)}\n".encode())
                time.sleep(0.05)
        time.sleep(0.2)


for address in sys.argv[2:] * CONNECTIONS_PER_SERVER:
    threading.Thread(target=write_to, args=[address], daemon=True).start()
while not STOP.exists():
    time.sleep(0.1)
os._exit(0)
