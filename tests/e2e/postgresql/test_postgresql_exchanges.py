"""store.sessions: postgresql: interrupted QoS 2 exchanges, and bounds on greedy clients."""

import signal

import pytest
from kit.node import wait_until
from kit.sessions import STORED, clean, offline, stored, wipe
from kit.wire import Wire, ack, connect, publish, subscribe

pytestmark = pytest.mark.dunlin


def queued(database, client_id):
    return int(database.sql(f"SELECT messages FROM dunlin.session WHERE client_id = '{client_id}'"))


def test_a_refused_message_that_mqtt_3_repeats_enters_an_inbox_once(database, make_node):
    node = make_node(database.config() | {"limits": {"retained_messages_max": 1}})
    offline(node, "s", "t", 2)
    clean(node, "other").publish_acked("kept", "x", retain=True)
    for attempt in range(3):
        publisher = Wire.open(node.port, "p", 4, clean=False)
        publisher.publish("t", "once", 2, retain=True, pid=1, dup=attempt > 0)
        publisher.expect_closed()
    wait_until(
        lambda: database.sql("SELECT count(*) FROM dunlin.received") == "1", what="a receipt"
    )
    Wire.open(node.port, "p", 4, clean=False).publish_acked("t", "last", 2, pid=2)
    subscriber = stored(node, "s")
    assert [subscriber.take().payload for _ in range(2)] == [b"once", b"last"]


def test_a_pubrec_that_precedes_the_retransmission_is_not_released(database, make_node):
    node = make_node(database.config())
    subscriber = stored(node, "s")
    subscriber.subscribe("t", 2)
    clean(node, "p").publish_acked("t", "once", 2)
    pid = subscriber.expect("publish").pid
    subscriber.close()
    subscriber = Wire(node.port, 5)
    subscriber.send(connect("s", 5, **STORED) + ack("pubrec", pid))
    subscriber.expect("connack")
    assert subscriber.expect("publish").pid == pid  # after a PUBREL, this would be a new message


def test_a_refused_repetition_leaves_no_receipt_for_the_next_message(database, make_node):
    node = make_node(database.config())
    offline(node, "s", "t", 2)
    publisher = stored(node, "p")
    publisher.publish("t", "a long message", 2, pid=1)
    publisher.expect("pubrec")
    wipe(node)
    node.config["limits"] = {"payload_bytes_max": 8}
    node.start()
    publisher = stored(node, "p")
    publisher.publish_acked("t", "a long message", 2, pid=1, dup=True)
    for pid, payload in [(1, "new"), (2, "last")]:
        assert publisher.publish_acked("t", payload, 2, pid=pid) == 0
    subscriber = stored(node, "s")
    assert [subscriber.take().payload for _ in range(3)] == [b"a long message", b"new", b"last"]


def retain(node, count):
    publisher = clean(node, "retainer")
    for first in range(0, count, 500):
        publisher.send(b"".join(publish(f"r/x/{first + n}", "x", 5, 1, n + 1, retain=True)
                                for n in range(500)))  # fmt: skip
        assert all(publisher.expect("puback").reason < 0x80 for _ in range(500))


def test_retained_messages_enter_an_inbox_as_its_client_takes_them(database, make_node):
    node = make_node(database.config())
    retain(node, 3000)
    subscriber = Wire.open(
        node.port, "s", 5, clean=False, props={"session_expiry": 60, "receive_maximum": 1}
    )
    subscriber.subscribe("r/x/#", 1)
    topics = set()
    for n in range(3000):
        topics.add(subscriber.take().topic)
        assert n % 500 or queued(database, "s") < 2000 + n
    assert len(topics) == 3000


