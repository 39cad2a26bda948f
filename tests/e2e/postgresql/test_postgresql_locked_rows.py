"""A large append skips the rows that are locked, and writes them in a second call."""

import contextlib
import os

import pytest

from kit.node import wait_until
from kit.postgresql_nodes import member
from kit.postgresql_tables import copy_session, dropped
from kit.sessions import clean, offline, stored

pytestmark = pytest.mark.dunlin
COPIES = 600
RELEASED = os.environ.get("RELEASED_PROGRAM")
WAITING = """SELECT pid FROM pg_stat_activity
    WHERE datname = current_database() AND wait_event_type = 'Lock' AND query LIKE '%append%'"""


def make_audience(database, node):
    for name in ("device", "locked", "other"):
        offline(node, name, "all", 2)
    copy_session(database, "device", COPIES)


@contextlib.contextmanager
def locked_row(database):
    lock = "BEGIN; SELECT 'locked' FROM dunlin.session WHERE client_id = 'locked' FOR UPDATE;"
    with database.server.psql(database.name) as locker:
        print(lock, file=locker.stdin, flush=True)
        assert locker.stdout.readline() == "locked\n"
        yield


def chunks(database):
    return int(database.sql("SELECT count(*) FROM dunlin.chunk"))


def await_second_call(database):
    """Returns its backend."""
    copies = "SELECT count(*) FROM dunlin.session WHERE client_id = 'copy' AND next > 0"
    wait_until(lambda: database.sql(copies) == str(COPIES), what="the first call")
    return wait_until(lambda: database.sql(WAITING), what="the second call")


def assert_exact(database, length):
    """Each copy has so many messages, and the counts agree with the chunks."""
    queues = "SELECT DISTINCT messages FROM dunlin.session WHERE client_id = 'copy'"
    assert int(database.sql(queues)) == length
    assert "t" == database.sql("""
        SELECT (SELECT bytes FROM dunlin.cluster) + (SELECT sum(bytes) FROM dunlin.lane)
          = (SELECT sum(length(messages)) FROM dunlin.chunk)
            + (SELECT coalesce(sum(length(message)), 0) FROM dunlin.body)""")


@pytest.mark.parametrize("program", [None, RELEASED][: 1 + bool(RELEASED)])
def test_connected_receivers_keep_their_order_and_the_puback_waits(database, make_node, program):
    near = member(make_node, "n1", database.config()).await_ready()
    far = member(make_node, "n2", database.config(), program).await_ready()
    make_audience(database, near)
    locked, other, publisher = stored(far, "locked"), stored(far, "other"), clean(near, "p")
    payloads = [b"stored once" * 100, b"copied", b"last"]
    with locked_row(database):
        publisher.publish("all", payloads[0], 1)
        assert other.take().payload == payloads[0]
        await_second_call(database)
        for payload in payloads[1:]:
            publisher.publish("all", payload, 1)
        publisher.ping()
    assert [publisher.expect("puback").reason for _ in payloads] == [0, 0, 0]
    assert [locked.take().payload for _ in payloads] == payloads
    assert [other.take().payload for _ in payloads[1:]] == payloads[1:]
    assert_exact(database, 3)


def test_the_drops_of_both_calls_are_counted(database, make_node):
    node = make_node(database.config() | {"limits": {"queue_messages_max": 1}})
    make_audience(database, node)
    publisher = clean(node, "p")
    assert publisher.publish_acked("all", "kept") == 0
    with locked_row(database):
        publisher.publish("all", "dropped", 1)
        refused = "SELECT count(*) FROM dunlin.session WHERE overflowed = 1"
        wait_until(lambda: database.sql(refused) == str(COPIES + 2), what="the first call")
    assert publisher.expect("puback").reason == 0
    assert dropped(node) == COPIES + 3


def test_qos_2_commits_for_all_receivers_at_once(database, make_node):
    node = make_node(database.config())
    make_audience(database, node)
    publisher = stored(node, "p")
    with locked_row(database):
        publisher.publish("all", "once", 2)
        wait_until(lambda: database.sql(WAITING), what="the call")
        assert chunks(database) == 0
    assert publisher.expect("pubrec").reason == 0
    assert chunks(database) == COPIES + 3


def test_a_crash_between_the_calls_leaves_the_message_unacknowledged(database, make_node):
    node = make_node(database.config())
    make_audience(database, node)
    publisher = stored(node, "p")
    with locked_row(database):
        pid = publisher.publish("all", "x", 1)
        await_second_call(database)
        publisher.ping()
        node.kill9()
        database.sql(f"SELECT pg_terminate_backend(pid, 10000) FROM ({WAITING}) w")
    publisher = stored(node.start(), "p")
    assert publisher.publish_acked("all", "x", pid=pid, dup=True) == 0
    assert stored(node, "locked").take().payload == b"x"
    assert_exact(database, 2)


def assert_written_once(database, node, publisher):
    assert publisher.expect("puback", 60).reason == 0
    assert chunks(database) == COPIES + 3
    assert_exact(database, 1)
    assert stored(node, "locked").take().payload == b"x"


def test_a_lost_connection_repeats_only_the_second_call(database, make_node):
    link = database.link()
    node = make_node(link.config())
    make_audience(database, node)
    publisher = clean(node, "p")
    with locked_row(database):
        publisher.publish("all", "x", 1)
        await_second_call(database)
        link.reset()
    assert_written_once(database, node, publisher)


@pytest.mark.part(name="faults")
def test_a_failover_repeats_only_the_second_call(make_postgresql, make_node):
    server = make_postgresql(standbys=2)
    database = server.database()
    node = make_node(database.config())
    make_audience(database, node)
    publisher = clean(node, "p")
    with locked_row(database):
        publisher.publish("all", "x", 1)
        await_second_call(database)
        server.failover()
    assert_written_once(database, node, publisher)
