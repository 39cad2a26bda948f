"""Calls that would exceed the server's statement_timeout on every attempt."""

import pytest
from kit.bursts import burst, numbered
from kit.node import wait_until
from kit.postgresql_tables import slow_down
from kit.sessions import STORED, clean, offline, owners, stored
from kit.wire import Wire, connect, subscribe

pytestmark = pytest.mark.dunlin


@pytest.fixture
def node(database, make_node):
    database.sql(f"ALTER ROLE {database.name} SET statement_timeout = '1s'")
    return make_node(database.config())


def test_subscriptions_and_retained_messages_are_divided(database, node):
    slow_down(database, "INSERT", "subscription", 0.1)
    slow_down(database, "INSERT", "retained", 0.1)
    topics = [f"t/a/{n}" for n in range(11)]
    burst(clean(node, "p"), [(t, "x") for t in topics], retain=True)
    client = stored(node, "s")
    client.send(subscribe(1, [(t, 1 | 2 << 4) for t in topics], 5))
    assert list(client.expect("suback").codes) == [1] * 11
    for table in ("subscription", "retained"):
        assert database.sql(f"SELECT count(*) FROM dunlin.{table}") == "11"
    node.await_log("57014")


def test_a_broadcast_is_divided(database, node):
    clients = [stored(node, f"s{n}") for n in range(12)]
    for n, client in enumerate(clients):
        client.subscribe("t" if n % 4 else f"$share/g{n}/t", 1)
    slow_down(database, "INSERT", "chunk", 0.1)
    publisher = clean(node, "p")
    for payload in (b"stored once" * 5000, b"copied"):
        assert publisher.publish_acked("t", payload) == 0
        assert all(client.take().payload == payload for client in clients)


def test_claims_and_releases_are_divided_while_the_sweep_takes_wills(database, node):
    watcher = clean(node, "watcher")
    watcher.subscribe("will", 1)
    slow_down(database, "INSERT OR UPDATE OF resume", "session", 0.1, "NEW.will IS NOT NULL")
    clients = [Wire(node.port, 5, timeout=60) for _ in range(24)]
    for n, client in enumerate(clients):
        will = {"topic": "will", "payload": str(n), "qos": 1, "props": {"will_delay": 1}}
        client.send(connect(f"c{n}", 5, will=will, **STORED))
    assert all(client.expect("connack").reason == 0 for client in clients)
    for client in clients:
        client.close()
    assert sorted(int(watcher.take().payload) for _ in clients) == list(range(24))
    wait_until(lambda: owners(database) == "1", what="all are released")


def test_qos_2_arrives_once_if_the_node_fails_between_the_halves(database, node):
    for name in "ab":
        offline(node, name, "t")
    last = database.sql("SELECT queue FROM dunlin.session ORDER BY id DESC LIMIT 1")
    slow_down(database, "INSERT", "chunk", 2, f"NEW.queue = {last}")
    publisher = stored(node, "p")
    pid = publisher.publish("t", "once", 2)
    wait_until(lambda: database.sql("SELECT count(*) FROM dunlin.chunk") == "1", what="a half")
    node.kill9()
    database.sql("DROP FUNCTION public.slow CASCADE")
    node.start()
    publisher = stored(node, "p")
    assert publisher.publish_acked("t", "once", 2, pid=pid, dup=True) == 0
    assert publisher.publish_acked("t", "end") == 0
    for name in "ab":
        client = stored(node, name)
        assert [client.take().payload for _ in range(2)] == [b"once", b"end"]


def test_a_member_returns_its_window_with_one_update_of_the_group(database, node):
    offline(node, "away", "$share/g/t")
    member = clean(node, "member")
    member.subscribe("$share/g/t", 1)
    burst(clean(node, "p"), numbered("t", 200))
    for _ in range(200):
        member.expect("publish")
    slow_down(database, "UPDATE", "session", 0.01, "NEW.client_id IS NULL")
    member.close()
    left = "SELECT count(*) FROM dunlin.session WHERE client_id = 'member'"
    wait_until(lambda: database.sql(left) == "0", what="the member is released")
    away = stored(node, "away")
    assert [int(away.take().payload) for _ in range(200)] == list(range(200))


@pytest.mark.parametrize("policy, first", [("drop_new", 0), ("drop_oldest", 190)])
def test_a_burst_for_a_full_group_updates_it_once(database, make_node, policy, first):
    database.sql(f"ALTER ROLE {database.name} SET statement_timeout = '1s'")
    limits = {"queue_messages_max": 10, "queue_full": policy}
    node = make_node(database.config() | {"limits": limits})
    offline(node, "away", "$share/g/t")
    wait_until(lambda: owners(database) == "0", what="the member is released")
    slow_down(database, "UPDATE", "session", 0.08, "NEW.client_id IS NULL")
    burst(clean(node, "p"), numbered("t", 200))
    away = stored(node, "away")
    assert [int(away.take().payload) for _ in range(10)] == list(range(first, first + 10))


def test_a_release_leaves_finished_messages_to_the_next_owner(database, node):
    offline(node, "s", "t")
    assert clean(node, "p").publish_acked("t", "x") == 0
    database.sql("""
        INSERT INTO dunlin.chunk(queue, last, expires_ms, count, size, messages)
          SELECT queue, n, expires_ms, count, size, messages
            FROM dunlin.chunk, generate_series(2, 400) n;
        UPDATE dunlin.session SET next = 400, messages = 400, bytes = bytes * 400 WHERE stored""")
    client = stored(node, "s")
    pids = [client.expect("publish").pid for _ in range(400)]
    slow_down(database, "DELETE", "chunk", 0.006)
    for pid in pids[1::2]:
        client.ack("puback", pid)
    client.ping()
    client.disconnect()
    client = stored(node, "s")
    assert [client.expect("publish").pid for _ in range(200)] == pids[::2]
