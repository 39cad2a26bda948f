"""Subscribers and backends end with the right state, and sessions with messages are ended last."""

import pytest
from kit.node import await_equal, wait_until
from kit.postgresql_nodes import troubles
from kit.sessions import clean, offline, stored
from kit.webhook import hook  # noqa: F401
from kit.wire import Wire

pytestmark = pytest.mark.dunlin


@pytest.mark.parametrize("expiry_s", [0, 600])
def test_a_retained_copy_does_not_follow_a_newer_value(deploy, expiry_s):
    node = deploy.single({"node": {"reactors": 1}})
    device, topics = clean(node, "device"), [f"state/{n:02}" for n in range(20)]
    for topic in topics:
        assert device.publish_acked(topic, "old", retain=True) < 0x80
    props = {"receive_maximum": 1, "session_expiry": expiry_s}
    dashboard = Wire.open(node.port, "dashboard", 5, props=props)
    dashboard.subscribe("state/#", 1)
    first = dashboard.expect("publish")
    changed, unchanged = topics[:-1], topics[-1]
    for topic in changed:
        device.publish(topic, "new", retain=True)
    seen = [first, *(dashboard.expect("publish") for _ in changed)]
    dashboard.ack("puback", first.pid)
    while seen[-1].topic != unchanged:
        seen.append(dashboard.take())
    last = {m.topic: m.payload for m in seen}
    assert last == dict.fromkeys(changed, b"new") | {unchanged: b"old"}


def test_each_connection_ends_with_a_tcpclean_although_its_node_crashes(deploy, hook):  # noqa: F811
    rule = {"id": "online", "type": "status", "connector": "hook", "clients": ["d*"]}
    config = {"connectors": [hook.connector], "rules": [rule], "limits": {"will_grace_s": 1}}
    node = deploy.single(config)

    def channels(kind):
        events = hook.accepted.get("online", [])
        return {(e["clientId"], e["channelId"]) for e in events if e["eventType"] == kind}

    def await_all_closed(count):
        wait_until(lambda: len(channels("connect")) == count, what=f"{count} connect events")
        await_equal(lambda: channels("tcpclean"), channels("connect"))

    connected = [clean(node, "d-clean"), stored(node, "d-stored"), clean(node, "unreported")]
    wait_until(lambda: len(channels("connect")) == 2, what="both are reported")
    node.kill9()
    node.start()
    await_all_closed(2)

    # A connection that has been reported as closed is not reported again.
    connected.append(clean(node, "d-stopped"))
    node.stop()
    node.start()
    clean(node, "d-last").disconnect()
    await_all_closed(4)
    ends = {e["id"] for e in hook.accepted["online"] if e["eventType"] == "tcpclean"}
    assert len(ends) == 4


def await_offline(node, count):
    await_equal(lambda: node.api.metrics().get(("dunlin_offline_sessions", ())), count)


def leave_with_a_message(node, name):
    client = stored(node, name)
    client.subscribe(name, 1)
    assert clean(node, "p").publish_acked(name, "x") == 0
    client.expect("publish")
    client.go_offline()


def await_ended(node, name):
    wait_until(lambda: node.api.get(f"/api/v1/clients/{name}")[0] == 404, what=f"{name} ends")


def test_the_limit_of_offline_sessions_warns_and_ends_those_without_messages_first(deploy):
    node = deploy.single({"limits": {"offline_sessions_max": 4}})
    offline(node, "old", "t")
    leave_with_a_message(node, "a")
    await_offline(node, 2)
    assert "offline_sessions_max" not in troubles(node)
    offline(node, "new", "t")
    await_offline(node, 3)
    assert "75% of limits.offline_sessions_max" in troubles(node)
    assert node.api.metrics()["dunlin_offline_sessions_max", ()] == 4
    leave_with_a_message(node, "b")
    for newcomer, ended in [("c", "new"), ("d", "old"), ("e", "e")]:
        await_offline(node, 4)
        leave_with_a_message(node, newcomer)
        await_ended(node, ended)
    assert "each further one ends a session" in troubles(node)
    for name in "abcd":
        assert stored(node, name).take().payload == b"x"
