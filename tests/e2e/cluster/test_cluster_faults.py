"""Nodes die, stand still, and lose each other, while clients at all of them publish: nothing that was acknowledged is lost or comes
twice, and only those wait who have to do with the fault."""
import itertools
import json
import random
import subprocess
import time

import pytest

from kit.network import Network, RemoteCluster
from kit.node import wait_until
from kit.seed import SEED
from kit.slow import LATENCY, SLOW
from kit.traffic import Traffic
from kit.wire import Wire, connect
from kit.workload import Workload

pytestmark = pytest.mark.dunlin
# The longest pause of those who have nothing to do with the fault. If they waited for the failed
# node, it would be 2 s or more.
PAUSE = (0.2 if LATENCY else 1.5) * SLOW
GIVEN_UP = 4 * SLOW  # a silent node is given up after about 3 s


@pytest.fixture(scope="module")
def network():
    with Network(3) as n:
        yield n


@pytest.fixture(scope="module")
def cluster(network, dunlin_bin, tmp_path_factory):
    c = RemoteCluster(dunlin_bin, tmp_path_factory.mktemp("cluster"), network)
    try:
        yield c.start()
    finally:
        c.stop()


@pytest.fixture(autouse=True)
def whole_again(cluster, network):
    """A test that fails leaves nothing to the next one."""
    yield
    network.heal()
    for node in cluster.nodes:
        if node.running():
            node.thaw()


def standings(node):
    return {o["name"]: o["standing"] for o in json.loads(node.api.get("/api/v1/cluster")[1])["others"]}


def in_step(nodes):
    for node in nodes:
        others = json.loads(node.api.get("/api/v1/cluster")[1])["others"]
        for o in others:
            link = o.get("link", {})
            if o["standing"] != "alive" or not o["reachable"] or not (link["dialled"] and link["accepted"] and link["inStep"]):
                return False
    return True


def await_in_step(cluster):
    wait_until(lambda: in_step(cluster.nodes), what=lambda: "all nodes in step: " + subprocess.run(
        [cluster.nodes[0].binary, "cluster", "status", "--config", cluster.nodes[0].config_path], capture_output=True, text=True).stdout)


def among(traffic, *names):
    """The streams between clients at these nodes."""
    return [s for s in traffic.streams if s.sender in names and s.receiver in names]


@pytest.mark.parametrize("seconds", [5, 20])
@pytest.mark.latency
def test_a_node_that_is_cut_off_gets_later_what_it_missed(cluster, network, seconds):
    """Both sides go on. Who sends across the cut waits until the other side is given up."""
    with Traffic(cluster.nodes) as t:
        time.sleep(1)
        network.split([0, 1], [2])
        time.sleep(seconds)
        network.heal()
    t.check()
    assert t.pause(among(t, "n1", "n2") + among(t, "n3")) < PAUSE
    assert t.wait(t.streams) < GIVEN_UP
    await_in_step(cluster)


@pytest.mark.latency
def test_nodes_that_only_a_third_one_hears_do_not_hold_their_publishers(cluster, network):
    with Traffic(cluster.nodes) as t:
        time.sleep(1)
        network.cut([0], [1])
        time.sleep(6)
        assert standings(cluster.nodes[2]) == {"n1": "alive", "n2": "alive"}
        network.heal()
    t.check()
    assert t.pause(among(t, "n1", "n3") + among(t, "n2", "n3") + among(t, "n2")) < PAUSE
    assert t.wait(t.streams) < GIVEN_UP
    await_in_step(cluster)


@pytest.mark.latency
def test_a_node_that_stands_still_goes_on_where_it_was(cluster):
    with Traffic(cluster.nodes) as t:
        time.sleep(1)
        cluster.nodes[2].freeze()
        time.sleep(8)
        cluster.nodes[2].thaw()
    t.check()
    assert t.pause(among(t, "n1", "n2")) < PAUSE
    assert t.wait(among(t, "n1", "n2") + t.between("n1", "n3") + t.between("n2", "n3")) < GIVEN_UP
    await_in_step(cluster)


def hoard(cluster):
    """A session at n1 with a queue of 100 MB. Returns the numbers of its messages."""
    s = cluster.nodes[0].client("hoarder", clean=False)
    s.subscribe("hoard", 1)
    s.disconnect()
    sender, numbers = cluster.nodes[2].client("sender"), list(range(400))
    for n in numbers:
        sender.publish_acked("hoard", b"%3d" % n + bytes(250_000), 1)
    return numbers


@pytest.mark.latency
def test_a_long_queue_moves_to_another_node_while_all_are_served(cluster):
    n2, numbers = cluster.nodes[1], hoard(cluster)
    with Traffic(cluster.nodes) as t:
        time.sleep(1)
        back = n2.client("hoarder", clean=False)
        time.sleep(1)
    assert back.connack.session_present is True
    assert [int(back.take().payload[:3]) for _ in numbers] == numbers
    t.check()
    assert t.pause(t.streams) < PAUSE


