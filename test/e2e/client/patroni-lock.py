"""Two nodes compete for the leader lock through Patroni's own etcd layer. Prints the outcome of each step.

Arguments: the directory with Patroni's modules, and its etcd3 settings as JSON.
"""
import json
import sys
import urllib.request

sys.path.insert(0, sys.argv[1])
from patroni.dcs.etcd3 import Etcd3

settings = json.loads(sys.argv[2])


def start(name):
    # With a long loop_wait, a node learns that its lease is gone only from the error of a write.
    return Etcd3({"scope": "test", "name": name, "ttl": 900, "loop_wait": 300, "retry_timeout": 60, **settings})


def wait_for_leader(node, name):
    while getattr(node.get_cluster(force=True).leader, "name", None) != name:
        node.watch(None, 0.05)
    return node.cluster.leader


def revoke(lease):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    opener.open(f"http://{settings['host']}/v3/lease/revoke", json.dumps({"ID": lease}).encode())


def compete(node, name):
    print(name, "takes the lock" if node.attempt_to_acquire_leader() else "is rejected")


first, second = start("first"), start("second")
compete(first, "first")
compete(second, "second")
revoke(wait_for_leader(second, "first").session)
compete(second, "second")
revoke(wait_for_leader(first, "second").session)
compete(first, "first")
wait_for_leader(second, "first")
