"""Uploads that outrun delivery, broadcasts, the order of groups, and discarded CONNECTs."""

import re
import select
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from kit.bursts import burst, numbered, take_from_all, windowed
from kit.deployment import DISK, NO_DATABASE, POSTGRESQL, deployments
from kit.node import MANY_REACTORS, merge, wait_until
from kit.postgresql_tables import copy_session, dropped, slow_down
from kit.relay import Relay
from kit.sessions import clean, offline, owners, stored
from kit.slow import HANG_S
from kit.wire import Wire, ack, connect, publish

pytestmark = pytest.mark.dunlin
UNLIMITED = {"limits": {"address_connects_per_s": 0}}


def send_all(client, messages):
    client.send(b"".join(publish(t, p, 5, 1, client.next_pid()) for t, p in messages))


def consume(workers, count, has_failed=lambda: False):
    """Acknowledges at once, and returns the payloads."""
    got, by_socket, last = [], {w.socket: w for w in workers}, time.monotonic()
    while len(got) < count:
        readable = select.select(list(by_socket), [], [], 1)[0]
        assert readable or not (has_failed() or time.monotonic() > last + HANG_S), len(got)
        for s in readable:
            messages = [p for p in by_socket[s].packets() if p.kind == "publish"]
            s.sendall(b"".join(ack("puback", m.pid) for m in messages))
            got += [m.payload for m in messages]
            last = time.monotonic()
    return got


