"""An orderly restart is invisible to MQTT clients, and stored times are deadlines."""

import shutil
import subprocess
import time

import pytest

from kit import wire
from kit.deployment import both_clusters
from kit.node import wait_until
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
DISK = {"store": {"sessions": "disk"}}


def persistent(node, client_id, expiry=3600, receive_maximum=100, **more):
    props = {"session_expiry": expiry, "receive_maximum": receive_maximum}
    return Wire.open(node.port, client_id, 5, clean=False, props=props, **more)


def restart(node, how="stop"):
    getattr(node, how)()
    node.start()


def shown(packets):
    return [(p.kind, p.pid, p.payload, p.dup) for p in packets]


def will(topic, delay=0):
    return {"topic": topic, "payload": b"offline", "qos": 1, "props": {"will_delay": delay}}


def is_online(node, client_id):
    status, text = node.api.get(f"/api/v1/clients/{client_id}/online")
    return status == 200 and "true" in text


def lose(node, client_id, **more):
    persistent(node, client_id, **more).close()
    wait_until(lambda: not is_online(node, client_id), what=f"{client_id} is offline")


def sync_disk(node):
    """SUBACK follows everything that the node has written before."""
    persistent(node, "sync").subscribe("sync")


@pytest.mark.parametrize("topic_filter", ["t", "$share/g/t"])
def test_exchanges_with_a_subscriber_continue(make_node, topic_filter):
    node = make_node(DISK)
    s, p = persistent(node, "s", receive_maximum=4), Wire.open(node.port, "p", 5)
    s.subscribe(topic_filter, 2)
    for payload, qos in (("open", 1), ("acknowledged", 1), ("released", 2), ("open 2", 2)):
        p.publish_acked("t", payload, qos)
    sent = [s.expect("publish") for _ in range(4)]
    s.ack("puback", sent[1].pid)
    s.ack("pubrec", sent[2].pid)
    s.expect("pubrel")
    s.disconnect()
    wait_until(lambda: not is_online(node, "s"), what="the subscriber is offline")
    p.publish_acked("t", "queued", 2)
    restart(node)
    restart(node)
    s = persistent(node, "s")
    assert s.connack.session_present
    again = [s.recv() for _ in range(4)]
    assert shown(again) == [
        ("publish", sent[0].pid, b"open", True),
        ("pubrel", sent[2].pid, b"", False),
        ("publish", sent[3].pid, b"open 2", True),
        ("publish", sent[3].pid + 1, b"queued", False),
    ]
    s.ack("puback", again[0].pid)
    for packet in again[2:]:
        s.ack("pubrec", packet.pid)
        s.expect("pubrel")
    for packet in again[1:]:
        s.ack("pubcomp", packet.pid)
    s.ping()
    restart(node)
    s = persistent(node, "s")
    assert s.connack.session_present
    Wire.open(node.port, "p", 5).publish_acked("t", "next")
    assert s.take().payload == b"next"


def test_retained_messages_of_a_new_subscription_arrive_once(make_node):
    node = make_node(DISK)
    p = Wire.open(node.port, "p", 5)
    for n in range(3):
        p.publish_acked(f"kept/a/{n}", str(n), retain=True)
    s = persistent(node, "s", receive_maximum=1)
    s.subscribe("kept/a/#", 1)
    first = s.expect("publish")
    restart(node)
    s = persistent(node, "s")
    again = [s.take() for _ in range(3)]
    assert shown(again[:1]) == [("publish", first.pid, first.payload, True)]
    assert sorted(m.payload for m in again if m.retain) == [b"0", b"1", b"2"]
    Wire.open(node.port, "p", 5).publish_acked("kept/a/live", "next")
    assert s.take().payload == b"next"


def test_a_repeated_qos2_publish_arrives_once(make_node):
    node = make_node(DISK)
    persistent(node, "s").subscribe("t", 1)
    p = persistent(node, "p")
    p.publish("t", "once", 2, pid=7)
    p.expect("pubrec")
    restart(node)
    p = persistent(node, "p")
    assert p.connack.session_present
    p.publish_acked("t", "once", 2, pid=7, dup=True)
    p.publish_acked("t", "next", 2, pid=7)
    s = persistent(node, "s")
    assert [s.take().payload for _ in range(2)] == [b"once", b"next"]


