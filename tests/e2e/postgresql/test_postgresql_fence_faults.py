"""A node is fenced at once if its links and its heartbeat connection have closed, and only then."""

import pytest

from kit.commands import Commands
from kit.firewall import await_beats, fenced
from kit.node import merge, wait_until
from kit.postgresql_nodes import await_exit_after_expulsion, await_live_peers, member
from kit.releases import RELEASED, needs_released
from kit.sessions import clean, offline, stored

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(150)]

# No test lasts until an expulsion with this lease.
LONG_LEASE = {"store": {"postgresql": {"lease_ms": "1m"}}}


def expelled(database):
    return database.sql("SELECT name FROM dunlin.node WHERE expelled ORDER BY id").split()


@pytest.fixture
def pair(database, make_cluster):
    nodes = make_cluster(2, merge(database.config(), LONG_LEASE)).nodes
    await_beats(database)
    return nodes


def watching(wall, config):
    nodes = wall.add(config), wall.add(config)
    wall.await_watching()
    return nodes


@pytest.mark.parametrize("in_place", [False, True])
def test_the_clients_of_a_killed_node_resume_within_its_lease(database, pair, in_place):
    killed, other = pair
    device, publisher = stored(killed, "device"), clean(other, "p")
    device.subscribe("t", 1)
    publisher.publish_acked("t", "1")
    sent = device.expect("publish")
    killed.kill9()
    publisher.publish_acked("t", "2")
    if in_place:
        killed.launch_only()
    device = stored(killed.await_ready() if in_place else other, "device")
    again = device.take()
    assert (again.pid, again.payload, again.dup) == (sent.pid, b"1", True)
    assert device.take().payload == b"2"
    assert (fenced(database), expelled(database)) == (["n1"], [])
    other.await_log("node_fenced")


@pytest.mark.parametrize("commits", [True, False], ids=["late", "never"])
def test_a_node_is_killed_during_a_commit(database, pair, commits):
    killed, other = pair
    offline(other, "s", "t", qos=2)
    publisher = stored(killed, "p")
    database.sql("""CREATE FUNCTION public.hold() RETURNS trigger LANGUAGE plpgsql
          AS $$ BEGIN PERFORM pg_advisory_xact_lock(7); RETURN NULL; END $$;
        CREATE CONSTRAINT TRIGGER hold AFTER INSERT ON dunlin.chunk INITIALLY DEFERRED
          FOR EACH ROW EXECUTE FUNCTION public.hold()""")
    waits = """SELECT pid FROM pg_stat_activity
        WHERE datname = current_database() AND wait_event = 'advisory'"""
    with database.server.psql(database.name) as holder:
        print("SELECT 'locked', pg_advisory_lock(7);", file=holder.stdin, flush=True)
        assert "locked|\n" in holder.stdout
        pid = publisher.publish("t", "once", 2)
        wait_until(lambda: database.sql(waits), what="the commit")
        killed.kill9()
        if not commits:
            wait_until(lambda: fenced(database), what="the fence")
            assert database.sql("SELECT count(*) FROM dunlin.chunk") == "0"
    publisher = stored(other, "p")
    assert publisher.publish_acked("t", "once", 2, pid=pid, dup=True) == 0
    subscriber = stored(other, "s")
    assert subscriber.take().payload == b"once"
    subscriber.expect_no_more_from(publisher, "t", 2)


def test_the_wills_of_a_fenced_node_wait_for_its_expulsion(database, make_cluster):
    killed, other = make_cluster(2, database.config() | {"limits": {"will_grace_s": 1}}).nodes
    watcher = stored(other, "watcher")
    watcher.subscribe("will/#", 2)
    will = {"payload": "gone", "qos": 2}
    clients = [
        stored(killed, "back", will=will | {"topic": "will/back", "props": {"will_delay": 1}}),
        stored(killed, "lost", will=will | {"topic": "will/lost"}),
    ]
    await_beats(database)
    killed.kill9()
    clients.append(stored(other, "back"))
    assert clients[-1].connack.session_present and fenced(database) == ["n1"]
    assert watcher.take().topic == "will/lost"
    assert expelled(database) == ["n1"]
    watcher.expect_nothing(2.5)  # the will delay, and a sweep


# -- one sign is no reason


def assert_unharmed(wall, device):
    """`device` is connected to the first node."""
    wall.open()
    await_beats(wall.database)
    assert fenced(wall.database) == [] and all(node.running() for node in wall.nodes)
    device.expect_no_more_from(clean(wall.nodes[1], "p"), "t")


def subscribed(node):
    device = stored(node, "device")
    device.subscribe("t", 1)
    return device


def test_reset_connections_fence_nobody(database, make_firewall):
    wall = make_firewall(database)
    device = subscribed(watching(wall, LONG_LEASE)[0])
    wall.reset()
    assert_unharmed(wall, device)


