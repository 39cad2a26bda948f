"""A backend works off a long queue. tests/sim/overload_sim_test.cpp checks the rates and times."""

import time

import pytest

from kit.deployment import DISK, deployments
from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.rules import FAST, command
from kit.uploads import (
    BURST,
    SHORT_QUEUES,
    Backend,
    check_that_devices_of_both_nodes_pass_their_uploads,
    check_that_devices_pass_the_uploads,
    fill_until_gated,
    repeating,
    upload,
    waiting_at_gate,
)
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
QUEUE_MAX = 40_000


def test_devices_and_rules_pass_an_upload_to_a_long_queue(deploy, make_mosquitto):
    server = make_mosquitto()
    rule = {"id": "down", "type": "inbound", "connector": "remote", "topics": ["up/door"]}
    config = {"connectors": [server.connector()], "rules": [rule]}
    near, far = deploy.pair(config | {"limits": {"queue_messages_max": QUEUE_MAX}})
    server.await_log("site-down 1 up/door")
    away = Wire.open(far.port, "backend", clean=False)
    away.subscribe("up/#", 1)
    away.go_offline()
    gateway, door = Wire.open(near.port, "gateway"), near.client("door")
    door.subscribe("up/door", 1)
    remote = Wire.open(server.port, "remote", 5)
    for _ in range(38):
        upload(gateway)

    backend = Backend(far)
    with repeating(backend.step), repeating(lambda: upload(gateway)):
        for n in range(8):
            assert door.publish_acked("up/state", "open") == 0
            remote.publish_acked("up/door", str(n))
            assert int(door.take().payload) == n
        assert backend.taken < 13_000, "they have waited until the queue was half empty"
        near.await_log("publishers_waiting")
        assert "long queue of subscriber backend" in command(far, "status")
        wait_until(lambda: near.api.metrics()["dunlin_publishers_waiting", ()] > 0)
    assert near.api.metrics()["dunlin_messages_dropped_total", (("reason", "queue_full"),)] == 0


@pytest.mark.parametrize("topics", ["up/#", "$share/g/up/#"])
def test_a_device_passes_the_uploads_of_its_node_to_a_clean_session(deploy, topics):
    near, far = deploy.pair(SHORT_QUEUES)
    check_that_devices_pass_the_uploads(far, [near], 60 * [near], topics)


def test_a_device_passes_an_upload_in_the_cluster_without_a_database(make_cluster):
    near, far = make_cluster(2, SHORT_QUEUES, no_database=True).nodes
    check_that_devices_of_both_nodes_pass_their_uploads(near, far)


def test_the_subscriber_of_a_short_queue_is_named(deploy):
    node = deploy.single({"limits": {"queue_messages_max": 1000}})
    backend, gateway = Backend(node), Wire.open(node.port, "gateway")
    backend.wire.subscribe("up/#", 1)
    with repeating(backend.step), repeating(lambda: upload(gateway)):
        node.await_log("publishers_waiting")
        wait_until(lambda: "long queue of subscriber backend" in command(node, "status"))


@pytest.mark.parametrize(("who", "clean"), [("persistent", True), ("none", False)])
def test_an_excluded_subscriber_does_not_set_the_pace(deploy, who, clean):
    limits = {"back_pressure": who, "queue_messages_max": 4000, "inflight_max": 500}
    near, far = deploy.pair({"limits": limits})
    watcher, gateway = Backend(far, clean), Wire.open(near.port, "gateway")
    watcher.wire.subscribe("#", 1)
    dropped = "dunlin_messages_dropped_total", (("reason", "queue_full"),)
    with repeating(watcher.step), repeating(lambda: upload(gateway)):
        wait_until(lambda: any(n.api.metrics()[dropped] for n in (near, far)), every=0.3)


def start_with_receiver(deploy, topics, messages_max, **group):
    """Returns the node, and the name of the gate: that of a session, or of a declared group."""
    group |= {"group": "pool", "filters": ["up/#"]}
    groups = [group] if topics.startswith("$share/") else []
    limits = {"queue_messages_max": messages_max, "inflight_max": messages_max // 20}
    node = deploy.single({"limits": limits, "topics": {"shared_groups": groups}})
    return node, topics if groups else "backend"


@deployments(DISK)
@pytest.mark.parametrize("kill", [True, False])
@pytest.mark.parametrize("topics", ["up/#", "$share/pool/up/#"])
def test_gateways_that_return_before_their_backend_lose_nothing(deploy, topics, kill):
    node, receiver = start_with_receiver(deploy, topics, 4000)
    backend = Backend(node)
    backend.wire.subscribe(topics, 1)
    gateways = [Wire.open(node.port, f"gateway{n}") for n in range(9)]
    gateways[0].send(BURST + BURST)
    fill_until_gated(gateways[0], node, receiver)
    for gateway in gateways[1:]:
        gateway.send(BURST)
    backend.began = time.monotonic()
    while backend.taken < 3000:
        backend.step()
    assert waiting_at_gate(node, receiver)
    node.kill9() if kill else node.stop()
    node.start()

    gateways = [Wire.open(node.port, f"gateway{n}") for n in range(4)]
    for gateway in gateways:
        gateway.send(BURST.replace(b"up/old", b"up/new"))
    wait_until(lambda: waiting_at_gate(node, receiver) == 4)
    returned, new = Wire.open(node.port, "backend", clean=False), 0
    while new < 4000:
        new += returned.take().topic == "up/new"


@deployments(DISK)
@pytest.mark.parametrize("is_connected", [True, False])
@pytest.mark.parametrize("topics", ["up/#", "$share/pool/up/#"])
def test_a_stuck_subscriber_slows_nobody_after_a_restart(deploy, topics, is_connected):
    node, _ = start_with_receiver(deploy, topics, 400, when_blocked="drop")
    device = Wire.open(node.port, "device", clean=False)
    device.subscribe(topics, 1)
    if not is_connected:
        device.go_offline()
    upload(Wire.open(node.port, "gateway"))
    node.kill9()
    node.start()
    upload(Wire.open(node.port, "gateway", timeout=5))  # a gate would stop it for 10 s


def test_a_retransmission_of_a_waiting_message_is_not_routed_again(deploy):
    with MockWebhook() as hook:
        hook.answer = lambda payloads: 503
        rule = {"id": "up", "type": "outbound", "connector": "remote", "topics": ["t"]}
        rules = [rule | FAST | {"acknowledge": "delivered"}]
        node = deploy.single({"connectors": [hook.connector()], "rules": rules})
        subscriber, device = node.client("subscriber"), node.client("device")
        subscriber.subscribe("t", 1)
        for dup in (False, True, True):
            device.publish("t", "report", 1, dup=dup, pid=7)
        device.publish("t", "next", 1, dup=True, pid=8)
        assert [subscriber.take().payload for _ in range(2)] == [b"report", b"next"]
        device.expect_nothing()
        hook.answer = lambda payloads: 200
        assert [device.expect("puback").pid for _ in range(4)] == [7, 7, 7, 8]
