"""The official server-sdk against three nodes behind one address, with RocketMQ behind them."""

import time

import pytest
from kit.deployment import both_clusters
from kit.node import free_ports, wait_until
from kit.relay import Relay
from kit.server_sdk import KEY, SECRET, Sdk
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(300)]


@pytest.fixture
def nodes(rocketmq, deploy, uid):
    queue = f"home_{uid}"
    rocketmq.topics(queue, groups=["server-sdk"])
    far = Relay(rocketmq.grpc_port, delay_s=0.4)  # messages are on their way when a node stops
    config = {
        "rocketmq": {"endpoint": f"127.0.0.1:{far.port}"},
        "product": {"keys": [{"id": KEY, "secret": SECRET}], "topics": ["home"], "device_role": ""},
        "rules": [{"id": "home", "type": "outbound", "topic": "home", "queue": queue}],
    }
    made = deploy(config, count=3, start=False)
    for node in made:
        (node.amqp_port,) = free_ports(1)
        node.config["listeners"].append(
            {"name": "sdk", "transport": "amqp", "address": f"127.0.0.1:{node.amqp_port}"}
        )
    deploy.start()
    yield made
    made[0].cluster.stop()
    far.cut()


@both_clusters
def test_nothing_is_lost_while_each_node_restarts(nodes, uid):
    balancer = Relay(nodes[0].amqp_port)
    sent = []
    with Sdk(balancer.port, "--topic", "home").ready() as sdk:
        for at, node in enumerate(nodes):
            # New connections go to the next node, and the present one ends.
            balancer.to = nodes[(at + 1) % 3].amqp_port
            pub = Wire.open(nodes[(at + 2) % 3].port, f"{uid}p{at}", 4)
            pub.publish_acked("home/x", f"first {at}")
            wait_until(lambda at=at: f"first {at}" in sdk.bodies(), 60, "it reads at this node")
            time.sleep(2)  # RocketMQ has answered the acknowledgement
            for n in range(40):
                if n == 20:
                    node.stop()
                    node.start()
                pub.publish_acked("home/x", f"{at}:{n}")
                sent.append(f"{at}:{n}")
            pub.close()
        wait_until(
            lambda: set(sdk.bodies()) >= set(sent),
            90,
            lambda: f"all come; missing {sorted(set(sent) - set(sdk.bodies()))[:9]}",
        )
        device = Wire.open(nodes[1].port, f"{uid}d", 4)
        device.subscribe("home/cmd", 1)
        assert sdk.send("home/cmd", "on") and device.take().payload == b"on"
