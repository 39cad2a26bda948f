"""Commands and their receipts, on one disk node and in a PostgreSQL cluster. In the cluster, the
backend uses the first node and the device the last.
"""

import base64
import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from kit import wire
from kit.commands import Commands
from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.receipts import DONE, run_cli
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
ACCESS = {
    "users": [{"name": name, "password": "p", "role": "anonymous"} for name in ("ann", "bob")],
    "roles": [
        {
            "name": "anonymous",
            "client_id": "any",
            "topics": [{"filter": "#"}, {"filter": "denied", "deny": "publish"}],
        }
    ],
}


@pytest.fixture(scope="module")
def hook():
    with MockWebhook() as server:
        yield server


@pytest.fixture(scope="module")
def nodes(module_deploy, hook):
    rule = {"id": "r", "type": "outbound", "connector": "remote", "topics": ["$SYS/receipts/#"]}
    config = {
        "commands": {"enabled": True, "open_max": 20, "subscribe_wait_ms": 0},
        "limits": {"receiver_stall_ms": "1h"},
        "access": ACCESS,
        "connectors": [hook.connector()],
        "rules": [rule],
        "topics": {"rewrite": [{"action": "all", "filter": "old", "regex": "^old$", "to": "new"}]},
    }
    return module_deploy(config)


@pytest.fixture
def lamp(nodes, uid):
    return Commands(nodes[0].api, uid)


@pytest.fixture
def connect(nodes, uid):
    return lambda version=5, at=-1, **more: Wire.open(nodes[at].port, uid, version, **more)


@pytest.mark.parametrize("version", [3, 4, 5])
def test_a_command_needs_no_subscription_and_ends_in_a_receipt(lamp, connect, hook, uid, version):
    device = connect(version)
    name = 'a/"ü"'
    with ThreadPoolExecutor() as pool:
        call = pool.submit(lamp.put, name, wait="60s", contentType="a/b", properties={"k": "v"})
        got = device.take()
        record = call.result()
    assert (got.topic, got.payload.decode(), got.qos) == ("lamp/set", name, 1)
    if version == 5:
        assert got.props["user"] == [("k", "v"), ("dunlinCommandId", name)]
        assert got.props["content_type"] == "a/b" and 3500 < got.props["message_expiry"] <= 3600
    assert lamp.outcome(name) == DONE and lamp.get(name) == record and "payload" not in record
    assert record["createdMs"] <= record["sentMs"] <= record["finishedMs"] < record["expiresMs"]
    found = wait_until(lambda: [m for m in hook.accepted if m["clientId"] == uid], what="receipt")
    assert found[0]["topic"] == "$SYS/receipts/acknowledged/lamp/set"
    assert json.loads(found[0]["payload"]) == record


def test_a_repetition_changes_nothing(lamp, connect, nodes, uid):
    device = connect()

    def put(n):
        body = {"topic": "lamp/set", "payload": "1", "properties": {"traceparent": str(n)}}
        return Commands(nodes[n % len(nodes)].api, uid).call("PUT", "/1", body)[0]

    with ThreadPoolExecutor(8) as pool:
        assert sorted(pool.map(put, range(8))) == [200] * 7 + [201]
    device.take()
    assert lamp.outcome("1") == DONE and lamp.put("1", 200) == lamp.get("1")
    for other in ({"payload": "2"}, {"key": "k"}, {"expiryS": 5}, {"requires": "nothing"}):
        lamp.put("1", 409, **other)
    lamp.put("1", 409, attemptsMax=1)
    lamp.put("1", 409, user="ann")
    lamp.put("2")
    assert device.take().payload == b"2"


def test_requires_is_checked_once_and_commands_outlive_a_clean_start(lamp, connect):
    assert lamp.put("a")["reason"] == "no_session"
    assert lamp.put("b", requires="connection")["reason"] == "not_connected"
    connect(4, clean=False).disconnect()
    names = [str(n) for n in range(20)]
    for name in names:
        assert lamp.put(name)["state"] == "queued"
    assert lamp.put("c")["reason"] == "queue_full"
    for query, wanted in {"open=true": names, "open=false": ["a", "b", "c"]}.items():
        assert [r["commandId"] for r in lamp.records(f"{query}&max=2")] == wanted
    assert [r["commandId"] for r in lamp.records("max=7")] == ["a", "b", *names, "c"]
    device = connect(4, clean=True)
    assert [device.take().payload.decode() for _ in names] == names


