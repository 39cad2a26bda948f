"""Who breaks the rules on the port for other nodes is refused with a reason in the log, and nobody else notices."""
import random
import re
import socket
import struct
import time

import pytest

from kit.cluster import Cluster
from kit.node import wait_until
from kit.seed import SEED
from kit.slow import LATENCY, SLOW
from kit.stranger import CLUSTER, INTRODUCTION, NODE, PROOF, PROTOCOL, REFUSAL, STARTED, Stranger, encode, frame
from kit.traffic import Traffic
from kit.wire import varint

pytestmark = [pytest.mark.dunlin, pytest.mark.alone, pytest.mark.latency]
SECRET = "a secret of this test"
PAUSE = (0.2 if LATENCY else 1.5) * SLOW
NO_NODE = "it does not speak the cluster protocol"
GARBAGE = {
    "http": b"GET / HTTP/1.1\r\nHost: x\r\n\r\n",
    "tls": bytes.fromhex("1603010200010001fc0303") + bytes(200),
    "a huge frame": struct.pack("<II", 2**32 - 1, 100) + bytes(1000),
    "a header larger than its frame": struct.pack("<II", 10, 11) + bytes(100),
    "no protobuf": struct.pack("<II", 8, 8) + b"\xff" * 8,
}


@pytest.fixture(scope="module")
def cluster(dunlin_bin, tmp_path_factory):
    c = Cluster(dunlin_bin, tmp_path_factory.mktemp("cluster"), 2, {"cluster": {"secret": SECRET}})
    try:
        yield c.start()
    finally:
        c.stop()


@pytest.fixture
def n1(cluster):
    """The first node, while clients of both send each other messages. What it logs from now on is n1.news()."""
    node = cluster.nodes[0]
    before = len(node.log())
    node.news = lambda: node.log()[before:]
    node.address = node.config["cluster"]["listen"]
    with Traffic(cluster.nodes) as t:
        time.sleep(0.2)
        yield node
        time.sleep(0.5)
    t.check()
    assert t.pause(t.streams) < PAUSE
    assert "node_dead" not in node.news() and "node_suspected" not in node.news()


def await_log(node, *words):
    wait_until(lambda: any(all(w in line for w in words) for line in node.news().splitlines()), what=lambda: f"{words} in {node.news()}")


def memory(node):
    """Resident, in MB"""
    with open(f"/proc/{node.process.pid}/status") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("VmRSS")) / 1024


@pytest.mark.parametrize("what", GARBAGE)
def test_what_is_no_node_is_refused(n1, what):
    s = Stranger(n1.address)
    s.receive()  # a node that listens speaks first
    s.send(GARBAGE[what])
    assert s.receive()[REFUSAL].decode() == NO_NODE
    assert s.receive() is None
    await_log(n1, "node_refused", NO_NODE)


def test_half_a_hello_and_silence_is_closed(n1):
    silent, half = Stranger(n1.address), Stranger(n1.address)
    half.receive()
    half.send(frame(half.hello("n9"))[:50])
    silent.receive()
    begin = time.monotonic()
    assert silent.receive() is None and half.receive() is None
    assert time.monotonic() - begin < 7 * SLOW


@pytest.mark.parametrize("fields, why", [
    ({CLUSTER: "other"}, 'it belongs to the cluster "other", this node to "dunlin"'),
    ({PROTOCOL: 99}, "its protocol has version 99, this node's has 1"),
    ({PROOF: b"x" * 32}, "it has another cluster.secret"),
    ({PROOF: b""}, "it has another cluster.secret"),
])
def test_a_node_of_another_cluster_is_told_why(n1, fields, why):
    assert Stranger(n1.address, SECRET).greet("n9", fields=fields)[REFUSAL].decode() == why
    await_log(n1, "node_refused", "node=n9", why.replace('"', '\\"'))


def test_a_proof_holds_for_one_name_and_one_connection(n1):
    honest = Stranger(n1.address, SECRET)
    assert REFUSAL not in honest.greet("n9", fields={INTRODUCTION: 1})
    replayed = Stranger(n1.address)
    replayed.receive()
    replayed.send(honest.recorded)
    assert replayed.receive()[REFUSAL].decode() == "it has another cluster.secret"
    liar = Stranger(n1.address, SECRET)
    challenge, answer = liar.receive(), liar.hello("n9")
    answer[PROOF] = liar.proof("dialling", challenge, answer)
    liar.send(frame(answer | {NODE: encode({1: "n2", 2: 1, 3: "127.0.0.1:9"})}))
    assert liar.receive()[REFUSAL].decode() == "it has another cluster.secret"


def test_a_node_with_the_name_of_this_one_is_refused(n1):
    assert Stranger(n1.address, SECRET).greet("n1")[REFUSAL].decode() == 'this node has the same name, "n1"'
    await_log(n1, "node_refused", "this node has the same name")


def test_strangers_cost_no_memory(n1):
    before = memory(n1)
    strangers = [Stranger(n1.address) for _ in range(300)]
    for s in strangers:
        try:
            s.send(struct.pack("<II", 1_000_000, 100) + bytes(500_000))
        except OSError:
            pass  # refused already
    assert memory(n1) < before + 30
    for s in strangers:
        s.close()


