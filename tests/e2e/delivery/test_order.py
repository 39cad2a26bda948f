"""The five rules of docs/reference/delivery.md, "Order and subscription changes".

Each test runs against one disk node and against a postgresql cluster.
"""

import itertools
import os
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from kit.bursts import before_end, burst, messages, numbered, windowed
from kit.checker import built_program
from kit.node import MANY_REACTORS, wait_until
from kit.seed import SEED
from kit.sessions import clean, offline, stored
from kit.slow import SLOW
from kit.wire import Closed, ack, packet, publish, subscribe, unsubscribe

pytestmark = pytest.mark.dunlin
DISCONNECT = packet("disconnect", 0, b"")


@pytest.fixture
def nodes(deploy):
    """The first node has 16 reactors. In a cluster, the second one has two."""
    made = deploy(start=False)
    made[0].config["node"] |= MANY_REACTORS["node"]
    deploy.start()
    return made[0], made[-1]


def payloads(packets):
    return [p.payload.decode() for p in packets]


def leave(client, last=b""):
    """Sends DISCONNECT, and returns the packets that came before the server's close."""
    client.send(last + DISCONNECT)
    return client.expect_closed()


def test_unsettled_histories(nodes, tmp_path):
    """E2E_SEED and E2E_SEEDS select them."""
    numbers = [SEED, os.environ.get("E2E_SEEDS", "6"), int(10_000 * SLOW)]
    command = [built_program("tests/unsettled:drive"), tmp_path, *numbers, *(n.port for n in nodes)]
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False)
    print(done.stdout)
    assert done.returncode == 0, done.stdout + done.stderr
    counts = {name: int(n) for _, name, n in map(str.split, done.stdout.splitlines())}
    assert len(counts) == 8
    assert all(counts.values()), counts


def test_packets_take_effect_in_their_order(nodes):
    c = stored(nodes[0], "c")
    for qos, topic in itertools.product((0, 1), ("new/route", "new/route/+")):
        name = topic.replace("+", "x")
        c.send(
            publish(name, "before", 5, qos, 1)
            + subscribe(2, [(topic, 1)], 5)
            + publish(name, "between", 5, qos, 3)
            + unsubscribe(4, [topic], 5)
            + publish(name, "after", 5, qos, 5)
            + subscribe(6, [(topic, 1)], 5)
            + publish(name, "end", 5, 1, 7)
            + unsubscribe(8, [topic], 5)
        )
        assert payloads(before_end(c)) == ["between"]


@pytest.mark.parametrize("ending", ["disconnect", "close"])
def test_a_request_behind_a_subscribe_counts_after_the_close(nodes, ending):
    service = clean(nodes[1], "service")
    service.subscribe("request/#", 1)
    device = stored(nodes[0], "device", will={"topic": "request/1", "payload": "will"})
    device.send(subscribe(1, [("reply/1", 1)], 5) + publish("request/1", "?", 5, 1, 2))
    if ending == "disconnect":
        device.send(DISCONNECT)
    device.socket.shutdown(1)
    assert service.take().payload == b"?"
    service.publish("reply/1", "!", 1)
    assert stored(nodes[1], "device").take().payload == b"!"
    service.publish("request/1", "end", 1)
    assert payloads(before_end(service)) == ([] if ending == "disconnect" else ["will"])


@pytest.mark.parametrize(("delay", "wait", "absence"), [(1, 4, 0), (7, 6.5, 4.5)])
def test_a_will_delay_runs_while_the_close_waits_for_a_subscribe(
    database, make_cluster, delay, wait, absence
):
    first, second = make_cluster(2, database.config(lease_ms=30_000)).nodes
    service = clean(first, "service")
    service.subscribe("will", 1)
    will = {"topic": "will", "qos": 1, "props": {"will_delay": delay}}
    device = stored(first, "device", will=will)
    second.freeze()
    device.send(subscribe(1, [("new/route", 1)], 5) + publish("request", "?", 5, 1, 2))
    device.close()
    time.sleep(wait)
    second.thaw()
    time.sleep(absence)
    stored(first, "device").ping()
    assert service.take().topic == "will"


def test_a_return_within_the_will_delay_counts_although_its_node_is_slow(database, make_cluster):
    first, second, third = make_cluster(3, database.config(lease_ms=30_000)).nodes
    service = clean(first, "service")
    service.subscribe("will", 1)
    device = stored(first, "device", will={"topic": "will", "qos": 1, "props": {"will_delay": 10}})
    second.freeze()
    device.send(subscribe(1, [("new/route", 1)], 5) + publish("request", "?", 5, 1, 2))
    device.close()
    time.sleep(7)
    with ThreadPoolExecutor() as pool:
        returned = pool.submit(stored, third, "device")
        time.sleep(1)
        third.freeze()
        second.thaw()
        time.sleep(6.5)
        third.thaw()
        returned.result().publish_acked("will", "end")
    assert payloads(before_end(service)) == []