@pytest.mark.parametrize(
    "topic_filter, devices, limits",
    [
        ("t", 300, {"queue_messages_max": 1000, "inflight_max": 100}),
        ("t", 10, {"queue_bytes_max": 100_000}),
        ("$share/any/t", 300, {"queue_messages_max": 1000}),
        ("$share/hashed/t", 10, {"queue_messages_max": 1000}),
    ],
)
def test_publishers_wait_while_the_broker_delays_delivery(deploy, topic_filter, devices, limits):
    topics = {"shared_groups": [{"group": "hashed", "strategy": "hash_client"}]}
    nodes = deploy(merge(UNLIMITED, {"limits": limits, "topics": topics}), start=False)
    near, far = nodes[0], nodes[-1]
    if deploy.database:
        url = deploy.database.url
        relay = Relay(urlsplit(url).port, delay_s=0.01)
        distant = {"url": url.replace(f":{relay.to}", f":{relay.port}")}
        far.config = merge(far.config, {"store": {"postgresql": distant}})
    deploy.start()
    workers = [windowed(far, f"worker{n}", 50) for n in range(1 if topic_filter == "t" else 2)]
    for worker in workers:
        worker.subscribe(topic_filter, 1)
    senders = [clean(near, f"device{n}") for n in range(devices)]
    uploads = [[f"{d} {n}".ljust(80) for n in range(3000 // devices)] for d in range(devices)]
    for sender, payloads in zip(senders, uploads, strict=True):
        send_all(sender, (("t", p) for p in payloads))
    got = consume(workers, 3000, lambda: dropped(near))
    assert sorted(got) == sorted(p.encode() for payloads in uploads for p in payloads)
    if deploy.database:
        far.stop()
        relay.cut()


@pytest.mark.parametrize(
    "deploy, is_stored", [(DISK, True), (POSTGRESQL, False)], indirect=["deploy"]
)
def test_the_bytes_of_a_local_queue_make_publishers_wait(deploy, is_stored):
    limits = {"queue_bytes_max": 2_000_000, "inflight_max": 5, "slow_grace_ms": 3_600_000}
    node = deploy.single({"limits": limits})
    receiver, sender = (stored if is_stored else clean)(node, "s"), clean(node, "p")
    receiver.subscribe("t", 1)
    got = []
    for n in range(300):
        send_all(sender, [("t", str(n).ljust(10_000))])
        if n == 299 or not select.select([sender.socket], [], [], 0.3)[0]:  # the sender waits
            got += consume([receiver], n + 1 - len(got), lambda: dropped(node))
        sender.expect("puback")
    assert list(map(int, got)) == list(range(300))


@deployments(POSTGRESQL, NO_DATABASE)
def test_publishers_on_another_node_wait_for_a_clean_session(deploy):
    near, far = deploy.pair({"limits": {"queue_messages_max": 500}})
    receiver = windowed(far, "s", 50, expiry=0)
    receiver.subscribe("t", 1)
    sender = clean(near, "p")
    send_all(sender, numbered("t", 2000))
    assert list(map(int, consume([receiver], 2000, lambda: dropped(far)))) == list(range(2000))


def test_publishers_wait_for_the_room_in_a_small_database(database, make_node):
    node = make_node(database.config(bytes_max=12 << 20) | UNLIMITED)
    worker = stored(node, "worker")
    worker.subscribe("$share/g/t", 1)
    senders = [clean(node, f"device{n}") for n in range(200)]
    slow_down(database, "INSERT", "chunk", 0.001)
    with ThreadPoolExecutor(1) as pool:
        got = pool.submit(consume, [worker], 1000, lambda: dropped(node))
        for sender in senders:
            send_all(sender, [("t", "x" * 10_000)] * 5)
        assert len(got.result()) == 1000


def test_waiting_publishers_stay_within_the_memory_limit(database, make_node):
    limit = 64 << 20
    node = make_node(merge(database.config() | UNLIMITED, {"limits": {"kept_memory_bytes": limit}}))
    offline(node, "backend", "t")
    senders = [clean(node, f"device{n}") for n in range(100)]
    probe = clean(node, "probe")
    slow_down(database, "INSERT", "chunk", 60)
    for _ in range(80):
        for sender in senders:
            send_all(sender, [("t", "x" * 10_000)])
        probe.ping()

    def used():
        return node.api.metrics()["dunlin_kept_memory_bytes", ()]

    wait_until(lambda: used() > limit / 2, what="the node has read ahead")
    assert used() < limit
    node.kill9()


def test_a_client_may_flood_its_own_queue(deploy):
    limits = {"queue_messages_max": 500, "inflight_max": 50}
    node = deploy.single({"limits": limits})
    client = stored(node, "both")
    client.subscribe("t", 1)
    send_all(client, numbered("t", 2000))
    assert list(map(int, consume([client], 2000, lambda: dropped(node)))) == list(range(2000))


@pytest.mark.parametrize("topic_filter", ["t", "$share/g/t"])
def test_a_silent_receiver_does_not_stop_its_publishers(deploy, topic_filter):
    limits = {"queue_messages_max": 1000, "inflight_max": 100, "receiver_stall_ms": 3_600_000}
    topics = {"shared_strategy": "sticky"}
    node = deploy.single({"limits": limits, "topics": topics})
    silent, idle = stored(node, "silent"), stored(node, "idle")
    silent.subscribe(topic_filter, 1)
    idle.subscribe("other" if topic_filter == "t" else topic_filter, 1)
    burst(clean(node, "p"), numbered("t", 5500))
    assert dropped(node) > 0


@deployments(POSTGRESQL)
def test_a_receiver_on_a_dead_node_does_not_stop_publishers(deploy):
    limits = {"queue_messages_max": 100, "inflight_max": 10, "receiver_stall_ms": 3_600_000}
    near, far = deploy.pair({"limits": limits})
    offline(near, "other", "other")
    receiver, waiting, bystander = stored(far, "s"), clean(near, "p"), clean(near, "b")
    receiver.subscribe("t", 1)
    far.kill9()
    send_all(waiting, numbered("t", 200))
    assert bystander.publish_acked("other", "x") == 0
    assert all(waiting.expect("puback").reason == 0 for _ in range(200))


def test_sessions_that_leave_under_traffic_count_no_drops(deploy):
    node = deploy.single(UNLIMITED)
    publisher, devices = clean(node, "p"), [stored(node, f"device{n}") for n in range(200)]
    for device in devices:
        device.subscribe("t", 1)
    for n, device in enumerate(devices):
        device.close()
        send_all(publisher, [("t", str(n))])
        time.sleep(0.0002)  # so that the node reads them one by one
    assert all(publisher.expect("puback").reason == 0 for _ in devices)
    device = stored(node, "device0")
    assert [int(device.take().payload) for _ in devices] == list(range(200))
    ended = ("dunlin_messages_dropped_total", (("reason", "session_ended"),))
    assert node.api.metrics().get(ended, 0) == 0


# -- broadcasts --


def test_a_burst_of_broadcasts_shares_rows_and_keeps_its_order(database, make_node):
    node = make_node(database.config())
    for n in range(8):
        offline(node, f"device{n}", "all/#")
    offline(node, "device1", "all/7")
    copy_session(database, "device0", 2492)
    topics = [f"all/{n}" for n in range(10)] + [f"t/p2p/device{n}" for n in range(8)] + ["all/end"]
    burst(clean(node, "p"), ((t, t) for t in topics))
    assert database.sql("SELECT count(*), sum(count) FROM dunlin.chunk") == "2500|27508"
    for n in range(8):
        device, own = stored(node, f"device{n}"), [*topics[:10], topics[10 + n], "all/end"]
        assert [device.take().payload.decode() for _ in own] == own


def test_a_publisher_gets_its_turn_between_two_broadcasts(database, make_node):
    node = make_node(database.config())
    offline(node, "device", "all")
    offline(node, "backend", "reports")
    copy_session(database, "device", 3000)
    *senders, bystander = (clean(node, name) for name in "abc")
    for sender in senders:  # each of these messages needs rows of its own
        send_all(sender, (("all", str(n).ljust(600)) for n in range(200)))
    written = "SELECT count(*) FROM dunlin.chunk"
    wait_until(lambda: int(database.sql(written)) > 4000, what="both broadcasts have begun")
    assert bystander.publish_acked("reports", "x") == 0
    node.kill9()
    assert int(database.sql(written)) < 3000 * 200


@pytest.mark.parametrize("through", ["api", "rules"])
def test_backends_get_their_turn_during_a_broadcast(database, make_node, make_mosquitto, through):
    server, names = make_mosquitto(), ("all", "one")
    rules = [{"id": n, "type": "inbound", "connector": "remote", "topics": [n]} for n in names]
    node = make_node(database.config() | {"connectors": [server.connector()], "rules": rules})
    for name in names:
        server.await_log(f"site-{name} 1 {name}")
        offline(node, name, name)
    copy_session(database, "all", 20_000)
    slow_down(database, "INSERT", "chunk", 0.0001)
    backend = Wire.open(server.port, "backend", 5)

    def send(topic, receiver):
        if through == "api":
            node.api.call("POST", "/api/v1/messages", {"topic": topic, "payload": "x", "qos": 1})
        else:
            backend.publish_acked(topic, "x")
        has_it = f"SELECT 1 FROM dunlin.session WHERE client_id = '{receiver}' AND messages > 0"
        wait_until(lambda: database.sql(has_it), HANG_S, f"the message for {receiver}")

    send("all", "copy")
    send("one", "one")
    node.kill9()
    assert int(database.sql("SELECT count(*) FROM dunlin.chunk")) < 20_000


def test_topics_share_their_list_of_receivers(database, make_node):
    node = make_node(database.config())
    offline(node, "device", "prices/#")
    copy_session(database, "device", 3000)

    def peak_kib():
        status = Path(f"/proc/{node.process.pid}/status").read_text()
        return int(re.search(r"VmHWM:\s+(\d+)", status)[1])

    before, publisher = peak_kib(), clean(node, "p")
    slow_down(database, "INSERT", "chunk", 0.0001)
    send_all(publisher, ((f"prices/{n}", "1") for n in range(2500)))
    wait_until(lambda: database.sql("SELECT count(*) FROM dunlin.chunk") != "0", what="a slice")
    assert peak_kib() - before < 250_000
    node.kill9()


# -- groups --


@pytest.mark.parametrize("strategy", ["hash_client", "sticky"])
def test_a_group_keeps_the_order_when_its_member_reconnects(deploy, strategy):
    node = deploy.single(MANY_REACTORS | {"topics": {"shared_strategy": strategy}})
    worker, publisher = windowed(node, "worker", 20), clean(node, "p")
    worker.subscribe("$share/g/t", 1)
    burst(publisher, numbered("t", 1000))
    assert [int(worker.expect("publish").payload) for _ in range(20)] == list(range(20))
    burst(publisher, [("t", "1000")])
    worker.go_offline()
    worker = stored(node, "worker")
    assert [int(worker.take().payload) for _ in range(1001)] == list(range(1001))


@pytest.mark.parametrize("strategy", ["hash_client", "hash_topic", "sticky"])
def test_the_qos_does_not_select_the_member(deploy, strategy):
    nodes = deploy.pair({"topics": {"shared_strategy": strategy}})
    members = [stored(nodes[n % 2], f"worker{n}") for n in range(3)]
    for member in reversed(members):
        member.subscribe("$share/g/t/#", 1)
    devices = [clean(nodes[n % 2], f"device{n}") for n in range(20)]
    for n, device in enumerate(devices):
        for qos in (0, 1):
            device.publish(f"t/{n}", str(n), qos)
    for got in take_from_all(members, 40):
        assert {m.payload for m in got if m.qos == 0} == {m.payload for m in got if m.qos == 1}


@pytest.mark.parametrize("limit", [{"queue_messages_max": 200}, {"queue_bytes_max": 22_000}])
def test_a_group_leaves_room_for_the_other_messages_of_its_member(database, make_node, limit):
    config = {"limits": limit | {"inflight_max": 10}, "topics": {"shared_strategy": "sticky"}}
    node = make_node(database.config() | config)
    worker, publisher = stored(node, "worker"), clean(node, "p")
    for topic_filter in ("$share/a/t", "$share/b/t", "own"):
        worker.subscribe(topic_filter, 1)
    worker.go_offline()
    wait_until(lambda: owners(database) == "1", what="the session is released")
    burst(publisher, [("t", "x" * 100)] * 190)
    worker = stored(node, "worker")
    first = worker.expect("publish")
    for _ in range(2):
        burst(publisher, [("own", "y" * 100)] * 15)
    assert dropped(node) == 0
    worker.send(ack("puback", first.pid))
    assert [worker.take().topic for _ in range(409)].count("own") == 30


# -- CONNECT --


@pytest.mark.parametrize("existed, expiry", [(False, 600), (True, 0)])
def test_a_discarded_connect_changes_no_session(database, make_node, existed, expiry):
    node = make_node(database.config())
    if existed:
        offline(node, "device", "t")
        wait_until(lambda: owners(database) == "0", what="the session is released")
    database.sql("""
        CREATE TABLE public.go();
        GRANT SELECT ON public.go TO PUBLIC;
        CREATE FUNCTION public.stall() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
          WHILE NOT EXISTS (SELECT FROM public.go) LOOP PERFORM pg_sleep(0.05); END LOOP;
          RETURN NEW; END $$;
        CREATE TRIGGER stall BEFORE INSERT OR UPDATE ON dunlin.session
          FOR EACH ROW EXECUTE FUNCTION public.stall()""")
    device = Wire(node.port, 5)
    device.send(connect("device", 5, clean=False, props={"session_expiry": expiry}))
    stalled = """SELECT 1 FROM pg_stat_activity
                 WHERE wait_event = 'PgSleep' AND datname = current_database()"""
    wait_until(lambda: database.sql(stalled), what="the claim is under way")
    device.socket.shutdown(socket.SHUT_WR)
    time.sleep(1.1)  # by then, a client that has closed counts as gone
    database.sql("INSERT INTO public.go DEFAULT VALUES")
    assert device.expect_closed() == []
    assert stored(node, "device").connack.session_present == existed
