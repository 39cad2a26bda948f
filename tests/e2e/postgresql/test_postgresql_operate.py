"""store.sessions: postgresql for operators: offline sessions, totals, and the database's state."""

from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

import pytest
from kit.browser import Browser
from kit.node import MANY_REACTORS, await_equal, wait_until
from kit.operator import dunlin
from kit.postgresql_nodes import get, troubles
from kit.sessions import clean, offline, owners, stored
from kit.wire import Wire, connect, publish

pytestmark = pytest.mark.dunlin


def listed(node, **query):
    """The clients of all pages."""
    found, place = [], ""
    while True:
        page = get(node, "clients", **query, **{"from": place})
        assert len(page["clients"]) <= query.get("max", 100)
        found += page["clients"]
        if not (place := page["next"]):
            return found


def ids(node, **query):
    return [c["clientId"] for c in listed(node, **query)]


def test_offline_sessions_look_as_in_the_disk_mode(database, make_node):
    def observe(node):
        lamp = stored(node, "lamp/'; --", user="ann")
        lamp.subscribe("home/+/lamp", 1, no_local=True, props={"subscription_id": 7})
        lamp.subscribe("news/#", 0)
        lamp.disconnect()
        offline(node, "worker", "$share/g/jobs/#", 2)
        publisher = clean(node, "p")
        path = "clients/" + quote("lamp/'; --", safe="")
        wait_until(lambda: ids(node, connected="true") == ["p"], what="they have left")
        wait_until(lambda: len(ids(node, connected="false")) == 2, what="they are offline")
        publisher.publish_acked("home/1/lamp", "stale", props={"message_expiry": 1})
        for n in range(3):
            publisher.publish_acked("home/1/lamp", str(n))
        wait_until(lambda: get(node, path)["queuedMessages"] == 3, what="one has expired")
        wait_until(lambda: get(node, path)["dropped"] == 1, what="the sweep")
        seen = [get(node, path)]
        assert seen[0]["queuedBytes"] > 0
        for topic in ("home/2/lamp", "news", "jobs/1/2/3/4/5/6/7/8/9", "x/p2p/worker", "none"):
            seen += listed(node, topic=topic, connected="false")
        for c in seen:
            c["filters"].sort(key=lambda f: f["filter"])
            del c["node"], c["version"], c["queuedBytes"]
            c["lastDropAtMs"] = "lastDropAtMs" in c
        return seen

    seen = observe(make_node(database.config()))
    assert len(seen) == 5
    assert seen == observe(make_node({"store": {"sessions": "disk"}}))


def test_any_node_lists_shows_and_ends_offline_sessions(database, make_cluster):
    first, second = make_cluster(2, database.config()).nodes
    long = ["é" * 100 + suffix for suffix in "abc"]  # alike in the indexed part
    names = [f"dev-{n}" for n in range(7)] + long
    for n, name in enumerate(names):
        client = stored(first, name, user=f"user{n % 2}")
        client.subscribe("all", 1)
        client.disconnect()
    wait_until(lambda: owners(database) == "0", what="all are released")
    online = [stored(first, "dev-on"), clean(second, "p")]
    online[1].publish_acked("all", "x")
    for size in (1, 2, 3, 100):
        assert sorted(ids(second, max=size)) == sorted([*names, "dev-on", "p"])
    assert ids(second, prefix="dev", connected="false", max=2) == names[:7]
    assert ids(second, prefix=long[1]) == [long[1]]
    assert ids(second, userName="user1", prefix="dev", max=1) == ["dev-1", "dev-3", "dev-5"]
    assert ids(second, contains="v-4") == ["dev-4"]
    assert sorted(ids(second, topic="all", max=3)) == sorted(names)
    assert ids(second, listener="tcp", prefix="dev") == ["dev-on"]
    assert second.api.get("/api/v1/clients?from=offline/xyz")[0] == 400
    assert get(second, "clients/dev-on")["node"] == "n1"

    assert "1 messages" in dunlin(second, "clients", "show", "dev-3")[1]
    assert "dev-6" in dunlin(second, "subscribers", "all")[1]
    assert "not connected" in dunlin(second, "clients", "disconnect", "dev-3")[1]
    for name in ("dev-3", "dev-on"):
        assert dunlin(second, "clients", "end", name)[0] == 0
        assert first.api.get(f"/api/v1/clients/{name}")[0] == 404
        assert not stored(first, name).connack.session_present
    assert dunlin(second, "clients", "end", "nobody")[0] == 1


def test_the_gauges_of_all_nodes_add_up(database, make_cluster):
    nodes = make_cluster(2, database.config()).nodes
    for n in range(3):
        offline(nodes[n % 2], f"dev-{n}", "t")
    offline(nodes[0], "worker", "$share/g/t")
    online = stored(nodes[1], "online")
    online.subscribe("other", 1)
    for topic in ("t", "t", "$delayed/600/t"):
        online.publish_acked(topic, "x")
    expected = {"sessions": 5, "subscriptions": 5, "messages_queued": 8, "delayed_messages": 1}

    def sums():
        all_metrics = [node.api.metrics() for node in nodes if node.running()]
        return {name: sum(m[f"dunlin_{name}", ()] for m in all_metrics) for name in expected}

    wait_until(lambda: sums() == expected, what=sums)
    await_equal(lambda: get(nodes[0], "node", cluster="true")["cluster"]["sessions"], 5)
    text = "4 offline sessions, 8 queued and 1 delayed messages"
    for node in nodes:
        wait_until(lambda node=node: text in dunlin(node, "status")[1], what=text)
    max(nodes, key=lambda node: get(node, "node")["sessions"]).stop()
    wait_until(lambda: sums() == expected, what=sums)


