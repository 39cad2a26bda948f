"""A node without the database and without its peers: ./test.sh --long isolation"""

import pytest

from kit.node import wait_until
from kit.postgresql import shared_server
from kit.wire import Wire


@pytest.fixture
def link():
    database = shared_server().database()
    yield database.link()
    database.drop()


@pytest.mark.timeout(180)
def test_its_clients_are_sent_away_after_a_minute(link, make_nodes):
    alone, *others = make_nodes(link.config())
    client = Wire.open(alone.port, "c", 5, keep_alive=0)
    link.cut()
    for node in others:
        node.kill9()
    client.expect_nothing(55)
    assert [p.reason for p in client.expect_closed(30)] == [0x9C]
    assert not alone.api.ready()
    link.heal()
    alone.await_ready()
    Wire.open(alone.port, "c", 5).ping()


@pytest.mark.timeout(180)
def test_expelled_nodes_do_not_count_toward_the_majority(link, make_nodes):
    survivor, *others = make_nodes(link.config())
    for node in others:
        node.kill9()
    wait_until(lambda: link.sql("SELECT count(*) FROM dunlin.node WHERE expelled") == "2", every=1)
    beat = "SELECT beat FROM dunlin.node WHERE NOT expelled"
    seen = int(link.sql(beat)) + 2
    wait_until(lambda: int(link.sql(beat)) >= seen, every=1)
    client = Wire.open(survivor.port, "c", 5, keep_alive=0)
    link.cut()
    client.expect_nothing(75)
    assert survivor.api.ready()
    link.heal()
    client.ping()
