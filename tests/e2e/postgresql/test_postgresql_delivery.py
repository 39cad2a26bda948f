"""store.sessions: postgresql under load: order, backpressure, broadcasts and group strategies."""

import time

import pytest

from kit.bursts import burst, numbered, take_from_all
from kit.node import MANY_REACTORS, wait_until
from kit.sessions import clean, offline, owners, stored
from kit.wire import Wire, ack, connect, packet, publish

pytestmark = pytest.mark.dunlin


def test_a_publisher_keeps_its_order_across_topics(database, make_node):
    node = make_node(database.config() | MANY_REACTORS)
    subscriber, publisher = stored(node, "s"), clean(node, "p")
    subscriber.subscribe("t/#", 1)
    topics = [f"t/{n}" if n % 5 else f"t{n}/p2p/s" for n in range(40)]
    publisher.send(b"".join(publish(t, t, 5, 1, n) for n, t in enumerate(topics, 1)))
    assert [subscriber.take().payload.decode() for _ in topics] == topics


def test_making_room_keeps_the_rest_of_a_chunk_that_was_read_in_part(database, make_node):
    node = make_node(database.config() | {"limits": {"queue_messages_max": 12}})
    offline(node, "s", "t")
    publisher = clean(node, "p")
    publisher.send(b"".join(publish("t", str(n), 5, 1, n + 1) for n in range(10)))
    assert [publisher.expect("puback").reason for _ in range(10)] == [0] * 10
    subscriber = Wire(node.port, 5)
    properties = {"session_expiry": 60, "receive_maximum": 5}
    subscriber.send(connect("s", 5, clean=False, props=properties))
    subscriber.expect("connack")
    first = [subscriber.expect("publish") for _ in range(5)]
    subscriber.send(b"".join(ack("puback", p.pid) for p in first) + packet("disconnect", 0, b""))
    positions = "SELECT acked, sent FROM dunlin.session WHERE client_id = 's' AND node IS NULL"
    wait_until(lambda: database.sql(positions) == "5|5", what=lambda: database.sql(positions))
    for _ in range(2):
        publisher.publish_acked("t", "stale", props={"message_expiry": 1})
    time.sleep(1.1)
    publisher.publish_acked("t", "10")
    subscriber = stored(node, "s")
    assert [int(subscriber.take().payload) for _ in range(6)] == list(range(5, 11))


def test_a_plan_made_for_an_empty_table_does_not_scan_it(database, make_node):
    node = make_node(database.config())
    database.sql("VACUUM ANALYZE")
    subscriber, publisher = stored(node, "s"), clean(node, "p")
    subscriber.subscribe("t", 1)

    def exchange(number):
        publisher.publish_acked("t", "x")
        subscriber.take()
        acked = "SELECT acked FROM dunlin.session WHERE client_id = 's'"
        wait_until(lambda: database.sql(acked) == str(number), what="its chunk is deleted")

    exchange(1)  # the plans are cached now
    database.sql("""INSERT INTO dunlin.chunk(queue, last, expires_ms, count, size, messages)
                    SELECT -n, 1, 0, 1, 0, '' FROM generate_series(1, 5000) n""")
    exchange(2)
    assert 2 <= entries_read(database, node, "chunk_pkey") < 1000


def entries_read(database, node, index):
    node.stop()
    backends = f"SELECT count(*) FROM pg_stat_activity WHERE usename = '{database.name}'"
    wait_until(lambda: database.server.sql(backends) == "0", what="they have reported")
    read = f"SELECT idx_tup_read FROM pg_stat_user_indexes WHERE indexrelname = '{index}'"
    return int(database.sql(read))


@pytest.mark.parametrize("strategy", ["round_robin", "hash_topic"])
def test_a_plan_made_for_one_message_moves_a_backlog_in_one_pass(database, make_node, strategy):
    node = make_node(database.config() | {"topics": {"shared_strategy": strategy}})
    offline(node, "away", "$share/g/t")
    publisher = clean(node, "p")
    assert publisher.publish_acked("t", "x") == 0
    database.sql("VACUUM ANALYZE dunlin.chunk")
    for more in (0, 400):
        burst(publisher, numbered("t", more))
        member = clean(node, "member")
        member.subscribe("$share/g/t", 1)
        for _ in range(1 + more):
            member.expect("publish")
        member.close()
        wait_until(lambda: owners(database) == "1", what="the messages have returned")
    assert 400 <= entries_read(database, node, "chunk_pkey") < 10_000


