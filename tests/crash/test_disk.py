"""A real node whose disk is full or damaged, its start, and the commands that look into it.

FULL_DISK_S: for how long the disk is full (3).
"""
import itertools
import json
import os
import shutil
import time

import pytest
from kit.node import wait_until
from kit.operator import dunlin
from kit.slow import WAIT_S
from kit.wire import Wire, subscribe

FULL_S = int(os.environ.get("FULL_DISK_S", "3"))
QUOTA_EXCEEDED = 0x97


def session(node, name):
    return Wire.open(node.port, name, 5, clean=False, keep_alive=0, props={"session_expiry": 3600})


def leave_queue(node, name, messages):
    """An offline session. Returns the payloads that wait for it."""
    s, p = session(node, name), Wire.open(node.port, "publisher", 5)
    s.subscribe(name, 1)
    s.disconnect()
    payloads = [f"{n} {os.urandom(100).hex()}".encode() for n in range(messages)]
    for payload in payloads:
        assert p.publish_acked(name, payload) == 0
    p.disconnect()
    return payloads


def take_queue(node, name):
    s = session(node, name)
    s.subscribe(name, 1)
    p = Wire.open(node.port, "publisher", 5)
    wait_until(lambda: p.publish_acked(name, "end") == 0, what="the store takes a message")
    return list(iter(lambda: s.take().payload, b"end"))


# Without a reserve, a write fails.
@pytest.mark.parametrize("reserve", ["1GiB", "0"])
@pytest.mark.timeout(120 + FULL_S)
def test_a_full_disk_loses_nothing_that_was_acknowledged(disk, make_node, reserve):
    node = make_node({"node": {"data_dir": disk.data_dir}, "store": {"reserve_bytes": reserve}})
    early, acknowledged = leave_queue(node, "early", 700), leave_queue(node, "late", 10)
    p, numbers = Wire.open(node.port, "writer", 5), itertools.count()

    def is_taken(size=100):
        payload = str(next(numbers)).encode().ljust(size)
        code = p.publish_acked("late", payload)
        assert code in (0, QUOTA_EXCEEDED)
        if code == 0:
            acknowledged.append(payload)
        return code == 0

    with disk.full():
        wait_until(lambda: not is_taken(500_000), 60, "a refusal", every=0.01)
        until = time.monotonic() + FULL_S
        while time.monotonic() < until:
            assert not is_taken()
            time.sleep(0.5)
        assert node.api.ready()
        assert "the disk is full" in dunlin(node, "status")[1]
        assert node.api.metrics()["dunlin_store_refused_total", ()] > 0
        s = session(node, "early")
        assert s.connack.session_present
        assert [s.take().payload for _ in early] == early
        s.ping()
        other = Wire.open(node.port, "not-stored", 5)
        other.subscribe("live", 1)
        assert p.publish_acked("live", "goes on") == 0
        assert other.take().payload == b"goes on"
    wait_until(lambda: node.api.metrics()["dunlin_store_refuses", ()] == 0, what="it recovers")
    assert is_taken()
    node.kill9()
    node.start()
    wanted = set(acknowledged)
    assert [m[:9] for m in take_queue(node, "late") if m in wanted] == [m[:9] for m in acknowledged]
    assert take_queue(node, "early") == []


def test_what_a_full_disk_refuses_costs_no_delayed_or_queued_message(disk, make_node):
    limits = {"queue_messages_max": 10, "queue_full": "drop_oldest"}
    node = make_node({"node": {"data_dir": disk.data_dir}, "limits": limits})
    queue = leave_queue(node, "full", 10)
    leave_queue(node, "empty", 0)
    p = Wire.open(node.port, "writer", 5)
    assert p.publish_acked("$delayed/3/empty", "due") == 0
    with disk.full():
        wait_until(lambda: node.api.metrics()["dunlin_store_refuses", ()], what="a full disk")
        assert p.publish_acked("full", "refused") == QUOTA_EXCEEDED
        time.sleep(4)
        node.kill9()
    node.start()
    assert session(node, "empty").take().payload == b"due"
    s = session(node, "full")
    assert [s.take().payload for _ in queue] == queue


