"""What an operator sees of drops and problems is true, in both deployments and from any node."""

import re
from types import SimpleNamespace

import pytest
from kit.deployment import both_clusters
from kit.node import await_equal, free_ports, wait_until
from kit.operator import dunlin
from kit.postgresql_nodes import get
from kit.sessions import clean, offline, stored
from kit.wire import Wire, ack, packet

pytestmark = pytest.mark.dunlin


def with_limits(deploy, **limits):
    """Clients connect to `home`, and the operator asks `other`."""
    nodes = deploy({"limits": limits})
    return SimpleNamespace(nodes=nodes, home=nodes[0], other=nodes[-1])


def session(node, client_id, **props):
    props = {"session_expiry": 600} | props
    return Wire.open(node.port, client_id, 5, timeout=30, clean=False, props=props)


def await_offline(node, client_id):
    """With PostgreSQL, a list can miss the session until its node has released it."""
    in_database = node.config.get("store", {}).get("sessions") == "postgresql"

    def is_offline():
        offline = get(node, "clients", connected="false")["clients"]
        return client_id in [c["clientId"] for c in offline if not (in_database and c["node"])]

    wait_until(is_offline, what="it is offline")


def events(node, client_id, what):
    return [e for e in get(node, f"clients/{client_id}/events")["events"] if e["what"] == what]


def drops(node, client_id):
    found = {}
    for e in events(node, client_id, "messages_dropped"):
        found[e["reason"]] = found.get(e["reason"], 0) + e["count"]
    return found


def metric(nodes, name):
    lines = (line for node in nodes for line in node.api.get("/metrics")[1].splitlines())
    return sum(int(line.split()[-1]) for line in lines if line.startswith(name))


def test_a_session_keeps_its_drops_with_their_reasons(deploy):
    d = with_limits(deploy, queue_messages_max=3)
    offline(d.home, "lamp", "t")
    await_offline(d.other, "lamp")
    publisher = clean(d.other, "p")
    for payload in ("x" * 500, "a", "b", *"1234"):
        assert publisher.publish_acked("t", payload) == 0
    d.other.await_log("messages_dropped client_id=lamp reason=queue_full")
    await_equal(lambda: drops(d.home, "lamp"), {"queue_full": 4})
    await_equal(lambda: get(d.home, "clients/lamp")["dropped"], 4)
    shown = get(d.home, "clients/lamp")
    assert shown["lastDropReason"] == "queue_full"

    def ranking():
        worst = get(d.other, "slow-subscribers", by="dropped")["subscribers"]
        return [(s["clientId"], s["dropped"], s["address"] != "") for s in worst]

    assert ranking() == [("lamp", 4, False)]
    lamp = session(d.home, "lamp", maximum_packet_size=200)
    assert [lamp.take().payload for _ in "ab"] == [b"a", b"b"]
    await_equal(ranking, [("lamp", 5, True)])
    lamp.disconnect()
    lamp = stored(d.home, "lamp")
    assert drops(d.other, "lamp") == {"queue_full": 4, "too_large": 1}
    for later in (get(d.other, "clients/lamp"), get(d.other, "clients/lamp/events")):
        assert (later["dropped"], later["lastDropReason"]) == (5, "too_large")
        assert later["lastDropAtMs"] > shown["lastDropAtMs"]
    assert ranking() == [("lamp", 5, True)]
    for command in ("show", "events"):
        assert "5 messages, last: too_large at" in dunlin(d.other, "clients", command, "lamp")[1]

    lamp = clean(d.home, "lamp", props={"session_expiry": 600})
    assert get(d.other, "clients/lamp")["dropped"] == 0 and ranking() == []
    await_equal(lambda: drops(d.other, "lamp"), {"queue_full": 4, "too_large": 1})


def test_a_client_with_drops_acknowledges_and_disconnects_in_one_segment(deploy):
    d = with_limits(deploy, queue_messages_max=1)
    offline(d.home, "lamp", "t")
    await_offline(d.other, "lamp")
    publisher = clean(d.other, "p")
    for payload in "ab":
        publisher.publish_acked("t", payload)
    lamp = session(d.home, "lamp")
    puback = ack("puback", lamp.expect("publish").pid)
    lamp.send(puback + packet("disconnect", 0, b""))
    lamp.expect_closed()
    session(d.home, "lamp").ping()


def test_an_expired_message_is_a_drop_of_its_session(deploy):
    d = with_limits(deploy)
    offline(d.home, "lamp", "t")
    publisher = clean(d.home, "p")
    publisher.publish_acked("t", "stale", props={"message_expiry": 2})
    publisher.publish_acked("t", "fresh")
    await_equal(lambda: get(d.other, "clients/lamp")["queuedMessages"], 1)
    assert stored(d.home, "lamp").take().payload == b"fresh"
    await_equal(lambda: drops(d.other, "lamp"), {"expired": 1})
    await_equal(lambda: get(d.other, "clients/lamp").get("lastDropReason"), "expired")
    await_equal(lambda: metric(d.nodes, "dunlin_messages_expired_total"), 1)


