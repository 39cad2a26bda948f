"""Rules that refuse messages, and a disk that stalls: what publishers and operators see."""

import contextlib
import json
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from kit import wire
from kit.deployment import DISK, POSTGRESQL, deployments
from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.preload import preload
from kit.rules import FAST, await_rule, change_rule, command, fill_spool
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
QUOTA_EXCEEDED = 0x97
REFUSING = ("dunlin_rule_refusing", (("rule", "up"),))
OLDEST_WRITE = ("dunlin_disk_oldest_write_seconds", ())


@pytest.fixture
def hook():
    with MockWebhook() as server:
        yield server


def config(hook, **keys):
    rule = {"id": "up", "type": "outbound", "connector": "remote", "topics": ["up/#"]}
    return {"connectors": [hook.connector()], "rules": [rule | FAST | keys]}


def with_full_spool(deploy, hook):
    node = deploy.single(config(hook, paused=True, spool_bytes_max="1MiB", order="device"))
    fill_spool(node, "up/old")
    return node


def with_refusing_rule(deploy, hook):
    """The rule times out, so it refuses messages after they have been routed."""
    keys = config(hook, paused=True, acknowledge="delivered", order="device")
    return deploy.single(keys | {"limits": {"rule_timeout_ms": 200}})


def end_refusals(node):
    config = json.loads(node.config_path.read_text())
    del config["limits"]["rule_timeout_ms"]
    node.config_path.write_text(json.dumps(config))
    change_rule(node, "up", paused=False)
    await_rule(node, "up", lag=0)


def new_payloads(hook):
    """Without repeats, since the rule also delivers what has timed out."""
    return list(dict.fromkeys(p.split()[0] for p in hook.payloads()))


def persistent(node, client_id):
    return Wire.open(node.port, client_id, 4, clean=False)


def test_retransmissions_do_not_inherit_a_refusal(deploy, hook):
    node = with_refusing_rule(deploy, hook)
    pids = range(1, 6)

    def send_window(dup):
        device = persistent(node, "device")
        packets = (wire.publish("up/a", f"{n} {'x' * 3000}", 4, 1, n, dup) for n in pids)
        device.send(b"".join(packets))
        return device

    assert send_window(dup=False).expect_closed() == []
    end_refusals(node)
    device = send_window(dup=True)
    assert [device.expect("puback").pid for _ in pids] == list(pids)
    wait_until(lambda: len(new_payloads(hook)) >= len(pids), what="the rule delivers")
    assert new_payloads(hook) == [str(n) for n in pids]


def send_refused_qos2(node, dup):
    meter = persistent(node, "meter")
    meter.publish("up/meter", "once", 2, dup=dup, pid=7)
    assert meter.expect_closed() == []


@pytest.mark.parametrize(
    ("deploy", "crashes"), [(DISK, False), (DISK, True), (POSTGRESQL, False)], indirect=["deploy"]
)
def test_a_subscriber_gets_a_refused_qos2_message_once(deploy, hook, crashes):
    node = with_refusing_rule(deploy, hook)
    subscriber = persistent(node, "subscriber")
    subscriber.subscribe("up/meter", 2)
    subscriber.go_offline()
    for attempt in range(3):
        send_refused_qos2(node, dup=attempt > 0)
    if crashes:
        node.kill9()
        send_refused_qos2(node.start(), dup=True)

    end_refusals(node)
    meter = persistent(node, "meter")
    for payload, dup in ("once", True), ("next", False):
        assert meter.publish_acked("up/meter", payload, 2, dup=dup, pid=7) == 0
    subscriber = persistent(node, "subscriber")
    assert [subscriber.take().payload[:4] for _ in range(2)] == [b"once", b"next"]
    wait_until(lambda: "next" in new_payloads(hook), what="the rule delivers")
    assert new_payloads(hook) == ["once", "next"]


@deployments(DISK)
def test_a_refused_identifier_does_not_suppress_another_message(deploy, hook):
    node = with_refusing_rule(deploy, hook)
    lamp = persistent(node, "lamp")
    lamp.subscribe("down/lamp", 2)
    send_refused_qos2(node, dup=False)
    assert persistent(node, "meter").publish_acked("down/lamp", "on", 2, pid=7) == 0
    assert lamp.take().payload == b"on"


