"""Commands and what devices do: subscribe late, restart, withhold a PUBACK, or use another's ID."""

import time

import pytest

from kit import wire
from kit.commands import Commands
from kit.node import wait_until
from kit.receipts import DONE, DOWN, REPLIED, await_state, await_withheld, enqueue, reload, run_cli
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
OWN_TOPICS = [{"filter": "lamp/#"}, {"filter": "of/%u"}, {"filter": "probe/#"}]
CONFIG = {
    "commands": {"enabled": True, "open_max": 5, "awaited_replies_max": 6, "attempts_max": 2},
    "access": {
        "users": [
            {"name": "ann", "password": "p", "role": "anonymous"},
            {"name": "bob", "password": "p", "role": "anonymous"},
            {"name": "bound", "password": "p", "role": "own"},
        ],
        "roles": [
            {"name": "anonymous", "client_id": "any", "topics": OWN_TOPICS},
            {"name": "own", "topics": OWN_TOPICS},
        ],
    },
}


@pytest.fixture(scope="module")
def cluster(module_deploy):
    return module_deploy(CONFIG)


def configure(nodes, wait="0ms", stall="1h", automatic=(), **more):
    change = {"commands": {"subscribe_wait_ms": wait}, "limits": {"receiver_stall_ms": stall}}
    change |= {"topics": {"auto_subscribe": [{"filter": f} for f in automatic]}}
    for node in nodes:
        reload(node, change | {"access": CONFIG["access"]} | more)


@pytest.fixture
def nodes(cluster):
    configure(cluster)
    return cluster


@pytest.fixture
def lamp(nodes, uid):
    return Commands(nodes[0].api, uid)


@pytest.fixture
def connect(nodes, uid):
    def to(user=None, at=-1, **more):
        return Wire.open(nodes[at].port, uid, 5, user=user, password=user and "p", **more)

    return to


def test_commands_wait_in_order_for_a_matching_suback(nodes, lamp, connect):
    configure(nodes, wait="1h", automatic=["lamp/#"])
    for name in "abcd":
        lamp.put(name, topic=f"lamp/{name}", requires="nothing")
    device = connect()
    device.subscribe("lamp/b", props={"subscription_id": [2]})
    device.subscribe("$share/g/lamp/d")
    assert device.subscribe("+/a") == 0x87
    assert lamp.get("a", wait="300ms")["attempts"] == lamp.get("b")["attempts"] == 0
    device.send(
        wire.subscribe(8, [("lamp/a", 1)], 5, {"subscription_id": [1]})
        + wire.subscribe(9, [("lamp/a/#", 0)], 5, {"subscription_id": [300]})
    )
    assert {device.expect("suback").pid for _ in range(2)} == {8, 9}
    assert [sorted(device.take().props["subscription_id"]) for _ in "ab"] == [[1, 300], [2]]
    assert lamp.get("c", wait="200ms")["attempts"] == 0
    lamp.cancel("c")
    assert device.take().payload == b"d"


def test_the_wait_ends_and_a_resumed_session_has_none(nodes, lamp, connect):
    configure(nodes, wait="500ms")
    persistent, began = {"clean": False, "props": {"session_expiry": 600}}, time.monotonic()
    device = connect(**persistent)
    lamp.put("1")
    device.take()
    assert time.monotonic() - began > 0.4 and lamp.outcome("1") == DONE
    configure(nodes, wait="1h")
    device = connect(**persistent)
    lamp.put("2")
    assert device.take().payload == b"2"


def test_a_device_has_time_to_register_its_handler_after_the_suback(nodes, lamp, connect):
    configure(nodes, wait="1h")
    lamp.put("1", topic="lamp/a", requires="nothing")
    device, began = connect(), time.monotonic()
    device.subscribe("lamp/a")
    device.take()
    assert time.monotonic() - began > 0.03


