"""A RocketMQ master stores messages that its disk or its slave lacks. A failover loses those."""

import pytest

from kit.mock_rocketmq import (
    FLUSH_DISK_TIMEOUT,
    FLUSH_SLAVE_TIMEOUT,
    SLAVE_NOT_AVAILABLE,
    MockRocketMQ,
)
from kit.node import await_equal, wait_until
from kit.operator import reload, rewrite
from kit.rules import await_rule, publish_all

pytestmark = pytest.mark.dunlin
PROTOCOLS = ("remoting", "local_proxy")
REPORTS = [f"report {n}".encode() for n in range(20)]


def outbound(connector, suffix, **keys):
    name = f"{connector}_{suffix}"
    common = {"type": "outbound", "connector": connector, "retry_min_ms": 20}
    return {"id": name, "topic": name, "queue": name} | common | keys


def with_each_acknowledge(**keys):
    choices = ("stored", "delivered")
    return [outbound(c, a, acknowledge=a, **keys) for c in PROTOCOLS for a in choices]


def start_publishing(node, rules):
    """Returns a device for each rule, which has sent all reports."""
    devices = [node.client(rule["id"], 5) for rule in rules]
    for device, rule in zip(devices, rules):
        for report in REPORTS:
            device.publish(f"{rule['topic']}/x", report, 1)
    return devices


def expect_pubacks(device):
    assert [device.expect("puback").reason for _ in REPORTS] == [0] * len(REPORTS)


def await_attempts(master, rule):
    wait_until(lambda: len(master.unreplicated(rule["queue"])) > 3, what=f"probes of {rule['id']}")


def test_a_rule_keeps_its_messages_and_probes_with_one(deploy):
    with MockRocketMQ(masters=1) as mock:
        (master,) = mock.masters
        master.code = FLUSH_SLAVE_TIMEOUT
        rules = with_each_acknowledge(in_flight_max=1)
        presence = outbound("remoting", "presence", type="status", clients=["remoting_stored"])
        del presence["topic"]
        node = deploy({"connectors": mock.connectors(), "rules": [*rules, presence]})[0]
        devices = start_publishing(node, rules)

        for rule in (*rules, presence):
            await_attempts(master, rule)
        for device, rule in zip(devices, rules):
            if rule["acknowledge"] == "stored":
                expect_pubacks(device)
            else:
                device.expect_nothing(0.1)
            shown = await_rule(node, rule["id"], state="retrying", lag=len(REPORTS), sent=0)
            assert "rocketmq.accept_unreplicated" in shown["lastError"]
            assert "ASYNC_MASTER" in shown["lastError"]
            _, *probes = master.unreplicated(rule["queue"])
            assert probes == [REPORTS[:1]] * len(probes)

        master.code = 0
        for device, rule in zip(devices, rules):
            await_rule(node, rule["id"], state="running", lag=0, deadLetters=0)
            assert master.replicated(rule["queue"]) == REPORTS
            if rule["acknowledge"] == "delivered":
                expect_pubacks(device)
        wait_until(lambda: master.replicated(presence["queue"]), what="the status event")


def test_a_reload_with_accept_unreplicated_ends_the_wait(deploy):
    with MockRocketMQ(masters=1) as mock:
        (master,) = mock.masters
        master.code = SLAVE_NOT_AVAILABLE
        rules = with_each_acknowledge(retry_min_ms=60_000, retry_max_ms=60_000)
        node = deploy.single({"connectors": mock.connectors(), "rules": rules})
        devices = start_publishing(node, rules)
        for rule in rules:
            await_rule(node, rule["id"], state="retrying", lag=len(REPORTS))

        rewrite(node, connectors=mock.connectors(accept_unreplicated=True))
        assert reload(node)[0] == 200
        for device, rule in zip(devices, rules):
            expect_pubacks(device)
            shown = await_rule(node, rule["id"], 30, state="running", lag=0, sent=len(REPORTS))
            assert "count as sent" in shown["lastError"]
            assert {body for b in master.unreplicated(rule["queue"]) for body in b} == set(REPORTS)


def test_only_rules_without_an_order_use_another_broker(deploy):
    with MockRocketMQ(masters=2) as mock:
        failing = mock.masters[0]
        failing.code = FLUSH_DISK_TIMEOUT
        # A batch of one message, so that each rule needs many requests.
        unordered = [
            outbound(c, "any", messages_per_second_max=39) for c in (*PROTOCOLS, "shared_proxy")
        ]
        ordered = [outbound(c, "ordered", order="device") for c in PROTOCOLS]
        node = deploy.single({"connectors": mock.connectors(), "rules": unordered + ordered})
        start_publishing(node, unordered)
        for rule in unordered:
            await_equal(lambda rule=rule: mock.replicated(rule["queue"]), set(REPORTS))
            assert failing.unreplicated(rule["queue"])

        # The messages of a device are its name and a number. Some devices belong to each broker.
        sent = {f"d{n}": [f"d{n} {i}".encode() for i in range(3)] for n in range(8)}
        for name, payloads in sent.items():
            device = node.client(name, 5)
            for rule in ordered:
                publish_all(device, f"{rule['topic']}/x", payloads)
        for rule in ordered:
            await_attempts(failing, rule)
            await_rule(node, rule["id"], state="retrying")
        failing.code = 0
        for rule in ordered:
            await_rule(node, rule["id"], state="running", lag=0)
            stored = [master.replicated(rule["queue"]) for master in mock.masters]
            for payloads in sent.values():
                by_broker = [[body for body in bodies if body in payloads] for bodies in stored]
                assert sorted(by_broker) == [[], payloads]