@pytest.mark.parametrize("second", ["meter/1", "meter/+"])
def test_raising_a_subscription_leaves_no_gap(nodes, second):
    s, p = stored(nodes[0], "s"), clean(nodes[1], "p")
    s.subscribe("meter/1", 0)
    raised, sent = threading.Event(), []

    def stream():
        while not raised.wait(0.001):
            sent.append(str(len(sent)))
            p.publish("meter/1", sent[-1], 1)
        p.publish("meter/1", "end", 1)

    threading.Thread(target=stream, daemon=True).start()
    got = list(itertools.islice(messages(s), 20))
    s.subscribe(second, 1)
    raised.set()
    got += before_end(s)
    assert set(payloads(got)) == set(sent)


def test_the_newest_value_comes_last(nodes):
    s, p = stored(nodes[0], "s"), clean(nodes[1], "p")
    s.subscribe("state", 1)
    qos = [1, 0, 0, 1, 1, 0] * 5
    p.send(b"".join(publish("state", str(n), 5, q, n + 1) for n, q in enumerate(qos)))
    got = payloads(itertools.islice(messages(s), len(qos)))
    for n in (n for n, q in enumerate(qos) if q == 0):
        assert set(got[: got.index(str(n))]) >= {str(i) for i in range(n)}


def test_online_does_not_pass_the_queued_will(nodes):
    offline(nodes[0], "backend", "tele/#")
    watcher = clean(nodes[1], "watcher")
    watcher.subscribe("tele/lwt")
    burst(clean(nodes[1], "meter"), numbered("tele/meter", 300))
    will = {"topic": "tele/lwt", "payload": "offline", "qos": 1}
    clean(nodes[1], "plug", will=will).close()
    assert watcher.take().payload == b"offline"
    plug = clean(nodes[1], "plug", will=will)
    backend = stored(nodes[0], "backend")
    plug.publish("tele/lwt", "online")
    got = [p for p in itertools.islice(messages(backend), 302) if p.topic == "tele/lwt"]
    assert payloads(got) == ["offline", "online"]


def test_a_retained_copy_never_follows_a_newer_value(nodes):
    p, topics = clean(nodes[1], "p"), [f"home/lamp/{n}" for n in range(1000)]
    burst(p, ((t, "old") for t in topics), retain=True)
    s = stored(nodes[0], "s")
    s.subscribe("home/#", 1)
    burst(p, ((t, "new") for t in reversed(topics)), retain=True)
    burst(p, [("home/lamp/~", "end")], retain=True)
    got = before_end(s)
    s.subscribe("home/lamp/~", 1)  # its copy follows those of the first subscription
    got += itertools.takewhile(lambda m: m.payload != b"end" or not m.retain, messages(s))
    assert {m.topic: m.payload for m in got if m.payload != b"end"} == dict.fromkeys(topics, b"new")


@pytest.mark.parametrize("expiry", [0, 600])
def test_what_a_member_has_not_acknowledged_returns_when_its_session_ends(nodes, expiry):
    offline(nodes[0], "worker", "$share/g/jobs")
    burst(clean(nodes[0], "p"), numbered("jobs", 300))
    visitor = windowed(nodes[1], "visitor", 10, expiry)
    visitor.subscribe("$share/g/jobs", 1)
    done = [visitor.expect("publish") for _ in range(10)][3:5]
    leave(visitor, b"".join(ack("puback", p.pid) for p in done))
    leave(clean(nodes[1], "visitor"))
    rest = itertools.islice(messages(stored(nodes[0], "worker")), 298)
    assert sorted(int(p.payload) for p in [*done, *rest]) == list(range(300))


def test_what_the_shards_gave_a_member_returns_to_a_group_that_is_offline(nodes):
    visitor = clean(nodes[1], "visitor")
    visitor.subscribe("$share/g/jobs", 1)
    burst(clean(nodes[0], "p"), numbered("jobs", 10))
    for _ in range(10):
        visitor.expect("publish")
    worker = stored(nodes[0], "worker")
    worker.subscribe("$share/g/jobs", 1)
    leave(worker)
    leave(visitor)
    got = itertools.islice(messages(stored(nodes[0], "worker")), 10)
    assert sorted(int(p.payload) for p in got) == list(range(10))


def test_unsent_messages_return_when_a_member_unsubscribes(deploy):
    node = deploy.single({"topics": {"shared_strategy": "sticky"}})
    stuck = windowed(node, "stuck", 1)
    stuck.subscribe("$share/g/jobs", 1)
    burst(clean(node, "p"), numbered("jobs", 50))
    first = stuck.expect("publish")
    other = stored(node, "other")
    other.subscribe("$share/g/jobs", 1)
    stuck.unsubscribe("$share/g/jobs")
    rest = itertools.islice(messages(other), 49)
    assert sorted(int(p.payload) for p in [first, *rest]) == list(range(50))
    stuck.ack("puback", first.pid)
    stuck.subscribe("marker", 1)
    stuck.publish("marker", "end", 1)
    assert before_end(stuck) == []


