"""store.sessions: postgresql, feature by feature, with nodes that lose their data directory."""

import pytest

from kit.node import wait_until
from kit.sessions import clean, offline, owners, stored, wipe
from kit.wire import Closed, Nothing, Wire, connect

pytestmark = pytest.mark.dunlin


def test_nothing_acknowledged_is_lost_with_the_only_node_and_its_disk(database, make_node):
    node = make_node(database.config())
    offline(node, "away", "t/#")
    twice, publisher = stored(node, "twice"), stored(node, "publisher")
    twice.subscribe("t/qos2", 2)
    for n in range(20):
        assert publisher.publish_acked("t/queued", str(n)) == 0
    publisher.publish_acked("state", "on", retain=True)
    publisher.publish_acked("$delayed/3/t/later", "later")
    unreleased = publisher.publish("t/qos2", "once", 2)
    publisher.expect("pubrec")
    in_flight = twice.expect("publish")
    twice.ack("pubrec", in_flight.pid)
    twice.expect("pubrel")
    assert node.api.call("POST", "/api/v1/bans", {"clientId": "thief"})[0] < 300
    wipe(node)
    node.start()

    publisher = stored(node, "publisher")
    assert publisher.connack.session_present
    assert publisher.publish_acked("t/qos2", "once", 2, pid=unreleased, dup=True) == 0
    twice = stored(node, "twice")
    assert twice.expect("pubrel").pid == in_flight.pid
    twice.ack("pubcomp", in_flight.pid)
    twice.expect_nothing()
    away = stored(node, "away")
    expected = [str(n).encode() for n in range(20)] + [b"once", b"later"]
    assert [away.take().payload for _ in expected] == expected
    away.expect_nothing()
    watcher = clean(node, "watcher")
    watcher.subscribe("state")
    assert watcher.take().payload == b"on"
    thief = Wire(node.port, 5)
    thief.send(connect("thief", 5))
    assert thief.expect("connack").reason == 0x8A


def test_a_takeover_resends_with_the_same_packet_identifiers(database, make_cluster):
    n1, n2 = make_cluster(2, database.config()).nodes
    first, publisher = stored(n1, "s"), clean(n2, "p")
    first.subscribe("t", 1)
    for n in range(3):
        publisher.publish_acked("t", str(n))
    sent = [first.expect("publish") for _ in range(3)]
    first.ack("puback", sent[0].pid)
    first.ping()
    second = stored(n2, "s")
    assert second.connack.session_present
    assert [p.reason for p in first.expect_closed()] == [0x8E]
    again = [second.expect("publish") for _ in range(2)]
    assert [(p.pid, p.payload) for p in again] == [(p.pid, p.payload) for p in sent[1:]]
    assert all(p.dup for p in again)


def test_only_clients_that_do_not_return_from_a_dead_node_have_a_will(database, make_cluster):
    n1, n2 = make_cluster(2, database.config()).nodes
    watcher = stored(n2, "watcher")
    watcher.subscribe("will/#", 2)
    clients = [
        stored(n1, name, will={"topic": f"will/{name}", "payload": "gone", "qos": 2})
        for name in ("back", "lost")
    ]
    wipe(n1)
    clients.append(stored(n2, "back"))
    assert clients[-1].connack.session_present
    assert watcher.take().topic == "will/lost"
    watcher.expect_nothing(1.5)


def test_a_returning_client_cannot_cancel_a_partly_published_will(database, make_cluster):
    n1, n2 = make_cluster(2, database.config()).nodes
    watchers = {name: stored(n2, name) for name in ("a", "b")}
    for watcher in watchers.values():
        watcher.subscribe("will", 2)
    by_id = database.sql("SELECT encode(client_id, 'escape') FROM dunlin.session ORDER BY id")
    served, waiting = by_id.split()
    clients = [stored(n1, "device", will={"topic": "will", "payload": "gone", "qos": 2})]
    wipe(n1)
    database.sql(  # the receipt of a node that failed between two inboxes
        "INSERT INTO dunlin.received SELECT d.queue, 0, w.id"
        " FROM dunlin.session d, dunlin.session w"
        f" WHERE d.client_id = 'device' AND w.client_id = '{served}'"
    )
    clients.append(stored(n2, "device"))
    assert clients[-1].connack.session_present
    assert watchers[waiting].take().payload == b"gone"
    watchers[served].expect_nothing()


