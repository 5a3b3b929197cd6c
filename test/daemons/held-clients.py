"""held-clients.py VIP NODE…: plays three PostgreSQL nodes behind HAProxy, and prints what new clients get from it."""

import json
import socket
import socketserver
import sys
import threading
import time
from collections import Counter
from concurrent.futures import Future, ThreadPoolExecutor, as_completed

vip, *nodes = sys.argv[1:]
roles: dict[str, str] = {}


class Patroni(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        while self.rfile.readline().strip():
            pass
        role = roles.get(self.request.getsockname()[0])
        body = json.dumps({"role": role})
        self.wfile.write(f"HTTP/1.0 {200 if role else 503} -\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


class Postgresql(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        self.wfile.write(f"node {nodes.index(self.request.getsockname()[0])}".encode())


class Server(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 100


def connect() -> str:
    with socket.create_connection((vip, 5432), 40) as client:
        return client.recv(100).decode() or "refused"


def start_clients(count: int) -> list[Future[str]]:
    return [pool.submit(connect) for _ in range(count)]


def report(name: str, clients: list[Future[str]]) -> None:
    print(name, json.dumps(Counter(each.result() for each in clients), sort_keys=True))


for node in nodes:
    for port, handler in (8008, Patroni), (5432, Postgresql):
        threading.Thread(target=Server((node, port), handler).serve_forever, daemon=True).start()
pool = ThreadPoolExecutor(20)

# The first node has the leader key, but is not promoted.
roles[nodes[0]] = "replica"
clients = start_clients(12)
next(as_completed(clients))
roles[nodes[1]] = "primary"
report("long outage", clients)

roles[nodes[2]] = "primary"
time.sleep(2)  # HAProxy needs two health checks
clients = start_clients(12)
time.sleep(0.5)
del roles[nodes[1]]
report("two primaries", clients)
