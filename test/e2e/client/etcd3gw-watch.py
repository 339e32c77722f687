"""Counts the events that etcd3gw receives, live and from history. Usage: etcd3gw-watch.py PORT TIMEOUT_SECONDS"""
import json
import sys
import threading

from etcd3gw.client import Etcd3Client
from etcd3gw.watch import Watcher

WRITERS = 4
# The largest value is just below the default request limit.
SIZES = [1] * 50 + [60_000] * 5 + [1_570_000, 1]


def connect():
    client = Etcd3Client(host="127.0.0.1", port=int(sys.argv[1]), api_path="/v3/")
    client.session.trust_env = False
    return client


class Watch:
    """Collects events until the key /w/end is written."""

    def __init__(self, **options):
        self.events = []
        self.ended = threading.Event()
        self.watcher = Watcher(connect(), "/w/", self.add, range_end="/w0", **options)

    def add(self, event):
        if event["kv"]["key"] == b"/w/end":
            self.ended.set()
        else:
            self.events.append(event)

    def summary(self):
        # etcd3gw reports no error when it cannot parse a chunk, so only a timeout can show that.
        self.ended.wait(float(sys.argv[2]))
        self.watcher.stop()
        deleted = [event for event in self.events if event.get("type") == "DELETE"]
        value_bytes = sum(len(event["kv"].get("value", b"")) for event in self.events)
        return {"puts": len(self.events) - len(deleted), "deletes": len(deleted), "bytes": value_bytes}


def write(writer):
    client = connect()
    for index, size in enumerate(SIZES):
        client.put(f"/w/{writer}/{index}", "v" * size)


live = Watch(prev_kv=True)
threads = [threading.Thread(target=write, args=(writer,)) for writer in range(WRITERS)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
connect().delete_prefix("/w/")
connect().put("/w/end", "v")
history = Watch(start_revision=1)
count = WRITERS * len(SIZES)
written = {"puts": count, "deletes": count, "bytes": WRITERS * sum(SIZES)}
print(json.dumps({"written": written, "live": live.summary(), "history": history.summary()}))
