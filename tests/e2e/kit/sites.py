"""Nodes whose inbound rules read from a real RocketMQ."""

import pytest

from kit.deployment import DISK, POSTGRESQL, Deployment
from kit.node import wait_until
from kit.rules import FAST, change_rule
from kit.wire import Wire


def inbound(queue, group, name="down", **more):
    keys = {"id": name, "type": "inbound", "topic": name, "queue": queue, "group": group}
    return {**keys, **FAST, **more}


def numbered(prefix, count):
    return [f"{prefix}{n}".encode() for n in range(count)]


class Site:
    """The nodes of one deployment, with a consumer group of their own and one device."""

    def __init__(self, deploy, group, config):
        self.group, self.nodes = group, deploy(config)
        self.connect()

    def connect(self):
        self.device = Wire.open(self.nodes[0].port, "lamp", 5, keep_alive=0)
        self.device.subscribe("#", 1)

    def take(self, count):
        return [self.device.take(90).payload for _ in range(count)]

    def change(self, rule="down", **keys):
        for node in self.nodes:
            change_rule(node, rule, **keys)

    def wait(self, field, holds, rule="down"):
        """Until it holds on one of the nodes."""

        def values():
            return [node.api.rule(rule)[field] for node in self.nodes]

        wait_until(lambda: any(map(holds, values())), 90, lambda: f"{field} is {values()}")

    def await_error(self, text, rule="down"):
        self.wait("lastError", lambda error: text in error, rule)


@pytest.fixture
def deploy_both(dunlin_bin, tmp_path):
    """Both deployments read the same topics, so that RocketMQ's delays and restarts occur once."""
    with (
        Deployment(DISK, dunlin_bin, tmp_path) as disk,
        Deployment(POSTGRESQL, dunlin_bin, tmp_path) as cluster,
    ):

        def start(server, rules_of, grpc=False, **config):
            config["rocketmq"] = server.config() if grpc else server.section()
            groups = {disk: server.group(), cluster: server.group()}
            return [Site(d, g, config | {"rules": rules_of(g)}) for d, g in groups.items()]

        yield start
