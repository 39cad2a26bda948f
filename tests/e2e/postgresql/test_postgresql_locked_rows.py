"""A large append leaves locked rows, groups and QoS 2 receipts to a second call."""

import contextlib
import os

import pytest

from kit.node import wait_until
from kit.postgresql_nodes import member
from kit.postgresql_tables import copy_session, dropped
from kit.sessions import clean, offline, stored
from kit.wire import publish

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


def publish_with_broadcast(publisher, topic, payloads, qos):
    """In one write, so that they share an append. The broadcast has the packet identifier 1."""
    messages = [("all", b"broadcast", 1), *((topic, payload, qos) for payload in payloads)]
    publisher.send(b"".join(publish(t, p, 5, q, publisher.next_pid()) for t, p, q in messages))


def length(database, client_id):
    """Of a session's queue, or with None of the group's."""
    name = f"= '{client_id}'" if client_id else "IS NULL"
    return int(database.sql(f"SELECT messages FROM dunlin.session WHERE client_id {name}"))


@pytest.mark.parametrize("program", [None, RELEASED][: 1 + bool(RELEASED)])
def test_a_connected_worker_gets_the_messages_of_the_second_call_in_order(
    database, make_node, program
):
    near = member(make_node, "n1", database.config()).await_ready()
    far = member(make_node, "n2", database.config(), program).await_ready()
    make_audience(database, near)
    worker, publisher = stored(far, "worker"), clean(near, "p")
    worker.subscribe("$share/g/jobs", 1)
    jobs = [b"%d" % n for n in range(20)]
    with locked_row(database):
        publish_with_broadcast(publisher, "jobs", jobs[:10], 1)
        await_second_call(database)
        publish_with_broadcast(publisher, "jobs", jobs[10:], 1)
        publisher.ping()
        worker.ping()
    assert [publisher.expect("puback").reason for _ in range(22)] == [0] * 22
    assert [worker.take().payload for _ in jobs] == jobs


@pytest.mark.parametrize("drops", [False, True])
def test_a_group_that_the_second_call_fills(database, make_node, drops):
    group = {"group": "g", "filters": ["jobs"], "queue_messages_max": 10}
    group |= {"when_blocked": "drop"} if drops else {}
    node = make_node(database.config() | {"topics": {"shared_groups": [group]}})
    offline(node, "observer", "jobs")
    make_audience(database, node)
    publisher = clean(node, "p")
    with locked_row(database):
        publish_with_broadcast(publisher, "jobs", [b"job"] * 12, 1)
        await_second_call(database)
    assert [publisher.expect("puback").reason for _ in range(13)] == [0] * 13
    assert (length(database, None), dropped(node)) == ((10, 2) if drops else (12, 0))
    if not drops:
        wait_until(lambda: publisher.publish_acked("jobs", "job") == 0x97, what="a refusal")
        assert length(database, "observer") == length(database, None)


@pytest.mark.parametrize("fault", ["crash", "crash-and-commit", "lost-connection"])
def test_qos_2_arrives_once_after_a_fault_between_the_calls(database, make_node, fault):
    link = database.link()
    node = make_node(link.config(lease_ms=2000))
    offline(node, "exact", "once", 2)
    make_audience(database, node)
    publisher = stored(node, "p")
    with locked_row(database):
        publish_with_broadcast(publisher, "once", [b"x"], 2)
        await_second_call(database)
        publisher.ping()
        assert length(database, "exact") == 0
        assert database.sql("SELECT count(*) FROM dunlin.received") == "0"
        if fault == "lost-connection":
            link.reset()
        else:
            node.kill9()
        if fault == "crash":
            database.sql(f"SELECT pg_terminate_backend(pid, 10000) FROM ({WAITING}) w")
    if fault == "lost-connection":
        assert publisher.expect("puback", 60).reason == publisher.expect("pubrec").reason == 0
    else:
        assert stored(node.start(), "p").publish_acked("once", "x", 2, pid=2, dup=True) == 0
    assert length(database, "exact") == 1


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
