"""redis-writer.py STOP: writes unique ids to Redis over four connections until the file STOP is there, and reads them back.

Prints JSON: how many were acknowledged, how many of those are lost, and the longest time without one, in milliseconds.
STOP.count has the first number all along. Environment: as an application's.
"""

import json
import os
import socket
import sys
import threading
import time
import uuid
from pathlib import Path

STOP = Path(sys.argv[1])
KEY = uuid.uuid4().hex
acknowledged = []


def ask(stream, line):
    stream.write(f"{line}\r\n".encode())
    stream.flush()
    answer = stream.readline().decode()
    if answer[:1] not in ("+", ":", "*"):
        raise OSError(answer)
    return answer


def connect(seconds):
    stream = socket.create_connection((os.environ["REDIS_HOST"], int(os.environ["REDIS_PORT"])), seconds).makefile("rwb")
    ask(stream, f"AUTH {os.environ['REDIS_PASSWORD']}")
    return stream


def write():
    while not STOP.exists():
        try:
            with connect(0.5) as stream:
                while not STOP.exists():
                    member = uuid.uuid4().hex
                    ask(stream, f"SADD {KEY} {member}")
                    acknowledged.append((time.monotonic(), member))
                    time.sleep(0.04)
        except OSError:
            time.sleep(0.04)


writers = [threading.Thread(target=write) for _ in range(4)]
for each in writers:
    each.start()
while any(each.is_alive() for each in writers):
    Path(f"{STOP}.new").write_text(str(len(acknowledged)))
    os.rename(f"{STOP}.new", f"{STOP}.count")
    time.sleep(0.1)
with connect(20) as reader:
    found = {reader.readline().decode().strip() for _ in range(2 * int(ask(reader, f"SMEMBERS {KEY}")[1:]))}
times = sorted(at for at, _ in acknowledged)
gap = max(later - earlier for earlier, later in zip(times, times[1:]))
lost = sum(member not in found for _, member in acknowledged)
print(json.dumps({"acknowledged": len(acknowledged), "lost": lost, "gap": round(gap * 1000)}))