def test_a_subscribe_that_has_arrived_is_answered_first(nodes, lamp, uid):
    configure(nodes, wait="1ms")
    lamp.put("1", requires="nothing")
    device = Wire(nodes[-1].port, 4)
    # With PostgreSQL, each UNSUBSCRIBE waits for a commit, and the later packets behind it.
    changes = b"".join(
        wire.unsubscribe(n, ["lamp/set"]) + wire.subscribe(n + 20, [("lamp/set", 1)])
        for n in range(1, 21)
    )
    device.send(wire.connect(uid, clean=False) + changes)
    assert [device.recv().kind for _ in range(42)].index("publish") == 41


def test_an_overdue_puback_closes_the_connection(nodes, lamp, connect):
    configure(nodes, stall="100ms")
    device = connect()
    deadline_ms = lamp.put("1", expiryS=4)["expiresMs"]
    lamp.put("2")
    device.expect("publish")
    (end,) = device.expect_closed()
    assert end.reason == 0x97 and "command 1 has no PUBACK" in end.props["reason_string"]
    assert time.time() * 1000 > deadline_ms
    assert connect().take().payload == b"2" and lamp.outcome("1") == ("unconfirmed", "expired", 1)


def test_a_command_that_blocks_the_packet_identifiers_closes_the_connection(make_node):
    node = make_node({"commands": {"enabled": True}})
    device = Wire.open(node.port, "lamp", 5, keep_alive=0)
    device.subscribe("#", 1)
    Commands(node.api, "lamp").put("1")
    device.expect("publish")
    publisher, got = Wire.open(node.port, "publisher"), None
    while not got or got.kind == "publish":
        publisher.send(b"".join(wire.publish("t", qos=1, pid=n + 1) for n in range(200)))
        for _ in range(200):
            publisher.expect("puback")
            if (got := device.recv()).kind != "publish":
                break
            device.ack("puback", got.pid)
    assert got.reason == 0x97 and "blocks the packet identifiers" in got.props["reason_string"]


def test_attempts_max_ends_a_command_that_restarts_its_device(nodes, lamp, connect, uid):
    flags = "--id", "once", "--requires", "nothing", "--attempts-max", "1", "--user", "ann"
    assert run_cli(nodes[0], "commands", "send", uid, "lamp/set", "once", *flags).returncode == 0
    lamp.put("once", 200, requires="nothing", attemptsMax=1, user="ann")
    lamp.put("default", requires="nothing")
    lamp.put("more", requires="nothing", attemptsMax=3)
    for n, name in enumerate(["once", "default", "default", "more", "more", "more"]):
        device = connect("ann", at=-(n % 2))
        got = device.expect("publish")
        assert got.payload.decode() == name
    device.ack("puback", got.pid)
    assert lamp.outcome("once") == ("unconfirmed", "attempts_max", 1)
    assert lamp.outcome("default") == ("unconfirmed", "attempts_max", 2)
    assert lamp.outcome("more") == ("acknowledged", "", 3)


@pytest.mark.parametrize("fields", [{"topic": "of/ann"}, {"topic": "any", "user": "ann"}])
def test_a_client_id_alone_neither_gets_nor_ends_a_command(nodes, lamp, connect, uid, fields):
    lamp.put("1", requires="nothing", payload="x" * 200, **fields)
    lamp.put("2", requires="nothing")
    for count, user in enumerate(["bob", None], 1):
        other = connect(user, props={"maximum_packet_size": 200})
        await_withheld(nodes[-1], uid, count)
        other.ping()
    assert [r["state"] for r in lamp.records()] == ["queued"] * 2
    device = connect("ann")
    assert [device.take().payload for _ in "12"] == [b"x" * 200, b"2"]


