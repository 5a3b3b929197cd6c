"""writer.py KIND STOP PAUSE: writes unique ids by four connections until STOP is there, and reads them back.

Prints JSON: how many were acknowledged, how many of those are lost, and the longest time without one, in milliseconds;
the same time of a fifth connection that only searches, where there is that.
STOP.count has the first number all along. Environment: as an application's.
"""

import base64
import http.client
import json
import os
import socket
import sys
import threading
import time
import uuid
from contextlib import closing
from itertools import pairwise
from pathlib import Path

STOP = Path(sys.argv[2])
PAUSE_SECONDS = float(sys.argv[3])  # between two writes on one connection
KEY = f"ids_{uuid.uuid4().hex}"


class Redis:
    """Each id is a transaction on two sets, and counts as found in both."""

    def __init__(self, patient=False):
        address = (os.environ["REDIS_HOST"], int(os.environ["REDIS_PORT"]))
        self.stream = socket.create_connection(address, 20 if patient else 0.5).makefile("rwb")
        self.close = self.stream.close
        self.ask(f"AUTH {os.environ['REDIS_PASSWORD']}")

    def ask(self, line):
        self.stream.write(f"{line}\r\n".encode())
        self.stream.flush()
        return self.answer()

    def answer(self):
        answer = self.stream.readline().decode()
        if answer[:1] not in ("+", ":", "*"):
            raise OSError(answer)
        return answer

    def prepare(self):
        pass

    def add(self, member):
        for line in ("MULTI", f"SADD {KEY} {member}", f"SADD {KEY}_too {member}"):
            self.ask(line)
        if [self.ask("EXEC"), self.answer(), self.answer()] != ["*2\r\n", ":1\r\n", ":1\r\n"]:
            raise OSError("not added")

    def members(self):
        count = int(self.ask(f"SINTER {KEY} {KEY}_too")[1:])
        return {self.stream.readline().decode().strip() for _ in range(2 * count)}


class MongoDB:
    """Each id is a transaction of two documents. WRITE_CONCERN, where the test asks for less than the default."""

    def __init__(self, patient=False):
        import pymongo

        url = "mongodb://{MONGODB_USER}:{MONGODB_PASSWORD}@{MONGODB_HOST}:{MONGODB_PORT}/app?directConnection=true"
        patience = {f"{what}TimeoutMS": 20000 if patient else 1000 for what in ("connect", "socket", "serverSelection")}
        concern = {"w": int(os.environ["WRITE_CONCERN"])} if "WRITE_CONCERN" in os.environ else {}
        client = pymongo.MongoClient(url.format(**os.environ), **patience, **concern)
        self.close, self.ids = client.close, client.app[KEY]

    def prepare(self):
        self.ids.database.create_collection(KEY)

    def add(self, member):
        with self.ids.database.client.start_session() as session, session.start_transaction():
            self.ids.insert_many([{"_id": member}, {"_id": f"{member} too"}], session=session)

    def members(self):
        found = {each["_id"] for each in self.ids.find()}
        return {each for each in found if f"{each} too" in found}


class Elasticsearch:
    """An index of three shards with a replica each. A write counts when a search of all three has been answered too."""

    def __init__(self, patient=False):
        told = {what: os.environ[f"ELASTICSEARCH_{what}"] for what in ("HOST", "PORT", "USER", "PASSWORD")}
        self.connection = http.client.HTTPConnection(told["HOST"], told["PORT"], 40 if patient else 1)
        self.login = base64.b64encode(f"{told['USER']}:{told['PASSWORD']}".encode()).decode()
        self.close = self.connection.close

    def ask(self, method, path, body=None):
        headers = {"Authorization": f"Basic {self.login}", "Content-Type": "application/json"}
        self.connection.request(method, f"/{KEY}{path}", body and json.dumps(body), headers)
        answer = self.connection.getresponse()
        said = json.load(answer)
        if answer.status >= 300:
            raise OSError(said)
        return said

    def prepare(self):
        self.ask("PUT", "?wait_for_active_shards=2", {"settings": {"number_of_shards": 3}, "mappings": {"dynamic": False}})

    def add(self, member):
        self.ask("PUT", f"/_doc/{member}", {"is": 1})
        self.search()

    def search(self):
        self.ask("GET", "/_search?size=0&allow_partial_search_results=false")

    def members(self):
        ids = [member for _, member in acknowledged]
        return {each["_id"] for each in self.ask("POST", "/_mget?_source=false", {"ids": ids})["docs"] if each.get("found")}


class Database:
    """Each id is a transaction of two rows, and counts as found with both."""

    def __init__(self, patient=False):
        names = {"host": "HOST", "database": "NAME", "user": "USER", "password": "PASSWORD"}
        told = {key: os.environ[f"DATABASE_{name}"] for key, name in names.items()}
        told["port"] = int(os.environ["DATABASE_PORT"])
        self.connection = self.connect(**told, connect_timeout=20 if patient else 4)
        self.close = self.connection.close

    def ask(self, *statements):
        with self.connection.cursor() as cursor:
            for each in statements:
                cursor.execute(each)
            rows = cursor.description and cursor.fetchall()
        self.connection.commit()
        return rows

    def prepare(self):
        self.ask(f"CREATE TABLE {KEY} (id varchar(32), half int, PRIMARY KEY (id, half))")

    def add(self, member):
        self.ask(*(f"INSERT INTO {KEY} VALUES ('{member}', {half})" for half in (1, 2)))

    def members(self):
        return {member for (member,) in self.ask(f"SELECT id FROM {KEY} GROUP BY id HAVING count(*) = 2")}


class PostgreSQL(Database):
    def connect(self, **told):
        import psycopg2

        trusted = os.environ.get("DATABASE_CA_FILE")
        return psycopg2.connect(**told, sslmode=trusted and "verify-full", sslrootcert=trusted)


class Galera(Database):
    def connect(self, **told):
        import pymysql

        trusted = os.environ.get("DATABASE_CA_FILE")
        return pymysql.connect(**told, ssl=trusted and {"ca": trusted})

    def members(self):
        self.ask("SET SESSION wsrep_sync_wait = 1")
        return super().members()


Store = {each.__name__.lower(): each for each in (Redis, MongoDB, Elasticsearch, Galera, PostgreSQL)}[sys.argv[1]]
acknowledged, searched = [], []


def write(store):
    member = uuid.uuid4().hex
    store.add(member)
    acknowledged.append((time.monotonic(), member))


def search(store):
    store.search()
    searched.append(time.monotonic())


def repeat(does):
    while not STOP.exists():
        try:
            with closing(Store()) as store:
                while not STOP.exists():
                    does(store)
                    time.sleep(PAUSE_SECONDS)
        except Exception:  # whatever it was, nothing was acknowledged
            time.sleep(0.04)


def longest_gap(times):
    return round(1000 * max(later - earlier for earlier, later in pairwise(sorted(times))))


with closing(Store(patient=True)) as first:
    first.prepare()
work = [write] * 4 + [search] * hasattr(Store, "search")
writers = [threading.Thread(target=repeat, args=[does]) for does in work]
for each in writers:
    each.start()
while any(each.is_alive() for each in writers):
    Path(f"{STOP}.new").write_text(str(len(acknowledged)))
    os.rename(f"{STOP}.new", f"{STOP}.count")
    time.sleep(0.1)
found = Store(patient=True).members()
lost = sum(member not in found for _, member in acknowledged)
gaps = {"gap": longest_gap(at for at, _ in acknowledged), "searches": longest_gap(searched) if searched else None}
print(json.dumps({"acknowledged": len(acknowledged), "lost": lost, **gaps}))