def test_searches_and_counts_go_on_over_many_slices(database, make_node):
    node = make_node(database.config())
    database.sql(
        """INSERT INTO dunlin.session(id, queue, stored, expires, client_id, will)
           SELECT md5(n::text)::uuid, -n, true, 'infinity', ('d' || n)::bytea,
           repeat('x', 1000)::bytea FROM generate_series(1, 25000) n"""
    )
    assert int(database.sql("SELECT pg_relation_size('dunlin.session') / 8192")) > 2048
    assert ids(node, contains="9999") == ["d19999", "d9999"]

    def counted():
        database.sql("UPDATE dunlin.census SET due = now()")  # a slow slice postpones the next one
        return get(node, "node")["sessions"] == 25000

    wait_until(counted, 40, lambda: get(node, "node"), every=1)


def test_the_console_shows_the_database_and_ends_a_session(database, make_node, tmp_path, chromium):
    node = make_node(database.config())
    offline(node, "sleeper", "home/lamp")
    clean(node, "p").publish_acked("home/lamp", "on")
    with Browser(chromium, tmp_path / "profile") as page:
        page.open(f"http://127.0.0.1:{node.http_port}/")
        for text in ("no synchronous standby", "Commit latency", "Oldest snapshot"):
            page.see(text)
        page.click("Clients")
        page.click("sleeper")
        page.see("Offline, with 1 queued message")
        page.see("home/lamp")
        page.click("Delete session")
        page.see("1 queued or unacknowledged message")
        page.click("Delete session")
        page.see("This client has no session")
        assert page.failed_requests == []
    assert not stored(node, "sleeper").connack.session_present


def test_a_full_database_rejects_messages_until_a_queue_is_drained(database, make_node):
    node = make_node(database.config(bytes_max=10_000))
    offline(node, "s", "t")
    publisher = clean(node, "p")
    assert publisher.publish_acked("t", "x" * 10_000) == 0
    wait_until(lambda: "store.postgresql.bytes_max" in troubles(node), what="it is full")
    assert publisher.publish_acked("t", "rejected") == 0x97
    assert publisher.publish_acked("$delayed/1/t", "rejected") == 0x97
    node.await_log("database_full")
    subscriber = Wire.open(node.port, "s", 5, clean=False, props={"session_expiry": 600})
    assert len(subscriber.take().payload) == 10_000
    wait_until(lambda: "bytes_max" not in troubles(node), what="there is room")
    assert publisher.publish_acked("t", "accepted") == 0
    assert subscriber.take().payload == b"accepted"


def test_the_limits_of_offline_sessions_and_delayed_messages_hold(database, make_node):
    limits = {"offline_sessions_max": 2, "delayed_messages_max": 2}
    node = make_node(database.config() | MANY_REACTORS | {"limits": limits})
    publisher = clean(node, "p")
    for name in ("a", "b"):
        offline(node, name, "t")
        assert publisher.publish_acked("$delayed/600/t", name) == 0

    def counted():
        totals = get(node, "node")["database"]
        return int(totals["offlineSessions"]), int(totals["delayedMessages"])

    wait_until(lambda: counted() == (2, 2), what="they are counted")
    retained = (publish(f"r/{n}", "x", 5, 1, n, retain=True) for n in range(1, 9))
    publisher.send(publish("$delayed/600/t", "one too many", 5, 1, 9) + b"".join(retained))
    assert [publisher.expect("puback").reason == 0x97 for _ in range(9)] == [True] + [False] * 8
    offline(node, "c", "t")
    stored(node, "a").disconnect()
    wait_until(lambda: ids(node, connected="true") == ["p"], what="they have left")
    assert [stored(node, name).connack.session_present for name in "abc"] == [True, True, False]


def test_a_reconnect_does_not_cancel_the_end_of_a_session(database, make_node):
    node = make_node(database.config())
    client, again = stored(node, "s"), Wire(node.port, 5, timeout=30)
    client.subscribe("t", 1)
    # The release waits for this lock, and the operator's request for the release.
    with ThreadPoolExecutor() as pool:
        with database.server.psql(database.name) as locker:
            lock = "BEGIN; SELECT 'locked' FROM dunlin.session FOR UPDATE;"
            print(lock, file=locker.stdin, flush=True)
            assert locker.stdout.readline() == "locked\n"
            pool.submit(dunlin, node, "clients", "end", "s")
            client.expect_closed()
            again.send(connect("s", 5, clean=False, props={"session_expiry": 60}))
            again.expect_nothing()
        assert not again.expect("connack").session_present
