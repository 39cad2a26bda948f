"""The nodes of a cluster are killed, one at a time, while clients go to whichever node runs.

CRASH_ROUNDS and CRASH_SEED are as in test_crash.py; this test takes half as many rounds.
"""
import os
import random

import pytest
from kit.cluster import Cluster
from kit.seed import SEED
from kit.workload import Workload

KILLS = int(os.environ.get("CRASH_ROUNDS", "10")) // 2
# For each history. The checker's time grows steeply with a chain of overlapping failures.
KILLS_MAX = 10


@pytest.mark.parametrize("first_kill", range(0, KILLS, KILLS_MAX))
@pytest.mark.timeout(120 + 40 * KILLS_MAX)
def test_what_a_cluster_has_acknowledged_arrives_after_crashes(tmp_path, first_kill):
    seed = int(os.environ.get("CRASH_SEED", SEED))
    print(f"CRASH_SEED={seed}")
    seed += first_kill
    kills = min(KILLS - first_kill, KILLS_MAX)
    moments = random.Random(seed)
    cluster = Cluster(os.environ["E2E_BINARY"], tmp_path, 3)
    try:
        with Workload([n.port for n in cluster.start().nodes], seed) as load:
            for _ in range(kills):
                node = moments.choice(cluster.nodes)
                load.over.wait(moments.uniform(1, 2))
                with load.history.fault("kill", node.port):
                    node.kill9()
                    load.over.wait(moments.uniform(0, 1.5))
                    node.start()
            found = load.finish("disk", 60)
    finally:
        faults = cluster.end()
    assert not faults + found, "\n".join(faults + found)
    assert not [name for name in load.history.exempted if name.endswith("/lost_message")]
    assert all(p.acknowledged > 10 * kills for p in load.publishers)
