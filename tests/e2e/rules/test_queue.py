"""The queue inside the node, as backends use it over HTTP: consumers that hang up, groups, a damaged disk."""
import json
import socket

import pytest

from kit.node import wait_until
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
CONFIG = {"rules": [{"id": "report", "type": "outbound", "topic": "sensors", "queue": "sensors_up"}]}


def groups(node, queue):
    status, text = node.api.get(node.api.queue_path(queue, "groups"))
    if status == 404:
        return {}
    assert status == 200, (status, text)
    return {g["group"]: g for g in json.loads(text)["groups"]}


def test_a_consumer_that_hung_up_takes_no_message(broker, uid):
    with socket.create_connection(("127.0.0.1", broker.http_port), timeout=10) as s:
        path = broker.api.queue_path(uid, "messages")
        s.sendall(f"GET {path}?group=g&wait=60s HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".encode())
        wait_until(lambda: "g" in groups(broker, uid), what="the poll has begun")
    # Whether the node has noticed by now or not: the message must come at once, not after `invisible`.
    broker.api.queue_put(uid, "job")
    (got,) = broker.api.queue_get(uid, "g", wait=10)
    assert got.body == b"job"
    broker.api.queue_ack(uid, "g", [got])


def test_receipts_that_are_refused_are_listed(broker, uid):
    broker.api.queue_put(uid, "1")
    (got,) = broker.api.queue_get(uid, "g")
    body = {"group": "g", "receipts": [got.receipt, "0-1-0000000000000000"]}
    status, text = broker.api.call("POST", broker.api.queue_path(uid, "ack"), body)
    assert (status, json.loads(text)) == (200, {"count": 1, "refused": ["0-1-0000000000000000"]})
    status, text = broker.api.call("POST", broker.api.queue_path(uid + "x", "ack"), body)
    assert json.loads(text)["count"] == 0


def test_groups_have_a_lag_and_can_be_removed(broker, uid):
    broker.api.queue_put_many(uid, ["1", "2", "3"])
    broker.api.queue_ack(uid, "g", broker.api.queue_get(uid, "g", count=2))
    assert groups(broker, uid)["g"]["lag"] == 1
    assert broker.api.metrics()["dunlin_queue_lag", (("group", "g"), ("queue", uid))] == 1
    path = broker.api.queue_path(uid, "groups/g")
    assert broker.api.call("DELETE", path)[0] == 200
    assert broker.api.call("DELETE", path)[0] == 404
    assert groups(broker, uid) == {}


@pytest.mark.parametrize("folder", ["queue", "spool"])
def test_damaged_files_do_not_stop_the_node(make_node, uid, folder):
    node = make_node(CONFIG)
    p = Wire.open(node.port, f"{uid}p")
    for n in range(300):
        p.publish_acked("sensors/a", f"{n}" + "x" * 1000)
    wait_until(lambda: int(node.api.rule("report")["sent"]) == 300, what=lambda: str(node.api.rule("report")))
    node.kill9()
    (log,) = sorted((node.data_dir / folder).glob("*.log"), key=lambda f: f.stat().st_size)[-1:]
    with open(log, "r+b") as f:
        f.seek(log.stat().st_size // 2)
        f.write(b"damaged!")
    node.start()
    wait_until(lambda: "database_repaired" in node.log(), what=node.log_tail)
    s, p = Wire.open(node.port, f"{uid}s"), Wire.open(node.port, f"{uid}q")
    s.subscribe("sensors/b", 1)
    p.publish_acked("sensors/b", "after")
    assert s.take().payload == b"after"
    got = node.api.queue_drain("sensors_up", "g", lambda ms: any(m.body == b"after" for m in ms))
    assert len({m.body for m in got}) > 200  # a block of the log has 32 KiB