class Intruder:
    """Knows the secret and joins as n9."""

    def __init__(self, node, **more):
        self.port = socket.create_server(("127.0.0.1", 0))
        self.port.settimeout(10)
        self.address = f"127.0.0.1:{self.port.getsockname()[1]}"
        self.ours = Stranger(node.config["cluster"]["listen"], SECRET)
        assert REFUSAL not in self.ours.greet("n9", address=self.address, **more)
        self.theirs = Stranger(sock=self.port.accept()[0], secret=SECRET)
        self.theirs.greet_back("n9", address=self.address, **more)

    def subscribe(self):
        self.ours.send(frame({1: 1, 5: {1: 0, 2: 1, 6: "#", 8: 1}}))  # part, serial, added_text, complete

    def close(self):
        for s in self.port, self.ours, self.theirs:
            s.close()


def test_the_author_of_an_overdue_delayed_message_is_checked_after_a_handover(make_cluster):
    (node,) = make_cluster(1, {"cluster": {"secret": SECRET}}, no_database=True).nodes
    door = node.client("door")
    door.subscribe("door", 1)
    removed_user = encode({1: 3, 2: "ann", 170: 1})  # a LoginRecord of the catalog
    leaving = Intruder(node)
    for sequence, (author, payload) in enumerate([(removed_user, b"denied"), (b"", b"allowed")], 1):
        message = b"\0\4door" + payload
        body = struct.pack("<IIH", len(message), 0, 1) + message  # broker/core/forwarded.cpp
        leaving.ours.send(frame({1: sequence, 23: {1: 0, 2: "c", 3: author}}, body))
    assert door.take().payload == b"allowed"
    node.await_log("delayed_message_denied")
    leaving.close()


def test_a_node_that_never_reads_is_given_up(make_cluster):
    nodes = make_cluster(2, {"cluster": {"secret": SECRET}}, no_database=True).nodes
    with Traffic(nodes) as t:
        time.sleep(0.5)
        before = memory(nodes[0])
        intruder = Intruder(nodes[0])
        intruder.subscribe()
        flood, end, payload = nodes[0].client("flood"), time.monotonic() + 5, bytes(10_000)
        while time.monotonic() < end:
            flood.publish("flood", payload, 0)
        print(f"{memory(nodes[0]) - before} MB more")
        # Sanitizers keep freed memory for a while.
        assert memory(nodes[0]) < before + (100 if SLOW == 1 else 1000)
    t.check()
    assert t.wait(t.streams) < 4 * SLOW
    wait_until(lambda: re.search("node_dead node=n9 .*no response", nodes[0].log()))
    intruder.close()


def random_header(rng):
    """A Frame with one of its fields, whose own fields are of the right type and make no sense. Without what a node may say of others
    or order: gossip and bans."""
    def number():
        return rng.choice([0, 1, 2, 5, 255, 65_536, 2**32 - 1, 2**63])

    def numbers():
        return b"".join(varint(number()) for _ in range(rng.randrange(4)))

    def keys():
        return rng.randbytes(8 * rng.randrange(4))

    def text():
        return rng.choice([b"", b"#", b"a/+", b"$share/g/a", b"$share/g/a\0" + rng.randbytes(9), rng.randbytes(rng.randrange(20))])

    def slots():
        return {1: number(), 2: number()}

    part = rng.randrange(6)
    return rng.choice([
        {4: {1: part, 2: numbers(), 3: numbers(), 4: rng.randrange(2)}},
        {5: {1: part, 2: number(), 3: rng.randrange(2), 4: keys(), 5: keys(), 6: [text(), text()], 7: text(), 8: 1,
             9: {1: slots(), 2: number()}}},
        {5: {1: part, 10: slots(), 11: slots(), 12: keys()}},
        {6: {1: numbers(), 2: numbers(), 3: {1: number(), 2: number(), 3: number()}, 4: {1: number(), 2: number(), 3: 1}}},
        {7: {1: rng.randrange(2)}},
        {8: {1: rng.randrange(9), 2: rng.choice(["x", "y", ""]), 3: number(), 4: rng.randrange(2), 8: "n9", 5: {1: text(), 2: number()},
             6: number(), 7: numbers()}},
        {20: {1: number(), 2: rng.choice(["GET", "x", ""]), 3: rng.choice(["/api/v1/clients/x", "/", ""])}},
        {21: {1: number(), 2: number(), 4: text()}},
    ])


def test_damaged_frames_end_their_connection_alone(make_cluster):
    nodes = make_cluster(2, {"cluster": {"secret": SECRET}}, no_database=True).nodes
    seed = SEED
    print(f"seed {seed}")
    rng = random.Random(seed)
    with Traffic(nodes) as t:
        for n in range(100):
            intruder = Intruder(nodes[0], incarnation=STARTED + n)
            try:
                for k in range(1, 20):
                    intruder.ours.send(frame({1: k} | random_header(rng), rng.randbytes(rng.choice([0, 0, 5, 40]))))
                intruder.ours.send(bytes([255] * 8))
                while intruder.ours.receive():
                    pass
            except OSError:
                pass  # closed
            intruder.close()
    t.check()
    assert t.pause(t.streams) < PAUSE
    nodes[0].await_log("node_frame_damaged node=n9")
