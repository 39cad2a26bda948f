"""Large fleets (docs/operate/sizing.md): a wildcard filter for each device; several clusters."""

import contextlib
import uuid

import pytest

from kit.java_clients import Backend
from kit.node import wait_until
from kit.postgresql import shared_server
from kit.postgresql_nodes import member
from kit.sessions import clean, offline, stored

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(480)]


def test_other_nodes_forward_exactly_what_a_wildcard_filter_matches(database, make_node):
    home = member(make_node, "home", database.config() | {"node": {"reactors": 2}}).await_ready()
    device, persistent = clean(home, "device"), stored(home, "persistent")
    shapes = [f"dev/7/{'+/' * depth}set" for depth in range(1, 21)]  # more than are hashed
    for topic_filter in shapes:
        device.subscribe(topic_filter)
    persistent.subscribe("dev/8/#", 1)
    other = member(make_node, "other", database.config() | {"node": {"reactors": 3}}).await_ready()
    publisher = clean(other, "publisher")

    def forwards(topic):
        before = other.api.metrics()["dunlin_forwarded_total", ()]
        publisher.publish_acked(topic)
        return other.api.metrics()["dunlin_forwarded_total", ()] > before

    for topic in (shape.replace("+", "x") for shape in shapes):
        assert forwards(topic) and device.take().topic == topic
    assert not any(map(forwards, ["dev/7/x/report", "dev/7", "dev/9/x/set"]))
    assert not forwards("dev/8/inbox") and persistent.take().topic == "dev/8/inbox"
    publisher.publish("dev/8", "QoS 0")
    assert persistent.take().payload == b"QoS 0"
    device.unsubscribe(shapes[0])
    wait_until(lambda: not forwards("dev/7/x/set"), what="the other node forgets the filter")
    assert forwards("dev/7/x/x/set")


def test_independent_clusters_share_one_rocketmq(rocketmq, make_cluster, postgresql_cleanup, uid):
    run, names = uuid.uuid4().hex[:8], ("east", "west")
    reports = f"reports_{run}"
    commands = {name: f"commands_{name}_{run}" for name in names}
    backend = Backend(rocketmq, "Remoting")
    groups = [f"DUNLIN_commands_{name}" for name in names]
    rocketmq.topics(reports, *commands.values(), groups=groups)
    nodes = {}
    for name in names:
        database = shared_server().database()
        postgresql_cleanup.callback(database.drop)
        rules = [
            {"id": "reports", "type": "outbound", "topic": "up", "queue": reports},
            {"id": f"commands_{name}", "type": "inbound", "queue": commands[name], "topic": "down"},
        ]
        own = {"cluster": {"name": name}, "rocketmq": rocketmq.config()}
        nodes[name] = make_cluster(2, database.config() | own | {"rules": rules}).nodes
        offline(nodes[name][0], "lamp", "down/#")

    with contextlib.closing(backend):
        # Nodes and rules have the same names in both clusters, but their messages' IDs must differ.
        sent = set()
        for name in names:
            for n, node in enumerate(nodes[name]):
                assert clean(node, f"sensor{n}").publish_acked("up/t", f"{name}{n}") == 0
                sent.add(f"{name}{n}".encode())
        got = backend.receive(reports, lambda ms: {m.body for m in ms} >= sent, 90)
        assert len({m.id for m in got}) == len(sent)

        for name in names:
            backend.send(commands[name], name, {"mqttSecondTopic": "/lamp"})
        lamps = {name: stored(nodes[name][1], "lamp") for name in names}
        assert [lamp.take(90).payload for lamp in lamps.values()] == [b"east", b"west"]

        for node in nodes["east"]:
            node.kill9()
        assert lamps["west"].publish_acked("up/t", "alone") == 0
        backend.receive(reports, lambda ms: b"alone" in {m.body for m in ms}, 90)
