"""The sample application: shows who answered, for whom, and that the database keeps what it is given.

    GET  /              this server, the client as the load balancer saw it, and a row written and read back
    POST /rows/TOKEN    writes a row (PUT as well); once more is harmless
    GET  /rows/TOKEN    reads it, through whichever server; 404 when there is none
    GET  /healthz       200 while this process works

/healthz leaves the database out on purpose: a load balancer that asks it would take every application
server away at once when the database stutters, and nobody could even say so to the client.

Environment: SERVER_NAME, DATACENTER, DATABASE_HOST, DATABASE_PORT, DATABASE_NAME, DATABASE_USER,
DATABASE_PASSWORD or DATABASE_PASSWORD_FILE; DATABASE_ENGINE where it is not MariaDB, DATABASE_CA_FILE for TLS.
Served by gunicorn as wsgi:application; Flask 2.2, and PyMySQL 1.0 or psycopg 2.9 (Debian 12).
"""

import os
import random
import re
import threading
import time
import uuid

from flask import Flask, jsonify, request

POSTGRESQL = os.environ.get("DATABASE_ENGINE") == "postgresql"
if POSTGRESQL:
    import psycopg2 as driver
else:
    import pymysql as driver

application = Flask(__name__)

SERVER = {"server": os.environ["SERVER_NAME"], "datacenter": os.environ["DATACENTER"]}
TOKEN = re.compile(r"[A-Za-z0-9._-]{1,64}")

# One attempt gives up before haproxy's client does.
CONNECT_SECONDS = 2
ANSWER_SECONDS = 4
# An old connection would stay with the database server that was second choice for a while.
CONNECTION_SECONDS = 30

if POSTGRESQL:
    OPTIONS = {"tcp_user_timeout": ANSWER_SECONDS * 1000}
    if "DATABASE_CA_FILE" in os.environ:
        OPTIONS.update(sslmode="verify-full", sslrootcert=os.environ["DATABASE_CA_FILE"])
    TOKEN_TYPE, INDEX, CHARSET = "VARCHAR(64)", "UNIQUE (written, token)", ""
    AGAIN = "ON CONFLICT (token) DO UPDATE SET server = EXCLUDED.server, datacenter = EXCLUDED.datacenter"
    HOST = "host(inet_server_addr())"
else:
    OPTIONS = {
        "charset": "utf8mb4",
        "autocommit": True,
        "read_timeout": ANSWER_SECONDS,
        "write_timeout": ANSWER_SECONDS,
        # A read sees every write that was confirmed before, through whichever node (Galera: causality check).
        "init_command": "SET SESSION wsrep_sync_wait = 1",
    }
    if "DATABASE_CA_FILE" in os.environ:
        OPTIONS["ssl"] = {"ca": os.environ["DATABASE_CA_FILE"]}
    TOKEN_TYPE, INDEX, CHARSET = "VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin", "KEY (written)", "CHARACTER SET utf8mb4"
    AGAIN = "ON DUPLICATE KEY UPDATE server = VALUES(server), datacenter = VALUES(datacenter)"
    HOST = "@@hostname"

CREATE_TABLE = f"""CREATE TABLE IF NOT EXISTS ha_cluster_rows (
    token {TOKEN_TYPE} PRIMARY KEY,
    server VARCHAR(255) NOT NULL,
    datacenter VARCHAR(255) NOT NULL,
    written TIMESTAMP(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3),
    {INDEX}
) {CHARSET}"""

NO_SUCH_TABLE = (1146, "42P01")
# What may pass on a fresh connection: the old one is gone, the node has left its cluster or only reads, somebody else wrote the
# same row or made the table first.
PASSING = (driver.OperationalError, driver.InterfaceError, driver.InternalError, driver.IntegrityError)

_thread = threading.local()


def password():
    """Read for each connection: the file is exchanged while this runs."""
    if "DATABASE_PASSWORD_FILE" not in os.environ:
        return os.environ["DATABASE_PASSWORD"]
    with open(os.environ["DATABASE_PASSWORD_FILE"], encoding="utf-8") as file:
        return file.read().strip()


