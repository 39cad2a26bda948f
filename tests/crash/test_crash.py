"""A node is killed or loses power at random moments, and nothing acknowledged is missing.

CRASH_ROUNDS: how often (10). CRASH_SEED repeats the moments of a run, not the work of the threads
between them.
"""
import os
import random

import pytest
from bookkeeper import Fleet

ROUNDS = int(os.environ.get("CRASH_ROUNDS", "10"))


def crash(node, rounds, then=lambda: None):
    seed = int(os.environ.get("CRASH_SEED", random.randrange(1 << 32)))
    print(f"CRASH_SEED={seed}")
    moments = random.Random(seed)
    with Fleet(node.port, seed) as fleet:
        for _ in range(rounds):
            fleet.over.wait(moments.uniform(0.05, 1.5))
            node.kill9()
            then()
            node.start()
        fleet.settle(60)
    assert all(len(p.acknowledged) > 10 * rounds for p in fleet.publishers)
    return fleet


@pytest.mark.timeout(120 + 10 * ROUNDS)
def test_what_was_acknowledged_is_there_after_a_crash(make_node):
    assert not crash(make_node({"store": {"sessions": "disk"}}), ROUNDS).faults()


@pytest.mark.timeout(120 + 10 * ROUNDS)
def test_what_was_acknowledged_is_there_after_a_power_cut(disk, make_node):
    node = make_node({"node": {"data_dir": disk.data_dir}})
    assert not crash(node, ROUNDS, then=disk.cut_power).faults()
    assert "database_damaged" not in node.log()


def test_a_power_cut_takes_what_was_not_synced(disk, make_node):
    node = make_node({"node": {"data_dir": disk.data_dir}, "store": {"sync": "never"}})
    # Now and then another program syncs all file systems of the machine.
    for seed in range(3):
        with Fleet(node.port, seed) as fleet:
            while not all(len(p.acknowledged) > 100 for p in fleet.publishers):
                fleet.over.wait(0.1)
            fleet.quiet.set()
            node.kill9()
            disk.cut_power()
            node.start()
            fleet.settle(3)
        if fleet.missing():
            return
    pytest.fail("nothing was lost, so the power cuts of these tests prove nothing")


def test_the_bookkeeper_notices_what_is_lost(make_node):
    node = make_node({"store": {"sessions": "memory"}})
    with Fleet(node.port, 1) as fleet:
        while not any(fleet.retainer.kept.values()):
            fleet.over.wait(1)
        fleet.quiet.set()  # nothing is published anew
        node.kill9()
        node.start()
        fleet.settle(3)
    assert fleet.missing()
    assert fleet.retainer.faults
