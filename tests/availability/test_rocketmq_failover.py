"""RocketMQ's master fails while its slave is behind: ./test.sh --long rocketmq-failover

The controller elects the slave. When the former master returns, it truncates what the slave lacks.
"""

import contextlib
import os
import signal
import time

import pytest
from rocketmq_replicas import START_S, ReplicaSet

from kit.deployment import DEPLOYMENTS, Deployment
from kit.node import wait_until
from kit.rules import await_rule, publish_all

ACKNOWLEDGE = ("stored", "delivered")
BEFORE, DURING = ([f"{when} {n}".encode() for n in range(20)] for when in ("before", "during"))


@pytest.fixture
def replicas(tmp_path):
    servers = ReplicaSet(tmp_path / "rocketmq")
    try:
        servers.start()
        yield servers
    finally:
        servers.stop()


def bodies(replica, topic):
    return [m.body for m in replica.client.messages(topic, queues=1)]


@pytest.fixture
def nodes(replicas, tmp_path):
    """One node of each deployment. Each of its two rules has a topic of its own."""

    def config(kind):
        rules = [
            {"id": a, "type": "outbound", "topic": a, "queue": f"{kind}_{a}", "acknowledge": a}
            for a in ACKNOWLEDGE
        ]
        for rule in rules:
            for replica in replicas.replicas:
                replica.client.topic(rule["queue"], queues=1)
        limits = {"rule_timeout_ms": 600_000}
        return {"rocketmq": replicas.client.section(), "rules": rules, "limits": limits}

    with contextlib.ExitStack() as stack:
        binary = os.environ["E2E_BINARY"]
        started = [stack.enter_context(Deployment(k, binary, tmp_path)) for k in DEPLOYMENTS]
        yield {each.kind: each(config(each.kind))[0] for each in started}


@pytest.mark.timeout(1200)
def test_no_acknowledged_report_is_lost(replicas, nodes):
    master = wait_until(replicas.master, START_S)
    (slave,) = (replica for replica in replicas.replicas if replica is not master)
    devices = {
        (kind, rule): node.client(rule, 5, keep_alive=0)
        for kind, node in nodes.items()
        for rule in ACKNOWLEDGE
    }
    for (kind, rule), device in devices.items():
        publish_all(device, f"{rule}/meter", BEFORE)
        await_rule(nodes[kind], rule, lag=0)

    slave.process.send_signal(signal.SIGSTOP)
    for (_, rule), device in devices.items():
        for report in DURING:
            device.publish(f"{rule}/meter", report, 1)
    for kind, rule in devices:
        wait_until(lambda k=kind, r=rule: "code 12" in nodes[k].api.rule(r).get("lastError", ""))
    failed_at = time.monotonic()
    master.kill9()
    slave.kill9()  # if it continued, it would still read what its socket has received
    slave.start()
    wait_until(lambda: replicas.master() is slave, START_S, "the election", every=0.5)
    master.start()
    replicas.await_in_sync()
    in_sync_at = time.monotonic()

    for (kind, rule), device in devices.items():
        assert [device.expect("puback", 120).reason for _ in DURING] == [0] * len(DURING)
        await_rule(nodes[kind], rule, 120, state="running", lag=0, deadLetters=0)
    print(f"\nIn sync {in_sync_at - failed_at:.0f} s after the failure.", end=" ")
    print(f"All was sent {time.monotonic() - in_sync_at:.0f} s later.")
    lost = {}
    for kind, rule in devices:
        stored = bodies(slave, f"{kind}_{rule}")
        lost[kind, rule] = len({*BEFORE, *DURING} - set(stored))
        print(f"{kind}, {rule}: {lost[kind, rule]} lost, {len(stored) - len(set(stored))} copies")
    assert not any(lost.values()), lost