def test_a_message_that_nobody_subscribes_to_is_counted_once(deploy):
    d = with_limits(deploy)
    for n in range(20):  # so many that their route is dev/+/cmd
        offline(d.home, f"device{n}", f"dev/{n}/cmd")
    watcher, publisher = clean(d.home, "watcher"), clean(d.other, "p")
    watcher.subscribe("dev/watched/cmd", 1)
    for topic in ("dev/7/cmd", "dev/watched/cmd", "x/p2p/device7", "x/p2p/watcher"):
        assert publisher.publish_acked(topic, "arrives") == 0
    for topic in ("dev/unknown/cmd", "x/p2p/unknown", "elsewhere"):
        assert publisher.publish_acked(topic, "lost") == 0x10
    assert metric(d.nodes, 'dunlin_messages_dropped_total{reason="no_subscriber"}') == 3


def test_every_end_of_a_session_is_an_event_and_counts_its_messages(deploy):
    d = with_limits(deploy)
    trace = d.home.api.call("POST", "/api/v1/traces", {"clientId": "stays", "durationS": 200})
    assert trace[0] == 201
    names = ("expires", "cleans", "is-deleted", "quits", "stays")
    clients = {name: session(d.home, name, receive_maximum=2) for name in names}
    for client in clients.values():
        client.subscribe("t", 1)
    publisher = clean(d.home, "p")
    for n in range(5):
        publisher.publish_acked("t", str(n))
    for client in clients.values():
        client.expect("publish")  # two are in flight, and three are queued
    clients["expires"].disconnect(0, {"session_expiry": 1})
    clients["quits"].disconnect(0, {"session_expiry": 0})
    clients["stays"].disconnect()
    clean(d.other, "cleans").disconnect()
    assert d.other.api.call("DELETE", "/api/v1/clients/is-deleted/session")[0] == 200

    def ends():
        found = {name: events(d.other, name, "session_ended") for name in names}
        return {name: [(e["reason"], e["detail"]) for e in all] for name, all in found.items()}

    reasons = {"expires": "expired", "cleans": "clean_start", "is-deleted": "deleted"}
    reasons["quits"] = "expired"
    expected = {name: [(reason, "5 messages were waiting")] for name, reason in reasons.items()}
    await_equal(ends, expected | {"stays": []})
    ended = 'dunlin_messages_dropped_total{reason="session_ended"}'
    await_equal(lambda: metric(d.nodes, ended), 20)
    trace_id = re.search(r'"id":(\d+)', trace[1])[1]
    traced = [e["what"] for e in get(d.home, f"traces/{trace_id}/events")["events"]]
    assert "disconnected" in traced and "session_ended" not in traced


def test_the_size_of_a_queue_is_that_of_its_unsent_messages(deploy):
    d = with_limits(deploy)
    stuck = session(d.home, "stuck", receive_maximum=2)
    stuck.subscribe("t", 1)
    publisher = clean(d.home, "p")
    for size in (100_000, 100_000, 10_000, 20_000, 30_000):
        publisher.publish_acked("t", "x" * size)
    for _ in range(2):
        stuck.expect("publish")

    def figures(c):
        return c["queuedMessages"], c["inFlight"], int(c["queuedBytes"]) // 2000 * 2000

    def all_views():
        listed = get(d.other, "clients", contains="stuck")["clients"]
        return [figures(c) for c in (get(d.other, "clients/stuck"), *listed)]

    await_equal(all_views, [(3, 2, 60_000)] * 2)
    await_equal(
        lambda: [figures(s) for s in get(d.other, "slow-subscribers")["subscribers"]],
        [(3, 2, 60_000)],
    )
    stuck.disconnect()
    await_offline(d.other, "stuck")
    assert all_views() == [(3, 2, 60_000)] * 2


@both_clusters
def test_any_node_reports_the_problems_of_all_and_who_is_missing(deploy):
    webhook = {"url": f"http://127.0.0.1:{free_ports(1)[0]}/"}
    rule = {"id": "alarms", "type": "outbound", "connector": "app", "topics": ["alarm/#"]}
    config = {"connectors": [{"name": "app", "webhook": webhook}], "rules": [rule]}
    n1, n2 = deploy(config)
    name = get(n1, "node")["name"]
    stuck = session(n1, "stuck", receive_maximum=1)
    stuck.subscribe("alarm/1", 1)
    for _ in range(3):
        clean(n1, "sensor").publish_acked("alarm/1", "fire")

    def problems():
        return [(t["subject"], t["nodes"]) for t in n2.api.troubles()]

    await_equal(problems, [("rule alarms", [name])])
    assert f"Hint: on {name}: rule alarms is" in dunlin(n2, "status")[1]
    (slow,) = wait_until(lambda: get(n2, "slow-subscribers", by="messages")["subscribers"])
    assert (slow["clientId"], slow["node"]) == ("stuck", name)

    n1.kill9()
    for route in ("troubles", "slow-subscribers", "clients/stuck/events"):
        assert get(n2, route)["notHeard"] == [name]
    await_equal(lambda: [subject for subject, _ in problems()], [f"node {name}"])
    assert f"node {name} did not respond" in dunlin(n2, "slow")[1]