@deployments(DISK)
def test_a_refused_identifier_does_not_suppress_an_equal_message_without_dup(deploy, hook):
    node = with_refusing_rule(deploy, hook)
    subscriber = persistent(node, "subscriber")
    subscriber.subscribe("up/meter", 1)
    for _ in range(2):
        send_refused_qos2(node, dup=False)
        assert subscriber.take().payload[:4] == b"once"


def assert_reported(node, cause):
    assert f"rule up rejects messages: {cause}" in command(node, "status")
    assert node.api.metrics()[REFUSING] == 1
    node.await_log("rule_refusing rule=up")


def test_a_paused_rule_with_a_full_spool_is_reported(deploy, hook):
    assert_reported(with_full_spool(deploy, hook), "its spool is full")


def test_a_rule_that_times_out_is_reported(deploy, hook):
    limits = {"limits": {"rule_timeout_ms": 200}}
    node = deploy.single(config(hook, paused=True, acknowledge="delivered") | limits)
    assert node.api.metrics()[REFUSING] == 0 and not node.api.troubles()
    assert Wire.open(node.port, "device", 5).publish_acked("up/a", "x") == QUOTA_EXCEEDED
    assert_reported(node, "no response within limits.rule_timeout_ms")


@deployments(DISK)
def test_a_status_rule_that_drops_events_is_reported(deploy, hook):
    rule = {"id": "up", "type": "status", "connector": "remote", "clients": ["*"]}
    rule |= {"paused": True, "spool_bytes_max": "1MiB"}
    node = deploy.single(config(hook) | {"rules": [rule]})

    def is_full():
        for _ in range(100):
            Wire.open(node.port, "d" * 200).disconnect()
        return node.api.rule("up")["refused"] > 0

    wait_until(is_full, what="a full spool")
    assert_reported(node, "its spool is full")


def publish_and_ping(node, topic):
    """In more reads than limits.batches_outstanding_max. No PUBACK may come."""
    device = Wire.open(node.port, topic, 4)
    device.timeout = min(device.timeout, 20)  # below limits.rule_timeout_ms
    for n in range(8):
        device.publish(topic, str(n), 1)
        device.ping()
    return device


def assert_acknowledged(device):
    assert [device.expect("puback").pid for _ in range(8)] == list(range(1, 9))


def test_pings_pass_while_a_rule_delays_the_pubacks(deploy, hook):
    node = deploy.single(config(hook, paused=True, acknowledge="delivered"))
    device = publish_and_ping(node, "up/a")
    change_rule(node, "up", paused=False)
    assert_acknowledged(device)


@pytest.fixture
def stalled_disk(tmp_path, monkeypatch):
    """Within `with stalled_disk():`, no sync ends in the nodes that the test has started."""
    flag = tmp_path / "stalled"
    preload("stalled_sync", tmp_path, monkeypatch)
    monkeypatch.setenv("STALL_FILE", str(flag))

    @contextlib.contextmanager
    def stall():
        flag.touch()
        try:
            yield
        finally:
            flag.unlink()

    return stall


@deployments(DISK)
def test_a_stalled_disk_is_reported_and_pings_pass(deploy, hook, stalled_disk):
    node = deploy.single(config(hook))
    subscriber = persistent(node, "subscriber")
    subscriber.subscribe("queued", 1)
    subscriber.go_offline()
    with stalled_disk():
        devices = [publish_and_ping(node, topic) for topic in ("queued", "up/a")]
        node.await_log("disk_stalled")
        assert "the disk is stalled" in command(node, "status")
        assert node.api.metrics()[OLDEST_WRITE] >= 5
    for device in devices:
        assert_acknowledged(device)
    wait_until(lambda: not node.api.troubles(), what="the end of the stall")


@deployments(DISK)
@pytest.mark.parametrize("path", ["clients/gone/session", "shares/g?filter=queued"])
def test_a_deletion_is_confirmed_only_when_it_is_on_the_disk(deploy, stalled_disk, path):
    node = deploy.single()
    client = persistent(node, "gone")
    client.subscribe("$share/g/queued", 1)
    client.go_offline()
    with ThreadPoolExecutor(1) as pool:
        with stalled_disk():
            call = pool.submit(node.api.call, "DELETE", f"/api/v1/{path}")
            assert not wait([call], 0.5).done, call.result()
        assert call.result()[0] == 200
    node.kill9()
    node.start()
    assert node.api.get("/api/v1/clients/gone")[0] == 404