def test_a_member_has_its_whole_window(nodes):
    member = stored(nodes[0], "member")
    member.subscribe("$share/g/jobs", 1)
    burst(clean(nodes[1], "p"), numbered("jobs", 1500))
    assert len({member.expect("publish").payload for _ in range(1500)}) == 1500


def test_only_open_exchanges_come_again(nodes):
    offline(nodes[0], "device", "command", 2)
    p = clean(nodes[0], "p")
    p.publish_acked("command", "exactly once", 2)
    for part in range(3):
        burst(p, (("command", str(10 * part + n)) for n in range(10)))
    device = stored(nodes[0], "device")
    first, *rest = (device.expect("publish") for _ in range(31))
    still_open = [rest.pop(25), rest.pop(2)][::-1]
    leave(device, ack("pubrec", first.pid) + b"".join(ack("puback", m.pid) for m in rest))
    for node in nodes:  # the second time, the state is one that was loaded
        device = stored(node, "device")
        assert device.expect("pubrel").pid == first.pid
        again = [device.expect("publish") for _ in still_open]
        assert [(m.pid, m.payload, m.dup) for m in again] == [
            (m.pid, m.payload, True) for m in still_open
        ]
        burst(p, [("command", "end")])
        end = device.expect("publish")
        assert end.payload == b"end"
        leave(device, ack("puback", end.pid))


def test_an_interrupted_retained_replay_resumes(nodes):
    burst(clean(nodes[0], "p"), ((f"contacts/{n}/name", "x") for n in range(1500)), retain=True)
    got = []
    for node in itertools.islice(itertools.cycle(nodes), 15):
        phone = windowed(node, "phone", 20)
        if not phone.connack.session_present:
            phone.subscribe("contacts/#", 1)
        got += [p.topic for p in itertools.islice(messages(phone), 100)]
        leave(phone)
    assert len(set(got)) == 1500


def test_a_client_that_blocks_the_packet_identifiers_is_disconnected(nodes):
    s, p = stored(nodes[0], "s"), clean(nodes[0], "p")
    s.subscribe("t", 1)
    burst(p, numbered("t", 3000))  # so that the open message is not at a committed position
    s.send(b"".join(ack("puback", s.expect("publish").pid) for _ in range(3000)))
    burst(p, [("t", "open")])
    blocking = s.expect("publish")
    for count in [2000] * 32 + [1533]:
        burst(p, numbered("t", count))
        s.send(b"".join(ack("puback", s.expect("publish").pid) for _ in range(count)))
    s.ping()
    burst(p, [("t", "last"), ("t", "next")])
    assert s.expect("publish").payload == b"last"  # the client sends nothing from here on
    end = s.expect("disconnect")
    assert end.reason == 0x97
    assert f"packet identifier {blocking.pid} " in end.props["reason_string"]
    again = itertools.islice(messages(stored(nodes[1], "s")), 3)
    assert payloads(again) == ["open", "last", "next"]


def test_qos0_does_not_wait_for_a_database_that_is_down(database, make_node):
    link = database.link()
    node = make_node(link.config())
    s, p = stored(node, "s"), clean(node, "p")
    s.subscribe("t", 1)
    link.cut()
    p.send(publish("t", "stored", 5, 1, 1) + publish("t", "direct", 5))
    p.ping()
    assert s.take().payload == b"direct"
    link.heal()
    assert s.take().payload == b"stored"


def test_a_takeover_waits_for_the_held_packets(database, make_cluster):
    n1, n2 = make_cluster(2, database.config()).nodes
    former = stored(n1, "c")
    requests = (
        subscribe(n + 1, [(f"t{n}", 1)], 5) + publish(f"t{n}", str(n), 5, 1, 100 + n)
        for n in range(10)
    )
    former.send(b"".join(requests) + packet("pingreq", 0, b""))
    while former.recv().kind != "pingresp":
        pass
    got = itertools.islice(messages(stored(n2, "c")), 10)
    assert payloads(got) == [str(n) for n in range(10)]


def test_the_log_names_the_size_and_the_limit_of_a_packet_that_is_too_large(make_node):
    node = make_node()
    c = clean(node, "c")
    c.send(publish("devices", b"x" * 1_500_000, 5, retain=True)[:100])
    why = "a packet of 1500014 bytes exceeds limits.packet_bytes_max (1048576 bytes)"
    assert c.expect("disconnect").props["reason_string"] == why
    with pytest.raises(Closed):
        c.recv()
    wait_until(lambda: why in node.log(), what=node.log_tail)
