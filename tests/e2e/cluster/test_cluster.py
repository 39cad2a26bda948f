"""A cluster acts as one broker: whatever node a client is connected to, it sees the same subscriptions, messages and sessions."""
import time

import pytest

from kit.slow import SLOW, WAIT_S
from kit.wire import Nothing

pytestmark = pytest.mark.dunlin

COUNT = 50


def publish(client, topic, qos, first=0):
    """COUNT numbered messages, each acknowledged before the next one."""
    for n in range(first, first + COUNT):
        (client.publish_acked if qos else client.publish)(topic, str(n), qos)


def take_all(client, first=0, count=COUNT):
    """The messages of publish(): each once and in order."""
    got = []
    try:
        while len(got) < count:
            got.append(int(client.take().payload))
    except Nothing:
        pass  # what is missing is told below
    assert got == list(range(first, first + count))
    client.expect_nothing()


@pytest.mark.parametrize("qos", [0, 1, 2])
def test_a_subscriber_gets_what_is_published_at_another_node(make_cluster, qos):
    n1, n2 = make_cluster(2, no_database=True).nodes
    s, p = n2.client("s"), n1.client("p")
    s.subscribe("a/+", qos)
    publish(p, "a/b", qos)
    take_all(s)


def test_no_message_comes_twice_to_subscribers_at_every_node(make_cluster):
    nodes = make_cluster(3, no_database=True).nodes
    subscribers = [node.client(f"s{n}") for n, node in enumerate(nodes)]
    for s in subscribers:
        s.subscribe("a/#", 1)
    publish(nodes[0].client("p"), "a/b", 1)
    for s in subscribers:
        take_all(s)


def test_a_retained_message_is_there_for_a_new_subscriber_at_another_node(make_cluster):
    n1, _, n3 = make_cluster(3, no_database=True).nodes
    p = n1.client("p")
    p.publish_acked("a/state", "on", 1, retain=True)
    s = n3.client("s")
    s.subscribe("a/#", 1)
    m = s.take()
    assert (m.topic, m.payload, m.retain) == ("a/state", b"on", True)
    p.publish_acked("a/state", "", 1, retain=True)  # deletes it [MQTT-3.3.1-6]
    late = n3.client("late")
    late.subscribe("a/#", 1)
    late.expect_nothing()


def test_a_session_is_found_at_another_node_with_its_queue_in_order(make_cluster):
    n1, n2, n3 = make_cluster(3, no_database=True).nodes
    s = n1.client("s", clean=False)
    s.subscribe("a/b", 1)
    s.disconnect()
    p = n3.client("p")
    publish(p, "a/b", 1)
    s = n2.client("s", clean=False)
    assert s.connack.session_present is True
    take_all(s)
    publish(p, "a/b", 1, first=COUNT)  # its subscription has come along too
    take_all(s, first=COUNT)


def test_a_client_that_connects_at_another_node_is_closed_at_the_first(make_cluster):
    n1, n2 = make_cluster(2, no_database=True).nodes
    first = n1.client("c")
    second = n2.client("c")
    first.expect_closed()  # [MQTT-3.1.4-3]
    second.ping()


@pytest.mark.parametrize("fault", ["kill9", "freeze"])
def test_the_others_go_on_without_a_node(make_cluster, fault):
    n1, n2, n3 = make_cluster(3, no_database=True).nodes
    s, p = n2.client("s"), n1.client("p")
    s.subscribe("a/b", 1)
    n3.client("lost").subscribe("a/b", 1)  # so that the publisher's node waits for n3
    publish(p, "a/b", 1)
    take_all(s)
    getattr(n3, fault)()
    begin = time.monotonic()
    publish(p, "a/b", 1, first=COUNT)
    assert time.monotonic() - begin < 5 * SLOW, "publishers wait at most 3 s for a node that is gone"
    take_all(s, first=COUNT)
    n1.client("new").subscribe("a/b", 1)


def test_a_node_that_was_killed_takes_part_again_after_its_start(make_cluster):
    n1, n2 = make_cluster(2, no_database=True).nodes
    p = n1.client("p")
    n2.kill9()
    publish(p, "a/b", 1)
    n2.start()
    s = n2.client("s")
    s.subscribe("a/b", 1)
    publish(p, "a/b", 1)
    take_all(s)


@pytest.mark.parametrize("end", ["stop", "kill9"])
def test_a_new_node_at_the_address_of_a_former_one_takes_part(make_cluster, end):
    cluster = make_cluster(3, no_database=True)
    n1, n2, n3 = cluster.nodes
    getattr(n3, end)()
    n3.config["node"]["name"] = "newcomer"
    n3.config["node"]["data_dir"] += "-new"
    n3.start()
    receiver = n3.client("receiver")
    receiver.subscribe("t", 1)
    deadline = time.monotonic() + 5  # longer than nodes need to take a silent one for dead
    while time.monotonic() < deadline:
        for n in (n1, n2):
            n.client(f"sender-{time.monotonic_ns()}").publish_acked("t", "x")
            assert receiver.take().payload == b"x"
        time.sleep(0.2)
    assert "node_dead node=newcomer" not in n1.log()


@pytest.mark.parametrize("end", ["stop", "kill9"])
def test_a_node_takes_the_place_of_one_whose_clock_was_ahead(make_cluster, end):
    """It ends once, since the others take only a later process, and starts again as one."""
    n1, n2 = make_cluster(2, no_database=True).nodes
    n2.stop()
    (n2.data_dir / "incarnation").write_text(str(int(time.time() + 3600) * 1000))
    n2.start()
    getattr(n2, end)()
    n2.config["node"]["data_dir"] += "-new"
    n2.launch_only()
    assert n2.process.wait(WAIT_S) == 1
    assert "node_too_early" in n2.log()
    n2.start()


@pytest.mark.parametrize("comes_back", [False, True])
def test_the_will_of_a_client_whose_node_died_is_published_unless_it_comes_back(make_cluster, comes_back):
    n1, n2, n3 = make_cluster(3, no_database=True).nodes
    s = n2.client("s")
    s.subscribe("presence/#", 1)
    n1.client("fan", will={"topic": "presence/fan", "payload": b"offline", "qos": 1}).disconnect()  # its will is over
    n1.client("lamp", will={"topic": "presence/lamp", "payload": b"offline", "qos": 1})
    time.sleep(2 * SLOW)  # until the other nodes have been told
    n1.kill9()
    if comes_back:
        n3.client("lamp")
        time.sleep(8)
        s.expect_nothing()
    else:
        m = s.take(timeout=15 * SLOW)
        assert (m.topic, m.payload) == ("presence/lamp", b"offline")
        s.expect_nothing()


def test_a_node_that_stops_gives_its_sessions_to_others(make_cluster):
    n1, n2, n3 = make_cluster(3, no_database=True).nodes
    for name in ("a", "b", "c"):
        s = n1.client(name, clean=False)
        s.subscribe("a/b", 1)
        s.disconnect()
    p = n2.client("p")
    publish(p, "a/b", 1)
    n1.stop()
    publish(p, "a/b", 1, first=COUNT)
    for name, node in (("a", n2), ("b", n3), ("c", n2)):
        s = node.client(name, clean=False)
        assert s.connack.session_present is True
        take_all(s, count=2 * COUNT)
