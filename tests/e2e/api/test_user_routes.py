"""What the backend of a messenger asks for: one message to many inboxes, and who is connected."""

import json

import pytest

from kit.node import await_equal
from kit.sessions import owners
from kit.slow import HANG_S
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
KEPT = {"clean": False, "props": {"session_expiry": 3600}}


def post(node, path, body, status=200):
    found, text = node.api.call("POST", f"/api/v1/{path}", body, HANG_S)
    assert found == status, text
    return json.loads(text)


def batch(node, topics, status=200, **fields):
    return post(node, "messages/batch", {"topics": topics, "payload": "hi"} | fields, status)


def statuses(response):
    return [result["status"] for result in response["results"]]


def presence(node, *names):
    found = post(node, "presence", {"userNames": names})
    assert found["notHeard"] == []
    return [(user["userName"], user["clientIds"]) for user in found["users"]]


def sessions_of(node, name):
    found, start = [], ""
    while True:
        page = json.loads(node.api.get(f"/api/v1/clients?userName={name}&max=40&from={start}")[1])
        found += [client["clientId"] for client in page["clients"]]
        if not (start := page["next"]):
            return sorted(found)


def test_a_batch_reaches_connected_and_offline_inboxes(deploy):
    near, far = deploy.pair()
    ann, bob = near.client("ann", 5), far.client("bob", 5, **KEPT)
    ann.subscribe("in/ann", 1)
    bob.subscribe("in/bob", 1)
    bob.go_offline()
    topics = ["in/bob", "in/ann", *(f"nobody/{n}" for n in range(998))]

    sent = batch(near, topics, contentType="text/plain", properties={"room": "7"})
    assert [result["topic"] for result in sent["results"]] == topics
    assert statuses(sent) == ["received"] * 2 + ["no_receiver"] * 998
    assert len({result["messageId"] for result in sent["results"]}) == 1000
    for client, topic in ((ann, "in/ann"), (far.client("bob", 5, **KEPT), "in/bob")):
        message = client.take()
        assert (message.topic, message.payload, message.qos) == (topic, b"hi", 1)
        assert message.props["content_type"] == "text/plain"
        assert message.props["user"] == [("room", "7")]


def test_a_rejected_batch_publishes_nothing(make_node):
    node = make_node({"http": {"body_bytes_max": 50_000}, "limits": {"topic_bytes_max": 100}})
    watcher = Wire.open(node.port, "watcher")
    watcher.subscribe("#", 1)
    for topics, error in (
        ([], "1 to 1000"),
        ([f"in/{n}" for n in range(1001)], "1 to 1000"),
        (["in/ann", "in/#"], "topics[1] is not a valid"),
        (["in/ann", ""], "topics[1] is not a valid"),
        (["in/ann", "$SYS/x"], "topics[1]: topics that begin with $"),
        (["in/ann", "in/bob", "in/ann"], "topics[2] repeats"),
    ):
        assert error in batch(node, topics, 400)["error"]
    assert "qos" in batch(node, ["in/ann"], 400, qos=3)["error"]
    assert "no field" in batch(node, ["in/ann"], 400, topic="in/bob")["error"]
    five = [f"in/{n}" for n in range(5)]
    for large in ({"payload": "x" * 10_000}, {"properties": {"a": "x" * 10_000}}):
        assert "http.body_bytes_max" in batch(node, five, 413, **large)["hint"]
    # Small copies and small properties take memory too.
    batch(node, [f"in/{n}" for n in range(50)], 413)
    batch(node, five, 413, properties={str(n): "" for n in range(150)})

    assert statuses(batch(node, ["in/" + "x" * 100, "in/last"])) == ["refused", "received"]
    assert watcher.take().topic == "in/last"