def test_a_puback_in_the_same_read_as_disconnect_counts(lamp, connect):
    for n in range(10):
        lamp.put(str(n), requires="nothing")
    for n in range(10):
        device = connect(4, at=-(n % 2), clean=n % 4 < 2)
        got = device.expect("publish")
        assert got.payload.decode() == str(n)
        device.send(wire.ack("puback", got.pid) + wire.packet("disconnect", 0, b""))
        device.expect_closed()
    assert lamp.outcome("9")[0] == "acknowledged"


def test_the_next_connection_gets_a_further_attempt(lamp, connect):
    first = connect()
    lamp.put("1")
    first.expect("publish")
    assert lamp.get("1", wait="100ms")["state"] == "sent"
    second = connect(at=0)
    assert second.take().payload == b"1"
    assert lamp.outcome("1") == ("acknowledged", "", 2)


def test_a_repeated_puback_does_not_confirm_the_next_command(lamp, connect):
    device = connect()
    lamp.put("1")
    lamp.put("2")
    first, second = device.take(), device.expect("publish")
    device.ack("puback", first.pid)
    device.ack("puback", second.pid, 0x83)
    assert lamp.outcome("2") == ("rejected", "0x83", 1)


def test_a_command_shares_receive_maximum_with_a_backlog(lamp, connect, nodes, uid):
    device = connect(props={"receive_maximum": 1, "session_expiry": 60})
    device.subscribe(uid, 1)
    publisher = Wire.open(nodes[0].port, f"{uid}-publisher")
    for n in range(5):
        publisher.publish_acked(uid, str(n))
    got = [device.expect("publish")]
    lamp.put("c")
    assert lamp.get("c", wait="300ms")["attempts"] == 0
    for _ in range(5):
        device.ping()  # nothing else is in flight
        device.ack("puback", got[-1].pid)
        got.append(device.expect("publish"))
    device.ack("puback", got[-1].pid)
    assert lamp.outcome("c") == DONE
    queued = [(p.pid - got[0].pid, int(p.payload)) for p in got if p.topic == uid]
    assert queued == [(n, n) for n in range(5)], "the command has used up a packet identifier"


def test_the_deadline_tells_never_transmitted_from_unconfirmed(lamp, connect):
    device = connect()
    lamp.put("awaiting", expiryS=5, responseTopic="r")
    device.take()
    lamp.put("sent", expiryS=5)
    late = device.expect("publish")
    lamp.put("queued", expiryS=1)
    lamp.put("later")
    assert lamp.outcome("queued") == ("expired", "", 0)
    assert lamp.outcome("awaiting") == ("acknowledged", "no_reply", 1)
    assert lamp.outcome("sent") == ("unconfirmed", "expired", 1)
    device.ping()  # the slot stays taken
    device.ack("puback", late.pid)
    assert device.take().payload == b"later" and lamp.get("sent")["state"] == "unconfirmed"


def test_cancellation_and_keys(lamp, connect):
    device = connect()
    for name, key in {"1": "a", "2": "b", "3": "c", "4": "d"}.items():
        lamp.put(name, key=key)
    sent = device.expect("publish")
    assert lamp.cancel("1", 202)["state"] == "sent"
    assert lamp.cancel("2") == lamp.cancel("2") and lamp.outcome("2") == ("cancelled", "", 0)
    lamp.put("5", key="c")
    assert lamp.outcome("3") == ("replaced", "", 0) and lamp.get("3")["replacedBy"] == "5"
    device.ack("puback", sent.pid)
    assert lamp.outcome("1") == DONE
    lamp.cancel("1", 409)
    lamp.cancel("none", 404)
    assert device.expect("publish").payload == b"4"
    lamp.put("6", key="d")
    again = connect()
    assert [again.take().payload for _ in range(2)] == [b"5", b"6"]
    assert lamp.outcome("4") == ("unconfirmed", "replaced", 1)


def test_a_dropped_command_still_replaces(lamp):
    lamp.put("1", key="k", requires="nothing")
    assert lamp.put("2", key="k")["state"] == "dropped" and lamp.get("1")["state"] == "replaced"