def connect():
    """This thread's connection, made anew when it has grown old."""
    if time.monotonic() - getattr(_thread, "since", float("-inf")) > CONNECTION_SECONDS:
        disconnect()
    if getattr(_thread, "connection", None) is None:
        _thread.connection = driver.connect(
            host=os.environ["DATABASE_HOST"],
            port=int(os.environ["DATABASE_PORT"]),
            user=os.environ["DATABASE_USER"],
            password=password(),
            database=os.environ["DATABASE_NAME"],
            connect_timeout=CONNECT_SECONDS,
            **OPTIONS,
        )
        if POSTGRESQL:
            _thread.connection.autocommit = True
        _thread.since = time.monotonic()
    return _thread.connection


def disconnect():
    connection, _thread.connection = getattr(_thread, "connection", None), None
    if connection is not None:
        try:
            connection.close()
        except driver.Error:
            pass


def with_database(work):
    """What `work(cursor)` returns. Runs it once more on a fresh connection, so it must bear a repetition."""
    try:
        return attempt(work)
    except PASSING:
        disconnect()
    try:
        return attempt(work)
    except PASSING:
        disconnect()
        raise


def attempt(work):
    with connect().cursor() as cursor:
        try:
            return work(cursor)
        except driver.ProgrammingError as error:
            if getattr(error, "pgcode", error.args[0]) not in NO_SUCH_TABLE:
                raise
            cursor.execute(CREATE_TABLE)
            return work(cursor)


def write(cursor, token):
    forget_old_rows(cursor)
    cursor.execute(
        f"INSERT INTO ha_cluster_rows (token, server, datacenter) VALUES (%s, %s, %s) {AGAIN}",
        (token, SERVER["server"], SERVER["datacenter"]),
    )


def read(cursor, token):
    cursor.execute(f"SELECT token, server, datacenter, written, {HOST} FROM ha_cluster_rows WHERE token = %s", (token,))
    row = cursor.fetchone()
    if row is None:
        return None
    token, server, datacenter, written, database = row
    return {
        "token": token,
        "writtenBy": {"server": server, "datacenter": datacenter},
        "writtenAt": written.isoformat(),
        "database": database,
    }


def forget_old_rows(cursor):
    """Anybody may write, and shall not fill the disks: now and then rows go that are not among the newest 100,000."""
    if random.random() >= 0.01:
        return
    cursor.execute("SELECT token FROM ha_cluster_rows ORDER BY written DESC LIMIT 1000 OFFSET 100000")
    if old := tuple(token for (token,) in cursor.fetchall()):
        cursor.execute("DELETE FROM ha_cluster_rows WHERE token IN %s", (old,))


@application.get("/")
def visit():
    token = f"visit-{uuid.uuid4()}"

    def work(cursor):
        write(cursor, token)
        return read(cursor, token)

    row = with_database(work)
    return jsonify(
        **SERVER,
        client={
            "realIp": request.headers.get("X-Real-IP"),
            "forwardedFor": request.headers.get("X-Forwarded-For"),
            "forwardedProto": request.headers.get("X-Forwarded-Proto"),
        },
        database={"server": row["database"], "written": token, "read": row["token"]},
    )


@application.get("/rows/<token>")
def get_row(token):
    if not TOKEN.fullmatch(token):
        return bad_token()
    row = with_database(lambda cursor: read(cursor, token))
    if row is None:
        return jsonify(error="no such row", token=token), 404
    return jsonify(**SERVER, row=row)


@application.route("/rows/<token>", methods=["POST", "PUT"])
def put_row(token):
    if not TOKEN.fullmatch(token):
        return bad_token()

    def work(cursor):
        write(cursor, token)
        return read(cursor, token)

    return jsonify(**SERVER, row=with_database(work)), 201


def bad_token():
    return jsonify(error="a token has 1 to 64 letters, digits, dots, dashes or underscores"), 400


@application.get("/healthz")
def healthz():
    return jsonify(SERVER)


@application.errorhandler(driver.Error)
def database_away(error):
    """The client learns that the database is away, the journal learns why."""
    application.logger.warning("database: %s", error)
    return jsonify(**SERVER, error="the database does not answer; try again in a few seconds"), 503


@application.after_request
def never_cached(response):
    response.headers["Cache-Control"] = "no-store"
    return response