def test_a_group_keeps_messages_for_the_first_member_that_returns(database, make_cluster):
    n1, n2 = make_cluster(2, database.config()).nodes
    for member in ("a", "b"):
        offline(n1, member, "$share/g/jobs")
    wait_until(lambda: owners(database) == "0", what="both sessions are released")
    publisher = clean(n1, "p")
    for n in range(10):
        assert publisher.publish_acked("jobs", str(n)) == 0
    b = stored(n2, "b")
    assert [int(b.take().payload) for _ in range(10)] == list(range(10))
    b.disconnect()
    visitor = clean(n2, "visitor")
    visitor.subscribe("$share/g/jobs", 1)
    wait_until(lambda: owners(database) == "2", what="only the clean sessions are connected")
    publisher.publish_acked("jobs", "for a clean member")
    assert visitor.take().payload == b"for a clean member"
    stored(n1, "a").expect_nothing()


def test_many_filters_make_few_routes_and_a_broadcast_reaches_all(database, make_node):
    node = make_node(database.config())
    for n in range(40):
        offline(node, f"d{n}", f"dev/{n}/cmd/#")
    assert database.sql("SELECT count(*) FROM dunlin.route") == "17"
    offline(node, "listener", "all")
    database.sql(
        """WITH made AS (
             INSERT INTO dunlin.session(id, queue, stored, expiry_s, expires, client_id)
             SELECT md5(n::text)::uuid, 1000000 + n, true, 600, 'infinity', ''
               FROM generate_series(1, 3000) n
             RETURNING id, queue)
           INSERT INTO dunlin.subscription SELECT b.key, m.id, m.queue, 1, 0, b.filter
             FROM made m, dunlin.subscription b WHERE b.filter = 'all'"""
    )
    publisher = clean(node, "p")
    assert publisher.publish_acked("dev/33/cmd/x", "one") == 0
    assert publisher.publish_acked("dev/77/cmd/x", "nobody") == 0x10
    assert publisher.publish_acked("any/p2p/d33", "direct") == 0
    assert publisher.publish_acked("all", "everybody") == 0
    assert database.sql("SELECT sum(count) FROM dunlin.chunk") == "3003"
    device = stored(node, "d33")
    assert [device.take().payload for _ in range(2)] == [b"one", b"direct"]


@pytest.mark.parametrize(
    "policy, expected", [("drop_new", range(5)), ("drop_oldest", range(7, 12))]
)
def test_a_full_queue_follows_its_policy(database, make_node, policy, expected):
    limits = {"queue_messages_max": 5, "queue_full": policy}
    node = make_node(database.config() | {"limits": limits})
    offline(node, "s", "t")
    wait_until(lambda: owners(database) == "0", what="the session is released")
    publisher = clean(node, "p")
    for n in range(12):
        publisher.publish_acked("t", str(n))
    subscriber = stored(node, "s")
    assert [int(subscriber.take().payload) for _ in expected] == list(expected)
    subscriber.expect_nothing()
    subscriber.disconnect()
    left = "SELECT (SELECT count(*) FROM dunlin.chunk), (SELECT sum(bytes) FROM dunlin.lane)"
    wait_until(lambda: database.sql(left) == "0|0", what=lambda: database.sql(left))


def test_more_messages_than_packet_identifiers_arrive_in_order(database, make_node):
    node = make_node(database.config())
    subscriber, publisher = stored(node, "s"), clean(node, "p")
    subscriber.subscribe("t", 1)
    for begin in range(0, 70_000, 1000):
        for n in range(begin, begin + 1000):
            publisher.publish("t", str(n), 1)
        for n in range(begin, begin + 1000):
            assert int(subscriber.take().payload) == n
        for _ in range(1000):
            publisher.expect("puback")


def test_without_the_database_only_acknowledgements_wait(make_postgresql, make_node):
    server = make_postgresql()
    node = make_node(server.database().config())
    subscriber, publisher = stored(node, "s"), clean(node, "p")
    subscriber.subscribe("t", 1)
    server.kill()
    for n in range(10):  # more reads than limits.batches_outstanding_max
        publisher.publish("t", str(n), 1)
        publisher.ping()
    node.await_log("database_unavailable")
    publisher.publish("t", "telemetry", 0)
    assert subscriber.take().payload == b"telemetry"
    with pytest.raises(Nothing):
        publisher.recv(0.5)
    assert node.api.ready()
    server.start()
    assert [publisher.expect("puback").reason for _ in range(10)] == [0] * 10
    assert [int(subscriber.take().payload) for _ in range(10)] == list(range(10))


def test_a_wrong_password_is_reported_and_not_logged(database, make_node):
    node = make_node(database.config(), start=False)
    node.config["store"]["postgresql"]["url"] = database.url.replace(database.password, "not-it")
    node.launch_only()
    node.await_log("password")
    assert not node.api.ready()
    assert "not-it" not in node.log()
    with pytest.raises((Closed, Nothing, OSError)):
        Wire.open(node.port, "early", timeout=0.5)
