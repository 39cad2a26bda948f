"""Automatic failover, with the Patroni settings of the manual: ./test.sh --long patroni"""

import time

import pytest

from kit.history import Fleet
from kit.node import wait_until
from patroni import Patroni


@pytest.fixture
def patroni():
    servers = Patroni()
    try:
        servers.start()
        yield servers
    finally:
        servers.remove()


@pytest.mark.timeout(900)
def test_the_machine_of_the_primary_is_lost_and_returns(patroni, make_nodes):
    database = {"url": patroni.url("dunlin", "dunlin")}
    nodes = make_nodes({"store": {"sessions": "postgresql", "postgresql": database}})
    fleet = Fleet(lambda: [node.port for node in nodes], pairs=6)

    def promoted():
        assert any(node.api.ready() for node in nodes), "a load balancer would have no node left"
        return patroni.primary() not in (None, former)

    try:
        fleet.start()
        former, began = patroni.primary(), time.monotonic()
        former.kill_with_server()
        wait_until(promoted, 120, patroni.logs, every=0.5)
        fleet.await_progress()
        print(f"messages flowed again {time.monotonic() - began:.0f} s after the primary died")
        patroni.launch(former)
        patroni.await_quorum()
        assert fleet.finish() == []
    finally:
        fleet.ended.set()
    assert all(node.running() and "lease_lost" in node.log() for node in nodes)
