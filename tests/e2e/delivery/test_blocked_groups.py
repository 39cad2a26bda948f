"""topics.shared_groups[].when_blocked: what publishers see when a declared group is full."""

import json
import time

import pytest

from kit.node import await_equal, merge, wait_until
from kit.operator import reload, rewrite
from kit.receipts import DOWN, ON, RECEIPTS
from kit.rules import FAST, await_rule, check
from kit.workers import JOBS, connect, figures, send, shares, work, worker

pytestmark = pytest.mark.dunlin
QUOTA_EXCEEDED = 0x97
CAP = 20


def group(**keys):
    entry = {"group": "g", "filters": ["t/#"], "queue_messages_max": CAP} | keys
    return {"topics": {"shared_groups": [{k: v for k, v in entry.items() if v is not None}]}}


def await_blocked(*nodes):
    for node in nodes:
        node.await_log("share_blocked")


def blocked_pair(deploy, config=None):
    """The second node has never written to the group."""
    near, far = deploy.pair(merge(group(), config or {}))
    send(near, range(CAP))
    await_blocked(near, far)
    return near, far


def watch(node):
    watcher = connect(node, "watcher")
    watcher.subscribe("t/#", 2)
    return watcher


def post(node, payload, qos=1):
    message = {"topic": "t/0", "payload": payload, "qos": qos}
    return node.api.call("POST", "/api/v1/messages", message)[0]


def dropped(node):
    return shares(node, "list")[0]["dropped"]


def test_what_a_full_group_refuses_reaches_nobody(deploy):
    near, far = blocked_pair(deploy)
    watcher, device = watch(near), far.client("device", 5)
    for qos in (1, 2):
        assert device.publish_acked("t/0", "refused", qos, retain=True) == QUOTA_EXCEEDED
        assert post(far, "refused", qos) == 422
    assert device.publish_acked("other", "x") < 0x80
    device.publish("t/0", "at most once", 0)
    assert watcher.take().payload == b"at most once"
    watcher.subscribe("t/#", 2)
    watcher.expect_nothing()

    member = worker(near, "member", False)
    assert work(member, CAP) == list(range(CAP))
    wait_until(lambda: device.publish_acked("t/0", "-1") == 0, what="the end of the refusals")
    assert work(member, 1) == work(watcher, 1) == [-1]
    assert dropped(near) == 0


@pytest.mark.parametrize("qos", [1, 2])
def test_an_mqtt3_device_waits_at_a_full_group(deploy, qos):
    near, far = blocked_pair(deploy)
    watcher, device, leaving = watch(near), far.client("device"), far.client("leaving")
    numbers = list(range(CAP, 4 * CAP))
    pids = [device.publish("t/0", str(n), qos) for n in numbers]
    leaving.publish("t/0", "forgotten", qos)
    leaving.ping()
    leaving.close()
    wait_until(lambda: far.api.metrics()["dunlin_messages_forgotten_total", ()] == 1)
    device.expect_nothing()
    device.ping()
    watcher.expect_nothing()

    assert work(worker(near, "member", False), 4 * CAP) == list(range(4 * CAP))
    assert [device.expect("puback" if qos == 1 else "pubrec").pid for _ in pids] == pids
    assert work(watcher, len(numbers)) == numbers


def test_an_inbound_rule_pauses_at_a_full_group(deploy, make_mosquitto):
    remote = make_mosquitto()
    rule = {"id": "down", "type": "inbound", "connector": "remote", "topics": ["t/#"]} | FAST
    node = deploy.single(group() | {"connectors": [remote.connector()], "rules": [rule]})
    remote.await_log("site-down 1 t/#")
    send(node, range(CAP))
    await_blocked(node)
    watcher = watch(node)
    send(remote, range(CAP, 3 * CAP))
    wait_until(lambda: node.api.rule("down")["lag"] > 0, what="the rule has a message")
    watcher.expect_nothing()

    assert work(worker(node, "member", False), 3 * CAP) == list(range(3 * CAP))
    assert work(watcher, 2 * CAP) == list(range(CAP, 3 * CAP))
    await_rule(node, "down", sent=2 * CAP, refused=0, deadLetters=0)


def test_an_inbound_message_ages_while_it_waits_at_a_full_group(deploy):
    down = DOWN | {"topic": "t", "unroutable": "dead_letter"}
    node = deploy.single(group() | ON | {"rules": [RECEIPTS, down]})
    send(node, range(CAP))
    await_blocked(node)
    watcher = watch(node)
    for number, lifetime in enumerate(["2", "600"], CAP):
        properties = {"dunlinCommandId": str(number), "mqtt5MsgExpireInterval": lifetime}
        node.api.queue_put("down", str(number), properties | {"mqttSecondTopic": "/0"})
    await_rule(node, "down", taken=2)
    time.sleep(4)  # beyond the shorter lifetime

    assert work(worker(node, "member", False), CAP + 1) == [*range(CAP), CAP + 1]
    lasting = watcher.take()
    assert int(lasting.payload) == CAP + 1 and lasting.props["message_expiry"] <= 598
    (receipt,) = [json.loads(m.body) for m in node.api.queue_drain("r", "g", len)]
    assert (receipt["commandId"], receipt["state"]) == (str(CAP), "expired")
    await_rule(node, "down", sent=1, expired=1, deadLetters=0, lag=0)