def test_a_client_whose_session_is_ended_during_the_move_gets_a_new_one(cluster):
    n2 = cluster.nodes[1]
    hoard(cluster)
    device = Wire(n2.port)
    device.send(connect("hoarder", clean=False))
    time.sleep(0.08)
    n2.api.call("DELETE", "/api/v1/clients/hoarder/session")
    assert device.expect("connack", 3 * SLOW).reason == 0


def test_what_a_node_asked_before_a_split_does_not_end_a_later_session(cluster, network):
    n1, n2, n3 = cluster.nodes
    n1.client("hopper", clean=False).disconnect()
    network.split([0, 1], [2])
    n3.client("hopper", clean=True).disconnect()  # n3 tells n1 to end the session there, which n1 hears after the split
    time.sleep(6)
    s = n1.client("hopper", clean=False)
    s.subscribe("hop", 1)
    network.heal()
    await_in_step(cluster)
    n2.client("sender").publish_acked("hop", "x", 1)
    assert s.take().payload == b"x"


def test_a_client_has_one_session_again_after_a_split(cluster, network):
    """Both sides had one. What was only in the former comes into the later one."""
    n1, n2, n3 = cluster.nodes
    former = n1.client("roamer", clean=False)
    former.subscribe("roam", 2)
    network.split([0, 1], [2])
    wait_until(lambda: standings(n1)["n3"] == standings(n3)["n1"] == "dead", what="both sides have given each other up")
    s = n3.client("roamer", clean=False)
    s.subscribe("roam", 2)
    n3.client("there").publish_acked("roam", "there", 2)
    assert s.take().payload == b"there"
    n1.client("here").publish_acked("roam", "here", 2)  # `former` does not acknowledge it
    network.heal()
    former.expect_closed()
    got = [s.take().payload]
    wait_until(lambda: '"n3"' in n2.api.get("/api/v1/clients/roamer")[1], what="n2 knows where the client is")
    n2.client("here").publish_acked("roam", "last", 2)
    while got[-1] != b"last":
        got.append(s.take().payload)
    assert got == [b"here", b"last"]
    s.disconnect()
    assert n2.client("roamer", clean=False).connack.session_present is True


def test_clients_that_move_during_a_split_get_what_both_sides_have_acknowledged(cluster, network):
    """One leaves a node where another subscriber stays, and one leaves the node that is cut off."""
    n1, n2, n3 = cluster.nodes
    for name, node in (("stays", n1), ("moves", n1), ("flees", n3)):
        s = node.client(name, clean=False)
        s.subscribe("chat", 1)
        s.disconnect()
    senders = [n1.client("near"), n3.client("far")]
    network.split([0, 1], [2])
    for sender, payload in zip(senders, ("near", "far")):
        sender.publish("chat", payload, 1, pid=1)
    for sender in senders:
        assert sender.expect("puback", 2 * GIVEN_UP).reason == 0
    moves, flees = n2.client("moves", clean=False), n2.client("flees", clean=False)
    network.heal()
    for s in (moves, flees, n1.client("stays", clean=False)):
        assert sorted(s.take(timeout=3 * GIVEN_UP).payload for _ in senders) == [b"far", b"near"]
        s.expect_nothing(0.3)
    await_in_step(cluster)


def test_clients_that_keep_changing_nodes_during_a_partition_lose_nothing(cluster, network):
    with Workload([node.port for node in cluster.nodes], seed=1) as load:
        time.sleep(1)
        with load.history.fault("partition", cluster.nodes[2].port):
            network.split([0, 1], [2])
            time.sleep(5)
            network.heal()
            await_in_step(cluster)
        found = load.finish("disk", 30 * SLOW)
    assert not found, "\n".join(found)
    assert not [name for name in load.history.exempted if name.endswith("/lost_message")]


def test_short_faults_at_random_lose_nothing(cluster, network, fault_seconds):
    """tests/e2e/cluster_night.sh runs it for longer."""
    seed = SEED
    print(f"seed {seed}")
    rng = random.Random(seed)
    end = time.monotonic() + fault_seconds
    with Traffic(cluster.nodes) as t:
        while time.monotonic() < end:
            frozen = [node for node in cluster.nodes if rng.random() < 0.15]
            for node in frozen:
                node.freeze()
            for a, b in itertools.permutations(range(3), 2):
                if rng.random() < 0.4:
                    network.cut([a], [b])
            time.sleep(rng.choice([0.1, 0.5, 3, 6]) * rng.random())
            network.heal()
            for node in frozen:
                node.thaw()
            time.sleep(rng.choice([0, 0.5, 3]) * rng.random())
    t.check()
    await_in_step(cluster)


@pytest.mark.latency
def test_a_killed_node_holds_up_nobody_and_takes_part_again(cluster):
    n3 = cluster.nodes[2]
    with Traffic(cluster.nodes) as t:
        time.sleep(1)
        n3.kill9()
        time.sleep(2)
        n3.start()
    t.check(besides=["n3"])
    assert t.pause(among(t, "n1", "n2")) < PAUSE
    assert t.wait(among(t, "n1", "n2") + t.between("n1", "n3") + t.between("n2", "n3")) < PAUSE
    await_in_step(cluster)
    with Traffic(cluster.nodes) as t:
        time.sleep(1)
    t.check()