def test_a_live_message_beside_a_page_of_retained_ones_arrives_once(database, make_node):
    limits = {"receivers_at_once_max": 1}
    node = make_node(database.config() | {"limits": limits, "node": {"reactors": 1}})
    retain(node, 5000)
    others = [clean(node, f"other{n}") for n in range(30)]
    subscriber, publisher = stored(node, "s"), clean(node, "p")
    for client in [*others, subscriber]:
        client.subscribe("live", 1 if client is subscriber else 0)
    subscriber.subscribe("r/x/#", 0)
    for n in range(500):
        publisher.publish("live", str(n), 1)
        if n % 10 == 0:
            subscriber.send(subscribe(n + 100, [("r/x/1/#", 1), (f"r/x/{n}", 1)], 5))
    live = []
    while live[-1:] != [499]:
        if (p := subscriber.recv()).kind == "publish" and p.qos == 1:
            subscriber.ack("puback", p.pid)
            live += [int(p.payload)] if p.topic == "live" else []
    assert live == list(range(500))


def test_a_client_is_not_read_while_many_subscriptions_await_the_database(database, make_node):
    link = database.link()
    node = make_node(link.config())
    client = stored(node, "s")
    link.cut()
    client.send(b"".join(subscribe(n, [("t/" + "x" * 30, 1)], 5) for n in range(1, 5001)))

    def read():
        return node.api.metrics()["dunlin_packets_received_total", (("type", "subscribe"),)]

    wait_until(lambda: read() >= 1000, what=read)
    client.expect_nothing()
    assert read() < 3000
    link.heal()
    assert {client.expect("suback").pid for _ in range(5000)} == set(range(1, 5001))


def test_a_broadcast_that_exceeds_one_poll_reaches_every_session(database, make_node):
    node = make_node(database.config())
    subscribers = [stored(node, f"s{n}") for n in range(50)]
    for client in subscribers:
        client.subscribe("firmware", 1)
    publisher, image = clean(node, "p"), bytes(range(256)) * 3900
    for payload in (image, b"after"):
        publisher.publish_acked("firmware", payload)
    for client in subscribers:
        assert [client.take().payload for _ in range(2)] == [image, b"after"]


def test_members_that_come_and_go_do_not_deadlock_with_their_groups(database, make_cluster):
    config = database.config() | {"topics": {"shared_strategy": "hash_topic"}}
    nodes = make_cluster(2, config).nodes
    publisher, groups = clean(nodes[0], "p"), [(f"$share/g{n}/jobs/#", 1) for n in range(4)]
    for group, _ in groups:
        offline(nodes[0], "absent", group)
    for turn in range(8):
        members = [stored(nodes[(n + turn) % 2], f"m{n}") for n in range(6)]
        for n, member in enumerate(members):
            publisher.send(b"".join(publish(f"jobs/{k}", "x", 5, 1, k + 1) for k in range(50)))
            member.send(subscribe(1, groups[:: 1 if n % 2 else -1], 5))
            assert all(publisher.expect("puback").reason < 0x80 for _ in range(50))
        for member in members:
            member.close()
    for node in nodes:
        node.stop()
    backends = f"SELECT count(*) FROM pg_stat_activity WHERE usename = '{database.name}'"
    wait_until(lambda: database.server.sql(backends) == "0", what="they have reported")
    deadlocks = f"SELECT deadlocks FROM pg_stat_database WHERE datname = '{database.name}'"
    assert database.server.sql(deadlocks) == "0"


def test_a_connect_that_was_abandoned_at_a_paused_node_takes_nothing_over(database, make_cluster):
    n1, n2 = make_cluster(2, database.config()).nodes
    current = stored(n2, "device")
    n1.process.send_signal(signal.SIGSTOP)
    abandoned = Wire(n1.port, 5)
    abandoned.send(connect("device", 5, **STORED))
    abandoned.close()
    n1.process.send_signal(signal.SIGCONT)
    stored(n1, "later")
    current.expect_nothing()
    current.ping()


def test_a_client_may_publish_and_close_without_waiting_for_connack(database, make_node):
    node = make_node(database.config())
    subscriber = stored(node, "s")
    subscriber.subscribe("t", 1)
    for n in range(10):
        hasty = Wire(node.port, 5)
        hasty.send(connect(f"hasty{n}", 5) + publish("t", str(n), 5, 1, 1))
        hasty.close()
        assert subscriber.take().payload == str(n).encode()