def test_a_slow_phone_delays_no_other_inbox(deploy):
    near, far = deploy.pair({"limits": {"slow_grace_ms": "1m", "receiver_stall_ms": "1m"}})
    slow, fast = far.client("slow"), far.client("fast")
    slow.subscribe("in/slow", 1)
    fast.subscribe("in/fast", 1)
    for _ in range(200):  # until the slow phone's buffers are full
        found = statuses(batch(near, ["in/slow", "in/fast"], payload="x" * 200_000))
        assert fast.take().topic == "in/fast"
        if found != ["received", "received"]:
            break
    assert found == ["unconfirmed", "received"]


def test_presence_follows_the_phones_of_a_user(deploy):
    near, far = deploy.pair()
    phone = near.client("phone", 5, user="ann", **KEPT)
    far.client("tablet", 5, user="ann", **KEPT).go_offline()
    far.client("watch", user="ann")
    far.client("anonymous")
    # The first request builds the index, which the later changes have to update.
    expected = [("bob", []), ("ann", ["phone", "watch"]), ("bob", [])]
    assert presence(near, "bob", "ann", "bob") == expected

    far.client("tablet", 5, user="ann", **KEPT)
    phone.go_offline()
    far.client("watch", user="bob")  # the client ID changes its user
    for node in (near, far):
        await_equal(
            lambda node=node: presence(node, "ann", "bob"),
            [("ann", ["tablet"]), ("bob", ["watch"])],
        )
        await_equal(lambda node=node: sessions_of(node, "ann"), ["phone", "tablet"])
    assert json.loads(near.api.get("/api/v1/users/bob/online")[1])["online"]
    assert near.api.call("DELETE", "/api/v1/clients/tablet/session")[0] == 200
    await_equal(lambda: sessions_of(far, "ann"), ["phone"])
    assert not json.loads(near.api.get("/api/v1/users/ann/online")[1])["online"]


def test_presence_has_limits(deploy):
    near, far = deploy.pair()
    phones = sorted(f"phone{n}" for n in range(130))
    for n, name in enumerate(phones):
        (near if n % 2 else far).client(name, user="fleet")
    found = presence(near, *(f"user{n}" for n in range(999)), "fleet")
    assert len(found) == 1000 and len(set(found[-1][1]) & set(phones)) == 100
    assert sessions_of(near, "fleet") == phones
    for names in ([], ["ann", ""], ["ann"] * 1001):
        assert "userNames" in post(near, "presence", {"userNames": names}, 400)["error"]


def test_a_message_that_nobody_kept_is_not_reported_as_received(deploy):
    near, far = deploy.pair({"limits": {"queue_messages_max": 3}})
    for name, topics in (("full", ["in/bob", "in/both"]), ("tablet", ["in/both"])):
        phone = far.client(name, 5, **KEPT)
        for topic in topics:
            phone.subscribe(topic, 1)
        phone.go_offline()
    if deploy.database:
        await_equal(lambda: owners(deploy.database), "0")

    single = {"topic": "in/bob", "payload": "hi"}
    assert [post(near, "messages", single)["received"] for _ in range(3)] == [True] * 3
    response = post(near, "messages", single)
    assert (response["received"], response.get("dropped")) == (False, True)
    sent = batch(near, ["in/bob", "in/both", "in/nobody"])
    assert statuses(sent) == ["dropped", "received", "no_receiver"]
    assert not post(near, "messages", single | {"topic": "in/both", "qos": 0})["received"]


@pytest.mark.parametrize("session", [{}, KEPT], ids=["clean", "persistent"])
def test_a_connected_client_gets_exactly_what_is_reported_as_received(deploy, session):
    limits = {"queue_messages_max": 4, "inflight_max": 2, "back_pressure": "none"}
    near, far = deploy.pair({"limits": limits | {"slow_grace_ms": 200}})
    phone = far.client("phone", 5, **session)
    phone.subscribe("in/bob", 1)
    results = [statuses(batch(near, ["in/bob"], payload=str(n)))[0] for n in range(12)]
    kept = results.count("received")
    assert 4 <= kept < 12 and results[kept:] == ["dropped"] * (12 - kept)
    assert [int(phone.take().payload) for _ in range(kept)] == list(range(kept))
    phone.expect_nothing()