def test_a_plan_made_for_one_receipt_finds_each_of_many_directly(database, make_node):
    node = make_node(database.config())
    offline(node, "away", "t")
    publisher = stored(node, "p")
    publisher.publish("t", "x", 2)
    publisher.expect("pubrec")
    database.sql("VACUUM ANALYZE dunlin.received")
    for count in (1, 400):
        pids = [publisher.publish("t", "x", 2, pid=2 + n) for n in range(count)]
        assert [publisher.expect("pubrec").pid for _ in pids] == pids
        publisher = stored(node, "p")
        publisher.send(b"".join(ack("pubrel", pid, 5) for pid in pids))
        assert all(publisher.expect("pubcomp").reason == 0 for _ in pids)
    assert 400 <= entries_read(database, node, "received_pkey") < 10_000


def test_publishers_of_a_crowded_queue_wait_while_its_client_makes_progress(database, make_node):
    limits = {"queue_messages_max": 20, "slow_grace_ms": 4000}
    node = make_node(database.config() | {"limits": limits})
    offline(node, "other", "other")
    subscriber, publisher, bystander = stored(node, "s"), clean(node, "p"), clean(node, "b")
    subscriber.subscribe("t", 1)
    for n in range(15):  # without progress it counts as stuck, and nobody waits for it
        publisher.publish("t", str(n), 1)
        assert publisher.recv(3).kind == "puback"
    subscriber.take()
    progress = "SELECT acked FROM dunlin.session WHERE client_id = 's'"
    wait_until(lambda: database.sql(progress) == "1", what="the acknowledgement is stored")
    publisher.publish("t", "15", 1)
    assert [int(subscriber.expect("publish").payload) for _ in range(15)] == list(range(1, 16))
    assert bystander.publish_acked("other", "x") == 0
    publisher.expect_nothing(0.3)
    assert publisher.expect("puback").reason == 0


def test_a_large_broadcast_is_stored_once_until_the_last_session_has_it(database, make_cluster):
    n1, n2 = make_cluster(2, database.config()).nodes
    for n in range(5):
        offline(n1, f"away{n}", "firmware/#")
    online = [stored(node, f"at-{node.port}") for node in (n1, n2)]
    for client in online:
        client.subscribe("firmware/#", 1)
    image = bytes(range(256)) * 800
    publisher = clean(n1, "p")
    publisher.publish_acked("firmware/1", image)
    sizes = """SELECT (SELECT count(*) FROM dunlin.body),
                      (SELECT sum(length(messages)) < 100 FROM dunlin.chunk)"""
    assert database.sql(sizes) == "1|t"
    for payload in (b"before", image[::-1], b"after"):  # these may share a chunk
        publisher.publish("firmware/2", payload, 1)
    expected = [image, b"before", image[::-1], b"after"]
    for client in online:
        assert [client.take().payload for _ in expected] == expected
    swept = "SELECT count(*) FROM dunlin.body WHERE due <= now()"
    wait_until(lambda: database.sql(swept) == "0", what="the sweep has looked at the bodies")
    for n in range(5):
        client = stored(n2, f"away{n}")
        assert [client.take().payload for _ in expected] == expected
        client.disconnect()
    left = """UPDATE dunlin.body SET due = now() WHERE due > now();
              SELECT (SELECT count(*) FROM dunlin.body), (SELECT sum(bytes) FROM dunlin.lane)"""
    wait_until(lambda: database.sql(left) == "0|0", what=lambda: database.sql(left), every=0.5)


@pytest.mark.parametrize("strategy", ["hash_topic", "hash_client", "sticky"])
def test_a_strategy_keeps_related_messages_with_one_member(database, make_cluster, strategy):
    config = database.config() | {"topics": {"shared_strategy": strategy}}
    n1, n2 = make_cluster(2, config).nodes
    offline(n1, "absent", "$share/g/jobs/#")
    members = [stored(n1, "a"), stored(n2, "b"), clean(n2, "c")]
    for number, member in enumerate(members, 300):
        member.subscribe("$share/g/jobs/#", 1, props={"subscription_id": number})
    wait_until(lambda: owners(database) == "3", what="the absent member is released")
    keys, rounds = range(24), range(5)
    by_client = strategy == "hash_client"
    publishers = [clean((n1, n2)[key % 2], f"p{key}") for key in keys]
    for n in rounds:
        for key in keys:
            publishers[key].publish(f"jobs/{n if by_client else key}", f"{key} {n}", 1)
    got = take_from_all(members, len(keys) * len(rounds))
    for number, messages in enumerate(got, 300):
        assert all(m.props["subscription_id"] == [number] for m in messages)
        pairs = [tuple(map(int, m.payload.split())) for m in messages]
        for key in {key for key, _ in pairs}:
            assert [n for k, n in pairs if k == key] == list(rounds)
    assert [bool(messages) for messages in got] == [True, *[strategy != "sticky"] * 2]