def test_a_shared_subscription_keeps_its_queue_on_a_full_disk(disk, make_node):
    node = make_node({"node": {"data_dir": disk.data_dir}})
    props = {"session_expiry": 3600, "receive_maximum": 1}
    member = Wire.open(node.port, "member", 5, clean=False, props=props)
    member.subscribe("$share/workers/jobs", 1)
    p, jobs = Wire.open(node.port, "writer", 5), [str(n).encode() for n in range(20)]
    assert {p.publish_acked("jobs", job) for job in jobs} == {0}
    with disk.full():
        wait_until(lambda: node.api.metrics()["dunlin_store_refuses", ()], what="a full disk")
        member.disconnect()  # what it was never sent goes back to the subscription
        wait_until(lambda: node.api.metrics()["dunlin_connections", ()] == 1, what="it has gone")
    wait_until(lambda: p.publish_acked("jobs", "end") == 0, what="the store takes a message")
    node.kill9()
    member = session(node.start(), "member")
    assert list(iter(lambda: member.take().payload, b"end")) == jobs


def test_a_qos2_subscriber_drains_its_queue_on_a_full_disk(disk, make_node):
    node = make_node({"node": {"data_dir": disk.data_dir}})
    s, p = session(node, "s"), session(node, "p")
    s.subscribe("t", 2)
    s.disconnect()
    queue = [str(n).encode() for n in range(100)]
    assert {p.publish_acked("t", payload, 2) for payload in queue} == {0}
    with disk.full():
        wait_until(lambda: node.api.metrics()["dunlin_store_refuses", ()], what="a full disk")
        s = session(node, "s")
        assert [s.take().payload for _ in queue] == queue
        s.ping()  # behind the last PUBREL
        p.publish("t", "refused", 2, pid=1000)
        assert p.expect("pubrec").reason == QUOTA_EXCEEDED


def test_a_full_disk_keeps_a_will_that_is_not_published_yet(disk, make_node):
    node = make_node({"node": {"data_dir": disk.data_dir}, "limits": {"will_grace_s": 600}})
    will = {"topic": "watcher", "payload": b"offline", "qos": 1}
    device = Wire.open(node.port, "device", 5, will=will, props={"session_expiry": 3600})
    leave_queue(node, "watcher", 0)
    with disk.full():
        wait_until(lambda: node.api.metrics()["dunlin_store_refuses", ()], what="a full disk")
        assert node.api.call("DELETE", "/api/v1/clients/device?delayWill=true")[0] == 200
        device.expect("disconnect")
        leave_queue(node, "sync", 0)
        node.kill9()
    node.start()
    assert node.api.call("DELETE", "/api/v1/clients/device/session")[0] == 200
    assert session(node, "watcher").take().payload == b"offline"


def test_damage_in_each_kind_of_file_is_named_and_the_rest_is_served(make_node, tmp_path):
    node, queues = make_node({}), {}
    for name in ("a", "b", "c"):  # each start writes the log into tables
        node.kill9()
        queues[name] = leave_queue(node.start(), name, 300)
    node.kill9()
    folder = node.data_dir / "sessions"
    whole = shutil.copytree(folder, tmp_path / "whole")
    for kind, cut in itertools.product(("*.log", "*.sst", "MANIFEST-*", "CURRENT"), (False, True)):
        shutil.rmtree(folder)
        shutil.copytree(whole, folder)
        file = max(folder.glob(kind), key=lambda f: f.stat().st_size)
        content = bytearray(file.read_bytes())
        # A log that ends between two records looks like one that had no more.
        at = content.find(queues["c"][150]) if kind == "*.log" else len(content) // 2
        content[at] ^= 0xFF
        file.write_bytes(content[:at] if cut else content)
        node.log_path.unlink()
        if kind == "*.log" or (kind, cut) == ("*.sst", True):  # more than a block may be lost
            node.launch_only()
            assert node.process.wait(WAIT_S) == 2
            assert dunlin(node, "store", "repair")[0] == 0
        node.start()
        got = {name: take_queue(node, name) for name in queues}
        case = f"{file.name}, cut: {cut}\n{node.log()}"
        if (kind, cut) == ("*.sst", True):  # it may have deleted records of the older table
            assert got["c"] == queues["c"], case
        else:
            assert sum(got[name] == queues[name] for name in queues) >= 2, case
        assert all(set(got[name]) <= set(queues[name]) for name in queues), case
        node.await_log(file.name)
        repairs = node.api.metrics()["dunlin_disk_repairs_total", ()]
        assert repairs > 0 or "dunlin store repair" in node.log(), case
        node.kill9()