def open_exchanges(node, topic_filter="t"):
    """Leaves a message without PUBREL from its publisher, and without PUBREC from a subscriber."""
    s, p = persistent(node, "s"), persistent(node, "p")
    s.subscribe(topic_filter, 2)
    p.publish("t", "once", 2, pid=7)
    p.expect("pubrec")
    return s.expect("publish")


@pytest.mark.parametrize("topic_filter", ["t", "$share/g/t"])
def test_qos2_is_exactly_once_across_crashes(make_node, topic_filter):
    node = make_node(DISK)
    sent = open_exchanges(node, topic_filter)
    for how in ("kill9", "stop", "kill9"):
        restart(node, how)
    s, p = persistent(node, "s"), persistent(node, "p")
    assert s.connack.session_present
    assert shown([s.recv()]) == [("publish", sent.pid, b"once", True)]
    p.publish_acked("t", "once", 2, pid=7, dup=True)
    s.ack("pubrec", sent.pid)
    s.expect("pubrel")
    restart(node, "kill9")
    s = persistent(node, "s")
    assert s.expect("pubrel").pid == sent.pid
    persistent(node, "p").publish_acked("t", "once", 2, pid=7)
    assert shown([s.recv()]) == [("publish", sent.pid + 1, b"once", False)]


def test_without_stored_exchanges_a_crash_loses_qos2_state_but_no_message(make_node):
    node = make_node(DISK | {"store": {"sessions": "disk", "qos2_exchanges": False}})
    sent = open_exchanges(node)
    restart(node)
    s = persistent(node, "s")
    assert s.connack.session_present
    assert shown([s.recv()]) == [("publish", sent.pid, b"once", True)]
    restart(node, "kill9")
    s = persistent(node, "s")
    assert not s.connack.session_present
    assert s.take().payload == b"once"


def test_qos1_messages_behind_a_qos2_message_keep_their_identifiers(make_node):
    node = make_node(DISK)
    s, p = persistent(node, "s"), persistent(node, "p")
    s.subscribe("t", 2)
    sent = []
    for n, qos in enumerate((2, 1, 1, 1)):
        p.publish_acked("t", str(n), qos)
        sent.append(s.expect("publish"))
    s.ack("puback", sent.pop(1).pid)
    s.ping()
    for _ in range(2):
        sync_disk(node)
        restart(node, "kill9")
    s = persistent(node, "s")
    assert shown(s.recv() for _ in sent) == [("publish", m.pid, m.payload, True) for m in sent]


@pytest.mark.parametrize("source", ["backup", "archive"])
def test_a_restored_store_says_once_that_it_has_no_sessions(make_node, tmp_path, source):
    data, copy = tmp_path / "data", tmp_path / "copy"
    node = make_node({"node": {"data_dir": str(data)}, **DISK})
    open_exchanges(node)

    def store(*words):
        command = [node.binary, "store", *words, "--set", f"node.data_dir={data}"]
        return subprocess.run(command, capture_output=True, text=True, timeout=60)

    if source == "backup":
        assert store("backup", copy).returncode == 0
        assert "stop it first" in store("restored").stderr
    node.stop()
    if source == "archive":
        shutil.copytree(data, copy)
    node.start()
    assert persistent(node, "s").connack.session_present
    node.kill9()
    shutil.rmtree(data)
    assert store("restored").returncode == 1
    copy.rename(data)
    if source == "archive":
        assert store("restored").returncode == 0
    node.start()
    restart(node, "kill9")
    s, p = persistent(node, "s"), persistent(node, "p")
    assert not s.connack.session_present and not p.connack.session_present
    assert s.take().payload == b"once"
    p.publish_acked("t", "once", 2, pid=7)
    assert s.take().payload == b"once"
    restart(node, "kill9")
    assert all(persistent(node, name).connack.session_present for name in "sp")


def test_a_crash_does_not_bring_back_the_state_of_an_earlier_stop(make_node):
    node = make_node({"store": {"sessions": "disk", "sync": "interval"}})
    persistent(node, "s").subscribe("t", 2)
    restart(node)
    assert persistent(node, "s").connack.session_present
    restart(node, "kill9")
    restart(node)  # the client has not yet heard that its QoS 2 state is void
    assert not persistent(node, "s").connack.session_present


