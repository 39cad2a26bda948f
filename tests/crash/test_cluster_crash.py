"""The nodes of a cluster are killed, one at a time, while clients go to whichever node runs.

CRASH_ROUNDS and CRASH_SEED are as in test_crash.py; this test takes half as many rounds.
"""
import os
import random

import pytest
from bookkeeper import Fleet, Subscriber
from conftest import BINARY
from kit.cluster import Cluster

ROUNDS = int(os.environ.get("CRASH_ROUNDS", "10")) // 2


class Wanderer(Subscriber):
    """While the node of its session is down, it gets a new one."""

    def connect(self, clean=False):
        wire = super().connect(clean)
        wire.subscribe("crash/#", qos=1)
        wire.connack.session_present = True
        return wire


class BalancedFleet(Fleet):
    port = property(lambda self: random.choice(self.ports), lambda self, _: None)

    def __init__(self, ports, seed):
        self.ports = ports
        super().__init__(None, seed)
        self.subscribers = [Wanderer(self, s.name, s.delay_s, s.away) for s in self.subscribers]
        self.clients = [*self.publishers, *self.subscribers, self.retainer]


@pytest.mark.timeout(120 + 20 * ROUNDS)
def test_what_a_cluster_has_acknowledged_arrives_after_crashes(tmp_path):
    seed = int(os.environ.get("CRASH_SEED", random.randrange(1 << 32)))
    print(f"CRASH_SEED={seed}")
    moments = random.Random(seed)
    cluster = Cluster(BINARY, tmp_path, 3)
    try:
        with BalancedFleet([n.port for n in cluster.start().nodes], seed) as fleet:
            for _ in range(ROUNDS):
                node = moments.choice(cluster.nodes)
                fleet.over.wait(moments.uniform(1, 2))
                node.kill9()
                fleet.over.wait(moments.uniform(0, 1.5))
                node.start()
            fleet.settle(60)
    finally:
        faults = cluster.end()
    assert not faults + fleet.missing() + [f for c in fleet.clients for f in c.faults]
    assert all(len(p.acknowledged) > 10 * ROUNDS for p in fleet.publishers)
