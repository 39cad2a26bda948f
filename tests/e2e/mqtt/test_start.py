"""A node that starts publishes nothing before it knows who wants it."""

import time

import pytest
from kit.deployment import both_clusters
from kit.node import port_open, wait_until
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
COMMAND = {"id": "command", "type": "inbound", "queue": "down", "topic": "lamp"}
REPORT = {"id": "report", "type": "outbound", "topic": "lamp", "queue": "up"}


def leave_session(node):
    lamp = Wire.open(node.port, "lamp", clean=False)
    lamp.subscribe("lamp/set", 1)
    lamp.disconnect()


def test_commands_that_waited_reach_a_stored_session(make_node):
    node = make_node({"rules": [{**COMMAND, "paused": True}]})
    leave_session(node)
    commands = [f"command {n}".encode() for n in range(50)]
    node.api.queue_put_many("down", commands[:25], {"mqttSecondTopic": "/set"})
    node.api.queue_put_many("down", commands[25:], {"mqttSecondTopic": "/p2p/lamp"})
    node.stop()
    node.config["rules"] = [COMMAND]
    node.start()
    wait_until(lambda: node.api.rule("command")["sent"] == 50, what="the rule has taken all")
    lamp = Wire.open(node.port, "lamp", clean=False)
    assert {lamp.take().payload for _ in commands} == set(commands)


def test_a_delayed_message_that_is_overdue_reaches_a_rule(make_node):
    node = make_node({"rules": [REPORT]})
    Wire.open(node.port, "p").publish_acked("$delayed/1/lamp/set", "late")
    node.kill9()
    time.sleep(1)
    assert [m.body for m in node.start().api.queue_get("up", "backend")] == [b"late"]


@both_clusters
def test_a_delayed_message_that_is_overdue_reaches_another_node(deploy):
    n1, n2 = deploy()
    leave_session(n2)
    n1.client("p").publish_acked("$delayed/1/lamp/set", "late")
    n1.kill9()
    time.sleep(1)
    n1.start()
    assert n2.client("lamp", clean=False).take().payload == b"late"


def test_a_node_that_the_others_refuse_keeps_its_delayed_messages(make_cluster):
    n1, n2 = make_cluster(2, {"cluster": {"secret": "right"}}, no_database=True).nodes
    leave_session(n2)
    n1.client("p").publish_acked("$delayed/1/lamp/set", "late")
    n1.kill9()
    n1.config["cluster"]["secret"] = "wrong"
    n1.launch_only()
    wait_until(
        lambda: port_open(n1.http_port) and "refuse" in n1.api.get("/readyz")[1], what=n1.log_tail
    )
    time.sleep(2.5)
    n1.kill9()
    n1.config["cluster"]["secret"] = "right"
    n1.start()
    assert n2.client("lamp", clean=False).take().payload == b"late"