@both_clusters
def test_nodes_that_stop_together_keep_their_exchanges(deploy):
    nodes = deploy()
    s = persistent(nodes[0], "s")
    s.subscribe("t", 2)
    Wire.open(nodes[1].port, "p", 5).publish_acked("t", "open", 2)
    sent = s.expect("publish")
    for node in nodes:
        node.process.terminate()
    for node in nodes:
        assert node.process.wait(40) == 0
    for node in nodes:
        node.launch_only()
    for node in nodes:
        node.await_ready()
    s = persistent(nodes[0], "s")
    assert s.connack.session_present
    assert shown([s.recv()]) == [("publish", sent.pid, b"open", True)]


@both_clusters
def test_a_publisher_that_changes_nodes_before_pubrec_publishes_once(deploy):
    nodes, rounds = deploy(count=3), 100
    s = persistent(nodes[2], "s")
    s.subscribe("t", 1)
    s.disconnect()
    p = persistent(nodes[0], "p")
    for n in range(1, rounds + 1):
        p.send(wire.publish("t", str(n), 5, 2, n) + wire.packet("disconnect", 0, b""))
        p.close()
        p = persistent(nodes[n % 2], "p")
        p.publish_acked("t", str(n), 2, pid=n, dup=True)
    s = persistent(nodes[2], "s")
    assert [int(s.take().payload) for _ in range(rounds)] == list(range(1, rounds + 1))


def test_a_connect_cancels_a_stored_will(make_node):
    node = make_node(DISK)
    persistent(node, "watcher").subscribe("will/#", 1)
    devices = [Wire.open(node.port, name, 5, will=will(f"will/{name}")) for name in ("back", "z")]
    sync_disk(node)
    restart(node, "kill9")
    Wire.open(node.port, "back", 5).disconnect()
    watcher = persistent(node, "watcher")
    assert watcher.take().topic == "will/z"
    watcher.expect_nothing()
    for device in devices:
        device.close()


@pytest.mark.parametrize("how", ["stop", "kill9"])
def test_the_end_of_a_session_releases_its_stored_will(make_node, how):
    node = make_node(DISK)
    persistent(node, "watcher").subscribe("will/#", 1)
    for name in ("resumed", "clean", "ended"):
        lose(node, name, will=will(f"will/{name}", 600))
    sync_disk(node)
    restart(node, how)
    restart(node, how)
    watcher = persistent(node, "watcher")
    persistent(node, "resumed").disconnect()
    Wire.open(node.port, "resumed", 5).disconnect()
    Wire.open(node.port, "clean", 5).disconnect()
    assert watcher.take().topic == "will/clean"
    assert node.api.call("DELETE", "/api/v1/clients/ended/session")[0] == 200
    assert watcher.take().topic == "will/ended"


def test_a_will_that_a_planned_disconnect_delays_survives_a_crash(make_node):
    node = make_node({**DISK, "limits": {"will_grace_s": 1}})
    persistent(node, "watcher").subscribe("will/#", 1)
    for name in ("crash", "running"):
        device = persistent(node, name, will=will(f"will/{name}"))
        assert node.api.call("DELETE", f"/api/v1/clients/{name}?delayWill=true")[0] == 200
        device.expect("disconnect")
        if name == "crash":
            sync_disk(node)
            restart(node, "kill9")
    watcher, topics = persistent(node, "watcher"), set()
    while topics != {"will/crash", "will/running"}:
        topics.add(watcher.take().topic)


def test_deadlines_pass_while_the_node_is_down(make_node):
    """Each client returns as soon as the node is ready, which is too late."""
    node, seconds = make_node(DISK), 3
    persistent(node, "watcher").subscribe("will/#", 1)
    lose(node, "lost", will=will("will/lost", seconds))
    connected = persistent(node, "connected", expiry=seconds)
    sync_disk(node)
    restart(node, "kill9")  # the expiry of `connected` begins here
    sync_disk(node)
    node.kill9()
    time.sleep(seconds)
    node.start()
    assert not persistent(node, "connected", expiry=seconds).connack.session_present
    assert persistent(node, "lost").connack.session_present
    assert persistent(node, "watcher").take().topic == "will/lost"
    connected.close()