def test_a_withheld_command_gives_way_or_follows_a_new_permission(nodes, lamp, connect, uid):
    device = connect()
    lamp.put("expires", topic="home/p2p/other", expiryS=1)
    lamp.put("p2p", topic=f"home/p2p/{uid}")
    assert device.take().payload == b"p2p"
    lamp.put(f"{uid}-later", topic="new")
    await_withheld(nodes[-1], f"{uid}-later")
    roles = [role | {"topics": [{"filter": "#"}]} for role in CONFIG["access"]["roles"]]
    configure(nodes, access={"roles": roles})
    assert device.take().topic == "new"


def test_a_bound_client_id_needs_no_permission(nodes):
    Commands(nodes[0].api, "bound").put("1", topic="any", requires="nothing")
    assert Wire.open(nodes[-1].port, "bound", user="bound", password="p").take().payload == b"1"


def test_a_named_user_is_checked_without_roles(make_node):
    users = [{"name": name, "password": "p"} for name in ("ann", "bob")]
    node = make_node({"commands": {"enabled": True}, "access": {"users": users}, "rules": [DOWN]})
    bob = Wire.open(node.port, "lamp", user="bob", password="p")
    enqueue(node, "bad", dunlinCommandAttemptsMax="once")
    enqueue(node, "1", dunlinCommandUser="ann", dunlinCommandAttemptsMax="1")
    await_withheld(node, "lamp")
    bob.ping()
    ann = {"user": "ann", "password": "p", "clean": False}
    assert Wire.open(node.port, "lamp", **ann).expect("publish").payload == b"1"
    again = Wire.open(node.port, "lamp", **ann)
    assert Commands(node.api, "lamp").outcome("1") == ("unconfirmed", "attempts_max", 1)
    again.ping()
    (letter,) = wait_until(lambda: node.api.dead_letters("down"), what="a dead letter")
    assert "attemptsMax" in letter["reason"]


def reply(payload, data=None):
    return wire.publish("lamp/r", payload, 5, props={"correlation_data": data} if data else None)


def test_a_reply_counts_on_a_later_connection_of_the_same_user(nodes, lamp, connect, uid):
    def visit(user, *messages):
        """It has gone before the node can know which replies it awaits."""
        brief = Wire(nodes[0].port, 5)
        hello = wire.connect(uid, 5, user=user, password="p")
        brief.send(b"".join([hello, *messages, wire.packet("disconnect", 0, b"")]))
        brief.expect_closed()

    device = connect("ann")
    for name in "12":
        lamp.put(name, responseTopic="lamp/r")
        device.take()
    await_state(lamp, "2", "awaiting_reply")
    device = connect("ann")
    lamp.put("3", responseTopic="lamp/r")
    device.take()
    device.send(reply("3"))
    assert lamp.outcome("3") == REPLIED
    visit("bob", reply("another user", b"1"))
    visit("ann", reply("ambiguous"), reply("unknown", b"9"), reply("2", b"2"), reply("1"))
    assert [lamp.get(name, wait="60s")["reply"]["payload"] for name in "123"] == ["1", "2", "3"]


def test_a_reply_without_a_puback_prevents_a_further_attempt(nodes, lamp, connect):
    device = connect()
    lamp.put("1", responseTopic="lamp/r")
    lamp.put("2")
    device.expect("publish")
    configure(nodes, wait="1h")
    device = connect(at=0)
    device.send(reply("restarted"))
    device.subscribe("lamp/set")
    assert device.take().payload == b"2" and lamp.outcome("1") == REPLIED


def test_awaited_replies_have_their_own_limit(lamp, connect):
    for n in range(8):
        if n % 4 == 0:
            device = connect(at=-(n // 4))
        lamp.put(str(n), responseTopic="lamp/r")
        device.take()
        await_state(lamp, str(n), "awaiting_reply")
    assert [lamp.outcome(name) for name in "01"] == [("acknowledged", "no_reply", 1)] * 2
    assert len(lamp.records("open=true")) == 6
    lamp.cancel("2", 409)
    device.send(reply("late", b"2"))
    assert lamp.outcome("2") == REPLIED