def test_what_is_due_at_the_start_finds_all_subscriptions(make_node):
    node = make_node({})
    for n in range(300):
        s = session(node, f"s{n}")
        s.send(subscribe(1, [(f"+/{n}/{k}", 1) for k in range(300)] + [("news", 1)], 5))
        assert set(s.expect("suback").codes) == {1}
        s.disconnect()
    assert Wire.open(node.port, "p", 5).publish_acked("$delayed/1/news", "x") == 0
    node.kill9()
    time.sleep(1)
    metrics = node.start().api.metrics
    waiting = wait_until(lambda: metrics()["dunlin_store_waiting_messages", ()], what="it is due")
    assert waiting == 300


def test_the_commands_read_and_copy_the_store_of_a_running_node(make_node, tmp_path):
    node = make_node({})
    queue = leave_queue(node, "lamp", 100)
    p = Wire.open(node.port, "p", 5)
    for topic, payload in (("kept", b"\xff"), ("removed", "x"), ("removed", "")):
        p.publish_acked(topic, payload, retain=True)
    assert dunlin(node, "store", "check")[:2] == (
        0, "ok: 1 sessions, 100 messages, 1 retained messages\n")
    rows = [line.split()[:2] for line in dunlin(node, "store", "stats")[1].splitlines()]
    assert ["sessions", "1"] in rows and ["lamp", "100"] in rows
    head, *messages, kept = map(json.loads, dunlin(node, "store", "export")[1].splitlines())
    assert head["subscriptions"] == [{"filter": "lamp", "qos": 1}]
    assert [m["payload"].encode() for m in messages] == queue
    assert (kept["topic"], kept["payload_base64"]) == ("kept", "/w==")
    assert dunlin(node, "store", "export", "nobody")[0] == 1
    node.kill9()
    node.start()  # it writes its log into tables
    backup = str(tmp_path / "backup")
    assert dunlin(node, "store", "backup", backup)[0] == 0
    assert {f.stat().st_nlink for f in (tmp_path / "backup").rglob("*.sst")} == {1}
    assert {(tmp_path / f).stat().st_mode & 0o777 for f in ("backup", "backup/sessions")} == {0o700}
    assert dunlin(node, "store", "backup", backup)[0] == 1
    assert dunlin(node, "store", "backup", str(node.data_dir / "in"))[0] == 1
    assert take_queue(make_node({"node": {"data_dir": backup}}), "lamp") == queue
    assert dunlin(node, "clients", "end", "lamp")[0] == 0
    wait_until(lambda: "0 sessions, 0 messages" in dunlin(node, "store", "check")[1], what="empty")


def test_an_export_says_that_it_lacks_damaged_messages(make_node):
    node = make_node({})
    leave_queue(node, "lamp", 100)
    node.kill9()
    log = max((node.data_dir / "sessions").glob("*.log"), key=lambda f: f.stat().st_size)
    content = bytearray(log.read_bytes())
    content[len(content) // 2] ^= 0xFF
    log.write_bytes(content)
    code, _, err = dunlin(node, "store", "export")
    assert (code, "this output is incomplete" in err) == (1, True), err