def test_a_full_group_stores_what_was_routed_and_wills(deploy):
    node = deploy.single(group())
    device, count = node.client("device", 5), 5 * CAP
    pids = [device.publish("t/0", str(n), 1) for n in range(count)]
    accepted = [n for n, _ in enumerate(pids) if device.expect("puback").reason == 0]
    assert accepted[:CAP] == list(range(CAP))
    await_blocked(node)
    node.client("lamp", will={"topic": "t/0", "payload": "-1", "qos": 1}).close()
    await_equal(lambda: figures(node)[0], len(accepted) + 1)
    assert work(worker(node, "member", False), len(accepted) + 1) == [*accepted, -1]


def test_a_group_is_still_blocked_after_a_crash_until_its_cap_is_raised(deploy):
    node = deploy.single(group())
    send(node, range(CAP))
    await_blocked(node)
    node.kill9()
    node.start()
    device = node.client("device", 5)
    wait_until(lambda: device.publish_acked("t/0", "-1") == QUOTA_EXCEEDED, what="a refusal")
    rewrite(node, **group(queue_messages_max=None))
    assert reload(node)[0] == 200
    wait_until(lambda: device.publish_acked("t/0", "-1") == 0, what="the end of the refusals")
    assert dropped(node) == 0


def test_expired_messages_make_room(deploy):
    node = deploy.single(group(queue_messages_max=1))
    device = node.client("device", 5)
    assert device.publish_acked("t/0", "old", props={"message_expiry": 2}) == 0
    await_blocked(node)
    wait_until(lambda: device.publish_acked("t/0", "1") == 0, 90, "room", every=0.2)


def test_a_member_that_awaits_its_own_puback_is_not_stopped_by_its_group(deploy):
    config = group(member_messages_max=1) | {"limits": {"back_pressure": "none"}}
    node = deploy.single(config)
    member = node.client("member")
    member.subscribe(JOBS, 1)
    send(node, [0])
    member.expect("publish")
    send(node, range(1, CAP + 1))
    await_blocked(node)
    member.publish_acked("t/0", "-1")


def test_a_group_without_a_cap_is_blocked_when_the_store_is_nearly_full(deploy):
    size = 8 << 20
    store = (
        deploy.database.config(bytes_max=size)
        if deploy.database
        else {"store": {"bytes_max": size}}
    )
    node = deploy.single(store | group(queue_messages_max=None))
    device, count = node.client("device", 5), 0
    while device.publish_acked("t/0", str(count).ljust(size // 128)) == 0:
        count += 1
        assert count < 128
    assert count > 100
    await_blocked(node)
    member = worker(node, "member", False)
    assert work(member, count) == list(range(count))
    wait_until(lambda: device.publish_acked("t/0", "-1") == 0, what="the end of the refusals")
    assert work(member, 1) == [-1]


@pytest.mark.parametrize(
    "queue_full, when_blocked, first",
    [("drop_new", "drop", 0), ("drop_oldest", None, 5), ("drop_oldest", "refuse", None)],
)
def test_a_group_drops_only_if_it_says_so(deploy, queue_full, when_blocked, first):
    node = deploy.single(group(when_blocked=when_blocked) | {"limits": {"queue_full": queue_full}})
    watcher = watch(node)
    send(node, range(CAP))
    if first is None:
        await_blocked(node)
        assert node.client("device", 5).publish_acked("t/0", "-1") == QUOTA_EXCEEDED
    else:
        send(node, range(CAP, CAP + 5))
        assert work(watcher, CAP + 5) == list(range(CAP + 5))
    await_equal(lambda: dropped(node), 0 if first is None else 5)
    assert work(worker(node, "member", False), CAP) == [n + (first or 0) for n in range(CAP)]


def test_only_a_declared_group_takes_the_key(dunlin_bin, tmp_path):
    done = check(dunlin_bin, tmp_path, group(filters=None, when_blocked="refuse"))
    assert done.returncode == 2 and "when_blocked: has no meaning" in done.stderr


def test_a_declared_group_inherits_the_strategy(deploy):
    node = deploy.single(merge(group(), {"topics": {"shared_strategy": "sticky"}}))
    first, second = worker(node, "first", False), worker(node, "second", False)
    send(node, range(10))
    assert work(first, 10) == list(range(10))
    second.expect_nothing()
    assert shares(node, "list")[0]["strategy"] == "sticky"