def test_a_rejected_cluster_port_fences_nobody(database, make_firewall):
    wall = make_firewall(database)
    device = subscribed(watching(wall, LONG_LEASE)[0])
    wall.reject_cluster_port()
    await_beats(database)
    assert_unharmed(wall, device)


def test_a_rejected_database_fences_nobody(database, make_firewall):
    wall = make_firewall(database)
    n1, _ = watching(wall, LONG_LEASE)
    device = subscribed(n1)
    wall.reject_database(n1)
    await_beats(database, but="n1")
    assert_unharmed(wall, device)


def test_a_node_that_has_not_followed_a_failover_is_not_fenced(make_postgresql, make_firewall):
    server = make_postgresql(standbys=2)
    wall = make_firewall(server.database())
    n1, _ = watching(wall, LONG_LEASE)
    device = subscribed(n1)
    wall.reject_database(n1)
    server.failover()
    await_beats(wall.database, but="n1")
    wall.reject_cluster_port()  # the new primary has never had its lock
    await_beats(wall.database, but="n1")
    assert_unharmed(wall, device)


# -- both signs are false


def test_no_suback_precedes_the_end_of_a_fenced_nodes_lease(database, make_firewall):
    wall = make_firewall(database)
    n1, n2 = watching(wall, {})
    publisher, subscriber = clean(n1, "p"), stored(n2, "s")
    wall.fence_falsely(n1)
    assert subscriber.subscribe("new/route", 1) == 1
    lease_is_over = "SELECT expelled_at > beat_at + interval '4 s' FROM dunlin.node WHERE fenced"
    assert database.sql(lease_is_over) == "t"
    publisher.publish("new/route", "x", 1)  # n1 does not know the route
    publisher.expect_nothing()
    wall.open()
    await_exit_after_expulsion(n1)


def test_qos_2_continues_across_a_false_fence(database, make_firewall):
    wall = make_firewall(database)
    n1, n2 = watching(wall, LONG_LEASE)
    subscriber, publisher = stored(n1, "s"), stored(n1, "p")
    subscriber.subscribe("t", 2)
    first = publisher.publish("t", "1", 2)
    publisher.expect("pubrec")
    sent = subscriber.expect("publish")
    wall.fence_falsely(n1)
    second = publisher.publish("t", "2", 2)
    subscriber.ack("pubrec", sent.pid)
    publisher.expect_nothing()
    subscriber.expect_nothing()

    abandoned = subscriber, publisher
    subscriber, publisher = stored(n2, "s"), stored(n2, "p")
    wall.open()
    await_exit_after_expulsion(n1)
    assert [client.expect_closed() for client in abandoned] == [[], []]
    for pid, payload in (first, "1"), (second, "2"):
        assert publisher.publish_acked("t", payload, 2, pid=pid, dup=True) == 0
    again = subscriber.take()
    assert (again.pid, again.payload, again.dup) == (sent.pid, b"1", True)
    assert subscriber.take().payload == b"2"
    subscriber.expect_no_more_from(publisher, "t", 2)


def test_commands_continue_across_a_false_fence(database, make_firewall):
    wall = make_firewall(database)
    n1, n2 = watching(wall, LONG_LEASE | {"commands": {"enabled": True}})
    abandoned, lamp = stored(n1, "lamp"), Commands(n2.api, "lamp")
    Commands(n1.api, "lamp").put("1")
    sent = abandoned.expect("publish")
    wall.fence_falsely(n1)
    lamp.put("2")
    abandoned.ack("puback", sent.pid)  # n1 cannot record it
    device = stored(n2, "lamp")
    assert [device.take().payload for _ in range(2)] == [b"1", b"2"]
    wall.open()
    await_exit_after_expulsion(n1)
    assert abandoned.expect_closed() == []
    assert [lamp.outcome(name) for name in "12"] == [("acknowledged", "", n) for n in (2, 1)]


# -- beside the last release


@needs_released
@pytest.mark.parametrize("killed_is_old", [False, True])
def test_each_release_fences_a_killed_node_of_the_other(database, make_node, killed_is_old):
    config = merge(database.config(), LONG_LEASE)
    old = member(make_node, "old", config, RELEASED).await_ready()
    new = member(make_node, "new", config).await_ready()
    killed, other = (old, new) if killed_is_old else (new, old)
    await_live_peers([old, new], [1, 1])
    device = stored(killed, "device")
    device.subscribe("t", 2)
    await_beats(database)
    killed.kill9()
    assert clean(other, "p").publish_acked("t", "x", 2) == 0
    assert stored(other, "device").take().payload == b"x"
    assert (fenced(database), expelled(database)) == (["old" if killed_is_old else "new"], [])
