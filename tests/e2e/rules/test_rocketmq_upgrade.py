"""Inbound rules that ran under a release keep their positions in a real RocketMQ 4."""

from collections import Counter

import pytest

from kit.deployment import POSTGRESQL, deployments
from kit.node import await_equal
from kit.releases import RELEASED
from kit.rules import await_rule
from kit.sites import inbound

pytestmark = [
    pytest.mark.dunlin,
    pytest.mark.timeout(600),
    pytest.mark.skipif(not RELEASED, reason="RELEASED_PROGRAM is not set"),
]
# "empty" has no message before the upgrade, so its offsets are 0, like those of an unknown group.
# "forgotten" loses its offsets during the upgrade, so only the stored mark tells its position.
RULES = ("used", "empty", "forgotten")
QUEUES = range(4)


class Traffic:
    """A topic and a group for each rule, and what a persistent device has seen of them."""

    def __init__(self, server):
        self.server = server
        self.rules = {name: inbound(server.topic(), server.group(), name) for name in RULES}
        self.ends, self.seen, self.due = Counter(), Counter(), set()

    def put(self, label, rules=RULES, queues=QUEUES):
        bodies = {(r, q): f"{label}: {r} {q}".encode() for r in rules for q in queues}
        for (rule, queue), body in bodies.items():
            self.server.put(self.rules[rule]["queue"], [body], queue)
            self.ends[rule, queue] += 1
        return set(bodies.values())

    def send(self, *arguments):
        self.due |= self.put(*arguments)

    def committed(self, rule, queue):
        return self.server.committed(self.rules[rule]["queue"], self.rules[rule]["group"], queue)

    def receive(self, node):
        """Each queue keeps its order, so a replay would precede the latest message."""
        device = node.client("lamp", clean=False, keep_alive=0)
        while self.due - self.seen.keys():
            self.seen[device.take().payload] += 1
        device.go_offline()
        assert self.seen.keys() == self.due
        # Just after a node has joined, two nodes can read one queue.
        assert not [m for m, n in self.seen.items() if n > 1 and not m.startswith(b"joined")]
        await_equal(lambda: {key: self.committed(*key) for key in self.ends}, dict(self.ends))

    def await_readers(self, *nodes):
        for name, rule in self.rules.items():
            self.server.await_members(rule["group"], len(nodes))
            for node in nodes:
                await_rule(node, name, state="running")


@pytest.fixture
def traffic(rocketmq4, deploy):
    """The first node runs the release, and has consumed all but the history before its rules."""
    traffic = Traffic(rocketmq4)
    traffic.put("history", ("used", "forgotten"), (0, 1))
    config = {"rocketmq": rocketmq4.section(), "rules": list(traffic.rules.values())}
    for node in deploy(config, start=False):
        node.binary = RELEASED
    first = deploy.nodes[0]
    device = first.start().client("lamp", clean=False)
    for name in RULES:
        device.subscribe(name, 1)
    device.go_offline()
    traffic.await_readers(first)
    traffic.send("consumed", ("used", "forgotten"), (0, 2))  # queue 3 never has a message
    traffic.receive(first)
    return traffic


def test_what_is_sent_during_the_upgrade_arrives_once(traffic, rocketmq4, deploy, dunlin_bin):
    node = deploy.nodes[0]
    node.stop()
    traffic.await_readers()
    rocketmq4.forget_offsets(traffic.rules["forgotten"]["group"])
    traffic.send("stopped")
    node.binary = dunlin_bin
    traffic.receive(node.start())
    node.await_log("are gone")


@deployments(POSTGRESQL)
def test_queues_move_between_the_releases_in_a_rolling_upgrade(traffic, deploy, dunlin_bin):
    first, second = deploy.nodes
    traffic.await_readers(first, second.start())
    first.stop()
    traffic.send("only old", ["used"], (0, 2))
    traffic.receive(second)

    first.binary = dunlin_bin
    traffic.await_readers(first.start(), second)
    traffic.send("joined old", ["used"], (0, 1))  # one queue of each node
    traffic.receive(first)

    first.stop()
    second.stop()
    traffic.send("stopped")
    second.binary = dunlin_bin
    traffic.receive(second.start())
    traffic.await_readers(first.start(), second)
    traffic.send("joined new")
    traffic.receive(first)
