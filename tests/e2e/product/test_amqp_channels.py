"""What AMQP 0-9-1 promises to any client: heartbeats, prefetch limits, confirms."""

import json
import re
import struct
import subprocess
import sys
from pathlib import Path

import pytest

from kit.amqp import DEAD_LETTERS, Amqp, frame, long, method, short
from kit.node import free_ports
from kit.operator import reload, rewrite
from kit.slow import WAIT_S
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
KEY, SECRET = "LTAI5tTest", "TestSecret0123456789"
REOPEN = method(1, (20, 40), b"\0\xc8\0\0\0\0\0") + method(1, (20, 10), b"\0")
SELECT = method(1, (85, 10), b"\0")
RETURNS = "dunlin_amqp_repeated_returns_total", ()


@pytest.fixture
def node(make_node):
    return start_with_amqp(make_node)


def start_with_amqp(make_node):
    product = {
        "keys": [{"id": KEY, "secret": SECRET}],
        "topics": ["home"],
        "device_role": "",
        "instance": "any",
    }
    rules = [{"id": "home", "type": "outbound", "topic": "home", "queue": "up"}]
    node = make_node({"product": product, "rules": rules}, start=False)
    (node.amqp_port,) = free_ports(1)
    node.config["listeners"].append(
        {"name": "sdk", "transport": "amqp", "address": f"127.0.0.1:{node.amqp_port}"}
    )
    return node.start()


def publish(topic=b"home/a"):
    header = frame(2, 1, struct.pack(">HHQH", 60, 0, 1, 0))
    return method(1, (60, 40), b"\0\0" + short(topic) * 2 + b"\0") + header + frame(3, 1, b"x")


def test_heartbeats_come_within_the_agreed_interval(node):
    backend = Amqp(node.amqp_port, KEY, SECRET, heartbeat=2)
    for _ in range(2):
        assert backend.read()[0] == 8  # the kit waits for 10 s
        backend.socket.sendall(frame(8, 0, b""))


def test_a_login_for_another_instance_is_refused(node):
    with pytest.raises(AssertionError, match="product.instance"):
        Amqp(node.amqp_port, KEY, SECRET, instance="another")


def test_a_reopened_channel_gets_no_response_of_the_former_one(node):
    backend = Amqp(node.amqp_port, KEY, SECRET)
    consume = method(1, (60, 20), b"\0\0" + short(b"home") + b"\0\0" + long(b""))
    backend.socket.sendall(SELECT + publish() * 2 + consume + REOPEN + SELECT + publish())
    for response in ((85, 11), (20, 41), (20, 11), (85, 11)):
        backend.expect(response)
    assert backend.expect((60, 80)) == struct.pack(">QB", 1, 0)
    backend.set_prefetch(0)


@pytest.mark.parametrize("count, size", [(2, 0), (0, 250)])
def test_a_channel_gets_no_more_than_its_prefetch_limit(node, count, size):
    device = Wire.open(node.port, "device")
    bodies = [str(n).encode() * 100 for n in range(6)]
    for body in bodies:
        device.publish_acked("home/a", body)
    backend = Amqp(node.amqp_port, KEY, SECRET)
    backend.set_prefetch(count, size)
    backend.consume("home")
    got = []
    for _ in range(3):
        got += [backend.take(), backend.take()]
        backend.set_prefetch(count, size)
        backend.ack(got[-1][0], multiple=True)
    assert [body for _, body in got] == bodies


def take_one(node, queue="home"):
    backend = Amqp(node.amqp_port, KEY, SECRET)
    backend.set_prefetch(1)
    backend.consume(queue)
    body = backend.take()[1]
    backend.socket.sendall(REOPEN)  # the response shows that the node has returned the message
    backend.expect((20, 41))
    backend.close()
    return body


def test_disconnects_count_only_with_the_key_and_the_runbook_replays_a_dead_letter(node):
    device = Wire.open(node.port, "device")
    device.publish_acked("home/a", b"\xff")
    assert [take_one(node) for _ in range(20)] == [b"\xff"] * 20
    assert node.api.metrics()[DEAD_LETTERS] == 0
    (only_trouble,) = node.api.troubles()
    assert "keeps returning" in only_trouble["what"]

    rewrite(node, product=node.config["product"] | {"amqp_count_disconnects": True})
    assert reload(node)[0] == 200
    assert [take_one(node) for _ in range(16)] == [b"\xff"] * 16
    backend = Amqp(node.amqp_port, KEY, SECRET)
    backend.consume("home")
    node.await_log("amqp_dead_letter queue=up")
    assert node.api.metrics()[DEAD_LETTERS] == 1
    assert node.api.metrics()[RETURNS] == 5, "counted disconnects are not reported as returns"
    assert "dead letters" in str(node.api.troubles())

    page = (Path(__file__).parents[3] / "docs/develop/amqp.md").read_text()
    script = re.search(r"```python\n(.*?)```", page, re.DOTALL)[1]
    script = script.replace("8080", str(node.http_port)).replace("home_up", "up")
    subprocess.run([sys.executable, "-c", script], check=True, timeout=WAIT_S)
    assert backend.take()[1] == b"\xff"


def test_a_message_that_returns_16_times_is_reported(deploy):
    node = start_with_amqp(deploy.single)
    device = Wire.open(node.port, "device")
    # Many disconnects are no fault, if each one returns another message.
    for n in range(17):
        device.publish_acked("home/a", str(n))
        assert take_one(node) == str(n).encode()
        backend = Amqp(node.amqp_port, KEY, SECRET)
        backend.consume("home")
        backend.ack(backend.take()[0])
        backend.socket.sendall(REOPEN)
        backend.expect((20, 41))
        backend.close()

    device.publish_acked("home/a", b"crashes")
    assert [take_one(node) for _ in range(15)] == [b"crashes"] * 15
    assert "keeps returning" not in str(node.api.troubles())
    assert "amqp_message_keeps_returning" not in node.log()

    assert take_one(node) == b"crashes"
    node.await_log("amqp_message_keeps_returning queue=up message_id=")
    assert re.search(r"returns=16 .*product\.amqp_count_disconnects", node.log())
    assert re.search("keeps returning.*product.amqp_count_disconnects", str(node.api.troubles()))
    assert node.api.metrics()[RETURNS] == 1


def test_the_status_without_a_group_is_that_of_all_clients(node):
    some = {"id": "some", "type": "status", "clients": ["a*"], "queue": "some"}
    rewrite(node, rules=[some])
    assert reload(node)[0] == 200
    with pytest.raises(AssertionError, match=r'clients: \["\*"]'):
        take_one(node, "STATUS")
    rewrite(node, rules=[some, some | {"id": "all", "clients": ["*"], "queue": "all"}])
    assert reload(node)[0] == 200
    Wire.open(node.port, "device").disconnect()
    assert json.loads(take_one(node, "STATUS"))["clientId"] == "device"