def test_replies(lamp, connect, nodes, uid):
    device, watcher = connect(), Wire.open(nodes[0].port, f"{uid}-watcher")
    watcher.subscribe("new")
    for name, topic in {"0": "denied", "1": "old", "2": "old"}.items():
        lamp.put(name, responseTopic=topic)
    device.take()
    assert device.take().props["correlation_data"] == b"1"
    unacknowledged = device.expect("publish")
    assert unacknowledged.props["response_topic"] == "old"
    assert device.publish_acked("denied", "no") == 0x87
    device.publish("old", "other", props={"correlation_data": b"9"})
    device.publish("old", "two", props={"correlation_data": b"2", "user": [("k", "v")]})
    reply = {"payload": "two", "contentType": "", "properties": {"k": "v"}, "truncated": False}
    assert lamp.get("2", wait="60s")["reply"] == reply
    assert [lamp.get(name)["state"] for name in "01"] == ["awaiting_reply"] * 2
    assert [watcher.take().payload for _ in range(2)] == [b"other", b"two"]
    device.publish("old", b"\xff" * 70_000)
    assert lamp.outcome("1") == ("replied", "", 1)
    cut = lamp.get("1")["reply"]
    assert cut["truncated"] and base64.b64decode(cut["payloadBase64"]) == b"\xff" * 65536


def test_a_truncated_text_reply_stays_text(lamp, connect):
    device = connect()
    lamp.put("1", responseTopic="r")
    device.take()
    device.publish("r", "€" * 23_000)
    assert lamp.get("1", wait="60s")["reply"]["payload"] == "€" * (65536 // 3)


def test_what_a_connection_may_not_get_is_dropped(lamp, connect):
    ann = connect(user="ann", password="p")
    lamp.put("1")
    lamp.put("2")
    ann.expect("publish")
    bob = connect(user="bob", password="p", props={"maximum_packet_size": 200})
    lamp.put("3", payload="x" * 200)
    lamp.put("4")
    assert bob.take().payload == b"4"
    assert lamp.outcome("1") == ("unconfirmed", "not_authorized", 1)
    assert lamp.outcome("2") == ("dropped", "not_authorized", 0)
    assert lamp.outcome("3") == ("dropped", "too_large", 0)


def test_bad_input_names_its_field_and_stores_nothing(lamp):
    wrong = {
        "topic": ["", "a/#", "$SYS/a", "a\0"],
        "payload": [None, "x" * (1 << 20)],
        "expiryS": [0, -1, 604801, 1e30],
        "key": ["", "k" * 321],
        "requires": ["luck"],
        "responseTopic": ["+"],
        "contentType": ["\0"],
        "properties": [{"a": "x" * 65536}, {"dunlinCommandId": "2"}],
        "attemptsMax": [0, -1, 1.5],
        "user": ["", "\0"],
        "qos": [1],
        "wait": ["61s"],
    }
    for field, values in wrong.items():
        for value in values:
            assert field in lamp.put("1", 400, **{field: value})["error"]
    assert "commandId" in lamp.put("x" * 321, 400)["error"]
    lamp.expect(400, "GET", "?from=x")
    lamp.expect(404, "GET", "/1?wait=60s")
    assert lamp.records() == []


def test_the_command_line(nodes, connect, uid):
    def run(verb, *words):
        done = run_cli(nodes[0], "commands", verb, uid, *words)
        return done.returncode, " ".join(done.stdout.split())

    code, text = run("send", "t", "x")
    assert code == 1 and "dropped (no_session)" in text
    assert run("send", "t", "x", "--id", "1", "--requires", "nothing")[0] == 0
    assert run("send", "t", "x", "--id", "1", "--requires", "nothing", "--wait", "1s")[0] == 1
    assert run("cancel", "1") == (0, "cancelled") and "state cancelled" in run("show", "1")[1]
    device = connect(4)
    with ThreadPoolExecutor() as pool:
        call = pool.submit(run, "send", "t", "ping", "--response-topic", "r", "--wait", "60s")
        assert device.take(60).payload == b"ping"
        device.publish("r", "pong")
        assert call.result()[0] == 0 and "reply pong" in call.result()[1]
    listed = json.loads(run("list", "--json")[1])["commands"]
    assert [c["state"] for c in listed] == ["dropped", "cancelled", "replied"]
    assert run("show", "none")[0] == 1
