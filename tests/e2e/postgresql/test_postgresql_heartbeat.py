"""The length of the lease, and what a node learns on the connection of its heartbeat."""

import time

import pytest

from kit.node import wait_until
from kit.postgresql import TEST_SETTINGS
from kit.postgresql_nodes import member
from kit.releases import RELEASED
from kit.sessions import clean, offline, stored

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(150)]


def test_sessions_move_on_after_a_short_lease(database, make_cluster):
    n1, n2 = make_cluster(2, database.config(lease_ms="2s")).nodes
    assert database.sql("SELECT DISTINCT lease_ms FROM dunlin.node") == "2000"
    device = stored(n1, "device")
    device.subscribe("t", 1)
    assert clean(n2, "p").publish_acked("t", "kept") == 0
    n1.freeze()  # a killed node would be fenced
    assert stored(n2, "device").take().payload == b"kept"
    n1.kill9()


def test_each_node_is_expelled_after_its_own_lease(database, make_node):
    make_node(database.config(lease_ms="2s"))
    began = database.sql(
        "WITH silent AS (INSERT INTO dunlin.node(name, lease_ms)"
        " VALUES ('old', NULL), ('short', 1000)) SELECT now()"
    )
    ended = (
        f"SELECT name, extract(epoch FROM expelled_at - '{began}') FROM dunlin.node"
        " WHERE expelled ORDER BY expelled_at"
    )
    wait_until(lambda: "old" in database.sql(ended), 60, "the expulsions", every=0.5)
    seconds = dict(line.split("|") for line in database.sql(ended).splitlines())
    assert list(seconds) == ["short", "old"]
    assert float(seconds["short"]) >= 1.249 and float(seconds["old"]) >= 4.999


@pytest.mark.skipif(not RELEASED, reason="RELEASED_PROGRAM is not set")
def test_the_release_expels_a_node_with_another_lease(database, make_node):
    old = member(make_node, "old", database.config(lease_ms="8s"), RELEASED).await_ready()
    short = member(make_node, "short", database.config(lease_ms="2s")).await_ready()
    for name, here, there in ("a", old, short), ("b", short, old):
        device = clean(here, name)
        device.subscribe(f"dev/{name}/#")
        clean(there, f"to-{name}").publish_acked(f"dev/{name}/set", "on")
        assert device.take().payload == b"on"
    device = stored(short, "device")
    short.kill9()
    assert stored(old, "device").connack.session_present


def test_an_idle_node_makes_at_most_three_calls_a_second(make_postgresql, make_cluster):
    settings = f"{TEST_SETTINGS}\nshared_preload_libraries = pg_stat_statements"
    server = make_postgresql(settings=settings)
    server.sql("CREATE EXTENSION pg_stat_statements")
    database = server.database()
    nodes = make_cluster(2, database.config()).nodes
    offline(nodes[0], "device", "t")
    publisher = clean(nodes[1], "p")
    publisher.publish_acked("t", "queued", retain=True)
    publisher.publish_acked("$delayed/3600/t", "later")
    assert nodes[0].api.call("POST", "/api/v1/bans", {"clientId": "thief"})[0] < 300
    of_nodes = f"FROM pg_stat_statements WHERE userid = '{database.name}'::regrole"

    def is_quiet():
        began = time.monotonic()
        server.sql("SELECT pg_stat_statements_reset()")
        time.sleep(5)
        calls = int(server.sql(f"SELECT sum(calls) {of_nodes}"))
        return calls / (time.monotonic() - began) <= 3 * len(nodes)

    wait_until(is_quiet, 90, lambda: server.sql(f"SELECT calls, query {of_nodes}"))


def test_a_locked_table_does_not_stop_the_heartbeat(database, make_node):
    node = make_node(database.config())
    client = clean(node, "c")
    client.subscribe("t")
    client.publish_acked("$delayed/2/t", "later")

    def beats():
        return int(database.sql("SELECT beat FROM dunlin.node"))

    with database.server.psql(database.name) as maintenance:
        maintenance.stdin.write("BEGIN; LOCK dunlin.item_version; SELECT 'locked';\n")
        maintenance.stdin.flush()
        assert "locked\n" in maintenance.stdout
        before = beats()
        wait_until(lambda: beats() >= before + 3, what="heartbeats", every=0.5)
        assert client.take().payload == b"later"


def test_the_replay_lag_of_a_standby_is_a_metric(make_postgresql, make_node):
    server = make_postgresql(standbys=1)
    database = server.database()
    node = make_node(database.config())

    def lag():
        return node.api.metrics().get(("dunlin_database_replay_lag_seconds", ()))

    node.await_log("grant pg_read_all_stats")
    assert lag() is None
    server.sql(f"GRANT pg_read_all_stats TO {database.name}")
    server.script("sql", "-p", server.standbys[0], "-c", "SELECT pg_wal_replay_pause()")
    wait_until(lambda: (lag() or 0) >= 2, 60, "a growing lag", every=0.5)
    server.script("sql", "-p", server.standbys[0], "-c", "SELECT pg_wal_replay_resume()")
    wait_until(lambda: lag() == 0, 60, "the standby has caught up", every=0.5)
