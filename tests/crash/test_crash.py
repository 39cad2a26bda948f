"""A node is killed or loses power at random moments, and nothing acknowledged is missing.
QoS 2 stays exactly once.

CRASH_ROUNDS: how often (10). CRASH_SEED repeats the moments of a run, not the work of the threads
between them.
"""
import os
import random

import pytest
from kit.seed import SEED
from kit.workload import Workload

ROUNDS = int(os.environ.get("CRASH_ROUNDS", "10"))


def crash(node, rounds, then=lambda: None):
    seed = int(os.environ.get("CRASH_SEED", SEED))
    print(f"CRASH_SEED={seed}")
    moments = random.Random(seed)
    with Workload([node.port], seed, qos2=True) as load:
        for _ in range(rounds):
            load.over.wait(moments.uniform(0.05, 1.5))
            with load.history.fault("kill", node.port):
                node.kill9()
                then()
                node.start()
        found = load.finish("single_node", 60)
    assert all(p.acknowledged > 10 * rounds for p in load.publishers)
    return found


@pytest.mark.timeout(120 + 10 * ROUNDS)
def test_what_was_acknowledged_is_there_after_a_crash(make_node):
    assert not crash(make_node({"store": {"sessions": "disk"}}), ROUNDS)


@pytest.mark.timeout(120 + 10 * ROUNDS)
def test_what_was_acknowledged_is_there_after_a_power_cut(disk, make_node):
    node = make_node({"node": {"data_dir": disk.data_dir}})
    assert not crash(node, ROUNDS, then=disk.cut_power)
    assert "database_damaged" not in node.log()


def crash_once(node, seed, then=lambda: None):
    with Workload([node.port], seed) as load:
        while not all(p.acknowledged > 100 for p in load.publishers):
            load.over.wait(0.1)
        load.quiet.set()
        with load.history.fault("kill", node.port):
            node.kill9()
            then()
            node.start()
        return "\n".join(load.finish("disk", 3))


def test_a_power_cut_takes_what_was_not_synced(disk, make_node):
    node = make_node({"node": {"data_dir": disk.data_dir}, "store": {"sync": "never"}})
    # Now and then another program syncs all file systems of the machine.
    for seed in range(3):
        if "found lost_message" in crash_once(node, seed, then=disk.cut_power):
            return
    pytest.fail("nothing was lost, so the power cuts of these tests prove nothing")


def test_the_checker_notices_what_is_lost(make_node):
    found = crash_once(make_node({"store": {"sessions": "memory"}}), 1)
    for violation in ("lost_message", "lost_session", "wrong_retained"):
        assert f"found {violation}" in found
