"""Rules that come, change and go while the node runs. Nothing that it has acknowledged is lost."""
import pytest

from kit.load import Load, parse
from kit.node import free_ports, wait_until
from kit.operator import reload, rewrite
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
REPORT = {"id": "report", "type": "outbound", "topic": "sensors", "queue": "up"}
COMMAND = {"id": "command", "type": "inbound", "topic": "commands", "queue": "down"}


def change(node, **sections):
    """Reloads the node with other sections; returns the keys that the answer says have changed."""
    rewrite(node, **sections)
    status, told = reload(node)
    assert status == 200 and told["needsRestart"] == [], told
    assert {c["inForce"] for c in told["changed"]} == {"at once"}, told
    return [c["key"] for c in told["changed"]]


def await_state(node, rule, state):
    return wait_until(lambda: (r := node.api.rule(rule))["state"] == state and r, what=lambda: f"{state}: {node.api.rules()}")


def drain(node, queue):
    """All that the queue has."""
    bodies = []
    while batch := node.api.queue_get(queue, "e2e", count=1000, wait=1):
        node.api.queue_ack(queue, "e2e", batch)
        bodies += [m.body for m in batch]
    return bodies


def more(load, count=1000):
    goal = load.acked_count() + count
    wait_until(lambda: load.error or load.acked_count() >= goal, what="the load goes on")
    assert load.error is None, load.error


def sent(load):
    return {d.name: d.sent for d in load.devices}


def test_a_rule_comes_pauses_goes_on_and_goes_under_load(make_node, uid):
    node = make_node()  # without any rule
    with Load(node.port, uid, "sensors", rate=1000) as load:
        more(load)
        before = load.acked()
        assert change(node, rules=[REPORT]) == ["rules.report"]
        first = sent(load)
        more(load)
        assert change(node, rules=[{**REPORT, "paused": True}]) == ["rules.report.paused"]
        at_pause = await_state(node, "report", "paused")["sent"]
        more(load)
        paused = node.api.rule("report")
        assert paused["sent"] == at_pause and paused["lag"] >= 1000, paused
        assert change(node, rules=[REPORT]) == ["rules.report.paused"]
        more(load)
        assert change(node, rules=[{**REPORT, "paused": True}]) == ["rules.report.paused"]
        more(load)  # the spool has something to send when the rule goes
        last = load.acked()
        assert change(node, rules=[]) == ["rules.report"]
        end = sent(load)
        more(load)
        load.stop(settle=10)
    assert load.error is None, f"{load.error!r}\n{node.log_tail()}"
    wait_until(lambda: node.api.rules() == {}, what=lambda: f"all is sent: {node.api.rules()}")
    got = parse(drain(node, "up"))
    assert len(got) == len(set(got)), "each message once"
    missing = {(d, n) for d, n in last if n >= first[d]} - set(got)
    assert not missing, f"{len(missing)} acknowledged messages did not arrive: {sorted(missing)[:5]}"
    early, late = set(got) & before, {(d, n) for d, n in got if n >= end[d]}
    assert not early and not late, "the rule takes messages from one reload to the other"


def test_a_paused_inbound_rule_leaves_the_messages_in_the_queue(make_node, uid):
    node = make_node({"rules": [COMMAND]})
    s, p = Wire.open(node.port, f"{uid}s", 5), Wire.open(node.port, f"{uid}p", 5)
    s.subscribe("commands/#", 1)
    node.api.queue_put("down", "one")
    assert s.take().payload == b"one"
    change(node, rules=[{**COMMAND, "paused": True}])
    node.api.queue_put("down", "two")
    wait_until(lambda: node.api.rule("command")["state"] == "paused", what=lambda: str(node.api.rules()))
    p.publish_acked("commands/x", "of a device")
    assert s.take().payload == b"of a device", "and not the backend's"
    change(node, rules=[COMMAND])
    assert s.take(20).payload == b"two"


def test_the_connection_changes_and_no_message_is_lost(make_node, uid):
    """From the queue inside the node to a RocketMQ that does not answer, and back."""
    node = make_node({"rules": [REPORT]})
    p = Wire.open(node.port, f"{uid}p", 5)
    p.publish_acked("sensors/a", "one")  # that means spooled, not sent
    wait_until(lambda: (r := node.api.rule("report"))["sent"] == 1 and r["lag"] == 0)
    assert change(node, rocketmq={"endpoint": f"127.0.0.1:{free_ports(1)[0]}"}) == ["rocketmq.endpoint"]
    assert p.publish_acked("sensors/a", "two") == 0
    assert await_state(node, "report", "retrying")["lag"] == 1
    assert drain(node, "up") == [b"one"], "backends can still read what the node's own queue has"
    assert change(node, rocketmq={}) == ["rocketmq.endpoint"]
    wait_until(lambda: node.api.rule("report")["lag"] == 0, what=lambda: str(node.api.rules()))
    assert drain(node, "up") == [b"two"]


def test_what_a_removed_rule_could_not_send_is_told_and_kept(make_node, uid):
    away = {"endpoint": f"127.0.0.1:{free_ports(1)[0]}"}
    node = make_node({"rocketmq": away, "rules": [REPORT]})
    p = Wire.open(node.port, f"{uid}p", 5)
    p.publish_acked("sensors/a", "one")
    change(node, rules=[])
    assert p.publish_acked("sensors/a", "two") == 0x10, "nobody takes it any more"
    assert await_state(node, "report", "retrying")["lag"] == 1
    status, told = (rewrite(node, rocketmq={}), reload(node))[1]
    assert status == 422 and "rocketmq.endpoint" in str(told), told
    node.stop()
    node.start()  # with the queue inside the node
    left = await_state(node, "report", "removed")
    assert left["lag"] == 1 and "add it again" in left["lastError"], left
    node.await_log("spool_without_rule rule=report messages=1")
    change(node, rules=[REPORT])
    wait_until(lambda: node.api.rule("report")["lag"] == 0, what=lambda: str(node.api.rules()))
    assert drain(node, "up") == [b"one"]


def test_a_rule_keeps_its_type_while_the_node_runs(make_node):
    node = make_node({"rules": [REPORT]})
    rewrite(node, rules=[{**COMMAND, "id": "report"}])
    status, told = reload(node)
    assert status == 422 and "rules.0.type" in str(told), told
    assert node.api.rule("report")["type"] == "outbound"
