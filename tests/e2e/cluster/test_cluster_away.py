"""Real nodes with disks: one is away for a while, or goes for good."""
import json

import pytest

from kit.node import await_equal, wait_until
from kit.operator import dunlin

pytestmark = pytest.mark.dunlin


def leave_session(node, name, topic):
    device = node.client(name, clean=False)
    device.subscribe(topic, 1)
    device.disconnect()


def backlog(node, other):
    others = json.loads(node.api.get("/api/v1/cluster")[1])["others"]
    return next((o["standing"], o["link"]["backlogMessages"]) for o in others if o["name"] == other)


def test_what_was_published_for_a_dead_node_outlives_the_others_too(make_cluster):
    cluster = make_cluster(3, no_database=True)
    n1, n2, n3 = cluster.nodes
    leave_session(n1, "lamp", "lamp/#")
    payloads = [str(n).ljust(20_000).encode() for n in range(200)]  # more than is read at once
    sender = n2.client("sender")
    for n, payload in enumerate(payloads):
        if n == 50:
            n1.kill9()
        sender.publish_acked("lamp/set", payload)
    assert backlog(n2, "n1") == ("dead", 150)
    n2.kill9()
    n3.kill9()
    cluster.start()
    wait_until(lambda: backlog(n2, "n1") == ("alive", 0), what="an empty backlog")
    lamp = n3.client("lamp", clean=False)
    assert lamp.connack.session_present
    assert [lamp.take().payload for _ in payloads] == payloads
    lamp.expect_nothing(0.3)


def test_remove_empties_a_node_that_runs(make_cluster):
    n1, n2, n3 = make_cluster(3, {"node": {"drain_s": 1}}, no_database=True).nodes
    names = [f"lamp-{n}" for n in range(30)]
    for name in names:
        leave_session(n3, name, "all")
    n1.client("sender").publish_acked("all", "on")
    code, out, err = dunlin(n1, "cluster", "remove", "n3")
    assert (code, "stop it now" in out) == (0, True), err
    assert n3.running() and not n3.api.ready()
    n3.stop()
    for name in names:
        assert n2.client(name, clean=False).take().payload == b"on"


def test_remove_spares_the_last_node_that_takes_clients(make_cluster):
    n1, n2 = make_cluster(2, {"node": {"drain_s": 1}}, no_database=True).nodes
    assert dunlin(n1, "cluster", "remove", "n2")[0] == 0
    wait_until(lambda: "leaving, alive" in dunlin(n1, "cluster", "status")[1], what="n2 is leaving")
    code, _, err = dunlin(n1, "cluster", "remove", "n1")
    assert (code, "leaving does not count" in err, n1.api.ready()) == (1, True, True), err


def test_remove_gives_up_a_dead_node_and_spares_the_last_one(make_cluster):
    n1, n2 = make_cluster(2, no_database=True).nodes
    leave_session(n2, "lamp", "lamp")
    n2.kill9()
    n1.client("sender").publish_acked("lamp", "on")
    n1.kill9()
    n1.start()  # only its disk knows of n2 now
    assert backlog(n1, "n2") == ("dead", 1)
    for name, why in (("n1", "no other live node"), ("n9", "no node has the name")):
        code, _, err = dunlin(n1, "cluster", "remove", name)
        assert (code, why in err) == (1, True), err
    assert dunlin(n1, "cluster", "remove", "n2")[0] == 0
    n1.await_log("messages_lost node=n2 messages=1")
    await_equal(lambda: backlog(n1, "n2"), ("left", 0))
    assert n1.api.ready()


def test_a_node_takes_the_delayed_messages_of_one_that_stops_also_beyond_its_limit(make_cluster):
    n1, n2 = make_cluster(2, {"limits": {"delayed_messages_max": 2}}, no_database=True).nodes
    lamp = n2.client("lamp")
    lamp.subscribe("lamp/#", 1)
    for node in (n1, n2):
        p = node.client(f"p{node.port}", 5)
        assert [p.publish_acked("$delayed/4/lamp/set", n) for n in "abc"] == [0, 0, 0x97]
        p.disconnect()
    n1.stop()
    assert sorted(lamp.take().payload for _ in range(4)) == [b"a", b"a", b"b", b"b"]
