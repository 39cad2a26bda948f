"""Rules whose RocketMQ user has exactly the grants of the manual."""

import re
import time

import pytest

from kit.deployment import DEPLOYMENTS
from kit.node import wait_until
from kit.rocketmq import ROOT
from kit.rocketmq4 import GRANTED, GRANTED_NAMES
from kit.rules import FAST, change_rule
from kit.sites import inbound, numbered

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(600)]
MANUAL = (ROOT / "docs/develop/rocketmq.md").read_text()
LOGIN = {"access_key": GRANTED[0], "secret_key": GRANTED[1]}
NAMES = [*GRANTED_NAMES, *(f"grpc_{kind}" for kind in DEPLOYMENTS)]


@pytest.fixture(scope="module")
def rocketmq5(guarded_rocketmq):
    """Runs the manual's commands, for the tests' user, topics and groups."""

    def mqadmin(line):  # on a busy machine it gives up, and still exits with 0
        run = guarded_rocketmq.mqadmin
        wait_until(lambda: re.search("success|existed", run(*line.split())), 120, line)

    mqadmin(f"createUser -c DefaultCluster -u {GRANTED[0]} -p {GRANTED[1]} -t Normal")
    grants = re.findall(r"^mqadmin createAcl .* -r (\w+):\w+ (.*)", MANUAL, re.M)
    assert [kind for kind, _ in grants] == ["Topic", "Group"]
    for kind, actions in grants:
        resources = ",".join(f"{kind}:{name}" for name in NAMES)
        mqadmin(f"createAcl -c DefaultCluster -s User:{GRANTED[0]} -r {resources} {actions}")
    return guarded_rocketmq


def start(deploy, section, name, **keys):
    """Returns a node that sends `up` through the topic back to `down`, and its device."""
    up = {"id": "up", "type": "outbound", "topic": "up", "queue": name, **FAST}
    node = deploy.single({"rocketmq": section, "rules": [up, inbound(name, name, **keys)]})
    device = node.client("lamp", keep_alive=0)
    device.subscribe("down/#", 1)
    return node, device


def check_name_servers(deploy, server):
    name = server.group(server.topic(f"granted_{deploy.kind}", queues=1))
    server.put(name, numbered("before the rule ", 21))
    node, device = start(deploy, server.section(**LOGIN), name, paused=True)
    time.sleep(0.01)  # the times of messages are in milliseconds
    due = numbered("while paused ", 12)
    server.put(name, due)
    change_rule(node, "down", paused=False)
    assert [device.take(60).payload for _ in due] == due
    node.client("sensor").publish_acked("up", "report")
    assert device.take(60).payload == b"report"

    # The offset is now beyond the end, so the running rule searches by time.
    server.must(215, topic=name)
    server.put(server.topic(name, queues=1), [b"in the new topic"])
    assert device.take(90).payload == b"in the new topic"


def test_name_servers_of_rocketmq_5(deploy, rocketmq5):
    check_name_servers(deploy, rocketmq5)


def test_name_servers_of_rocketmq_4(deploy, rocketmq4):
    assert "`sensors_down=PUB|SUB`" in MANUAL and "`DUNLIN_command=SUB`" in MANUAL
    check_name_servers(deploy, rocketmq4)


def test_the_proxy_of_rocketmq_5(deploy, rocketmq5):
    name = rocketmq5.group(rocketmq5.topic(f"grpc_{deploy.kind}", queues=1))
    node, device = start(deploy, rocketmq5.config(**LOGIN), name)
    sensor = node.client("sensor")

    def comes_back():  # a new group can skip what precedes its first poll
        sensor.publish_acked("up", "report")
        return node.api.rule("down")["taken"]

    wait_until(comes_back, 90, lambda: str(node.api.rules()), every=0.3)
    assert device.take().payload == b"report"
    wait_until(lambda: rocketmq5.committed(name, name) > 0, 60, "the offset")
    wait_until(lambda: node.api.rule("down")["lag"] == 0, 60, "the acknowledgement")
    assert "acknowledging" not in node.api.rule("down")["lastError"]
