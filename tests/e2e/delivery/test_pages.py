"""On a disk node, long queues move into pages, and so take disk space instead of memory."""

import json
import os
import shutil
import subprocess

import pytest
from kit import wire
from kit.bursts import burst, windowed
from kit.deployment import DISK, POSTGRESQL, deployments
from kit.node import Dunlin, await_equal, wait_until
from kit.operator import dunlin, reload, rewrite
from kit.postgresql_nodes import run_import
from kit.releases import RELEASED, needs_released
from kit.sessions import clean, offline, stored

pytestmark = pytest.mark.dunlin

# Paging begins at about 7,000 waiting messages, and takes even short queues at 14,500.
SMALL = {"limits": {"kept_memory_bytes": "4MiB"}}
DECLARED = {"topics": {"shared_groups": [{"group": "pool", "filters": ["up/#"]}]}}
MESSAGES = 20_000


def send(node, numbers, topic="up/x", size=0):
    burst(clean(node, "fleet"), ((topic, str(n).ljust(size)) for n in numbers))


def metric(node, name):
    return sum(value for (key, _), value in node.api.metrics().items() if key == f"dunlin_{name}")


def await_pages(node, least=MESSAGES // 2):
    wait_until(lambda: metric(node, "store_paged_messages") >= least, what="pages")


def take(client, count):
    numbers = []
    while len(numbers) < count:
        packets = [client.recv()]
        while (client.early or client.buffer) and len(numbers) + len(packets) < count:
            packets.append(client.recv())
        client.send(b"".join(wire.ack("puback", p.pid, 5) for p in packets))
        numbers += [int(p.payload) for p in packets]
    return numbers


def format_of(folder):
    return (folder / "format").read_text().split()[0]


def restart(node, how):
    getattr(node, how)()
    node.start()


def with_paged_queue(node):
    offline(node, "backend", "up/#")
    send(node, range(MESSAGES))
    await_pages(node)
    return node


@deployments(DISK)
@pytest.mark.parametrize("is_group", [False, True], ids=["session", "group"])
def test_a_paged_queue_keeps_its_order_through_restarts(deploy, is_group):
    node = deploy.single(SMALL | (DECLARED if is_group else {}))

    def connect():
        if not is_group:
            return stored(node, "backend")
        worker = clean(node, "worker")
        worker.subscribe("$share/pool/up/#", 1)
        return worker

    if not is_group:
        offline(node, "backend", "up/#")
    assert format_of(node.data_dir) == "1"
    send(node, range(MESSAGES))
    await_pages(node)
    restart(node, "kill9")
    assert format_of(node.data_dir) == "2"
    send(node, range(MESSAGES, MESSAGES + 2000))
    assert take(connect(), 10_250) == list(range(10_250))
    await_equal(lambda: metric(node, "store_waiting_messages"), MESSAGES + 2000 - 10_250)
    restart(node, "stop")
    assert take(connect(), MESSAGES + 2000 - 10_250) == list(range(10_250, MESSAGES + 2000))

    await_equal(lambda: metric(node, "store_waiting_messages"), 0)
    node.stop()
    assert format_of(node.data_dir) == "1"
    node.start()


@deployments(DISK)
def test_crashes_repeat_no_paged_message_of_qos_2(deploy):
    node = deploy.single(SMALL)
    offline(node, "backend", "exact", 2)
    offline(node, "filler", "up/#")
    send(node, range(4000))  # so that the backend keeps none in memory
    publisher = clean(node, "meter")
    for first in range(0, 4000, 100):
        pids = [publisher.publish("exact", str(n), 2) for n in range(first, first + 100)]
        assert [publisher.expect("pubrec").pid for _ in pids] == pids
        publisher.send(b"".join(wire.ack("pubrel", pid, 5) for pid in pids))
        assert [publisher.expect("pubcomp").pid for _ in pids] == pids
    await_pages(node, 3000)

    got, unreleased = [], set()
    for end in 700, 1900, 3100, 4000:
        backend = stored(node, "backend")
        while len(got) < end:
            p = backend.recv()
            if p.kind == "pubrel":
                unreleased.discard(p.pid)
            elif p.pid not in unreleased:
                unreleased.add(p.pid)
                got.append(int(p.payload))
            backend.ack("pubcomp" if p.kind == "pubrel" else "pubrec", p.pid)
        restart(node, "kill9")
    assert got == list(range(4000))


@deployments(DISK)
@pytest.mark.parametrize(("members", "count"), [(200, 450), (600, 45)])
def test_a_room_takes_no_memory_and_stores_each_payload_once(deploy, members, count):
    size, step = 2000, count // 9
    node = deploy.single(SMALL)
    for n in range(members):
        offline(node, f"member{n}", "room")
    for end in range(step, count + 1, step):
        send(node, range(end - step, end), "room", size)
        await_equal(lambda: metric(node, "messages_queued"), members * end)
    # The limit, and what comes until the sessions have seen it.
    await_pages(node, members * count - 15_000 - 2 * members * step)
    assert metric(node, "store_bytes") < members * count * size / 10
    restart(node, "kill9")
    assert metric(node, "store_waiting_messages") == members * count
    assert clean(node, "other").publish_acked("state", "x", retain=True) < 0x80
    clean(node, "member0").disconnect()
    for name in "member1", f"member{members - 1}":
        assert take(stored(node, name), count) == list(range(count))


@deployments(DISK)
@pytest.mark.parametrize("window", [2, 65_535])
def test_a_returning_fleet_stays_within_the_message_memory(deploy, window):
    budget, count = 16 << 20, 100
    node = deploy.single({"limits": {"kept_memory_bytes": budget}})
    names = [f"device{n}" for n in range(60)]
    for name in [*names, "backend"]:
        offline(node, name, "all")
    send(node, range(count), "all", 10_000)
    restart(node, "kill9")
    fleet = [windowed(node, name, window) for name in names]
    assert {int(device.recv().payload) for device in fleet} == {0}
    assert take(stored(node, "backend"), count) == list(range(count))
    wait_until(lambda: metric(node, "kept_memory_bytes") > 1 << 20, what="a measurement")
    assert metric(node, "kept_memory_bytes") < budget
    assert clean(node, "other").publish_acked("state", "x", retain=True) < 0x80

    for name in names[:-1]:
        clean(node, name).disconnect()
    # With the memory of the others, the last one fills its window without acknowledging.
    rest = range(1, min(window, count))
    assert [int(fleet[-1].recv().payload) for _ in rest] == list(rest)


@deployments(DISK)
@pytest.mark.parametrize("count", [MESSAGES, 100], ids=["pages", "log"])
def test_the_space_of_a_discarded_queue_returns(deploy, count):
    node = deploy.single(SMALL if count == MESSAGES else {})
    offline(node, "backend", "up/#")
    size = 1000 * MESSAGES // count
    burst(clean(node, "fleet"), (("up/x", os.urandom(size)) for _ in range(count)))
    if count == MESSAGES:
        await_pages(node)
    restart(node, "stop")

    def used():
        listed = subprocess.run(["du", "-sb", node.data_dir], capture_output=True, check=False)
        return int(listed.stdout.split()[0])

    assert used() > 1000 * MESSAGES
    clean(node, "backend").disconnect()
    wait_until(lambda: used() < 100 * MESSAGES, what=lambda: f"less than {used()} bytes", every=0.3)
    assert metric(node, "store_waiting_messages") == 0


@deployments(DISK)
def test_paged_messages_expire(deploy):
    node = deploy.single(SMALL)
    offline(node, "backend", "up/#")
    send(node, range(MESSAGES))
    publisher, expiry = clean(node, "alarms"), {"message_expiry": 2}
    for _ in range(20):
        pids = [publisher.publish("up/x", "-1", 1, props=expiry) for _ in range(250)]
        assert [publisher.expect("puback").pid for _ in pids] == pids
    send(node, [MESSAGES])
    # The pages at both ends also have messages that stay.
    wait_until(lambda: metric(node, "store_waiting_messages") <= MESSAGES + 1000, what="expiry")
    assert take(stored(node, "backend"), MESSAGES) == list(range(MESSAGES))


@deployments(DISK)
@pytest.mark.parametrize("is_group", [False, True], ids=["session", "restarted_group"])
def test_expired_messages_leave_pages_that_have_lasting_ones(deploy, is_group):
    node = deploy.single(SMALL | (DECLARED if is_group else {}))
    if not is_group:
        offline(node, "backend", "up/#")
    send(node, range(8000))
    await_pages(node, 1)
    before = metric(node, "store_bytes")
    publisher, expiry = clean(node, "meter"), {"message_expiry": 3}
    for n in range(8000, 8020):
        pids = [publisher.publish("up/x", bytes(1000), 1, props=expiry) for _ in range(99)]
        pids.append(publisher.publish("up/x", str(n), 1))
        assert [publisher.expect("puback").pid for _ in pids] == pids
    if is_group:
        restart(node, "stop")
    await_equal(lambda: metric(node, "store_waiting_messages"), 8020)
    # The newest 500 may still be in the log, which is cleaned up later.
    wait_until(lambda: metric(node, "store_bytes") < before + 600_000, what="the space")
    restart(node, "kill9")
    backend = stored(node, "backend")
    if is_group:
        backend.subscribe("$share/pool/up/#", 1)
    assert take(backend, 8020) == list(range(8020))


@deployments(DISK)
def test_a_cap_drops_exactly_the_oldest_of_a_paged_queue(deploy):
    cap = {"queue_messages_max": 10_000, "queue_full": "drop_oldest"}
    node = deploy.single({"limits": SMALL["limits"] | cap})
    offline(node, "backend", "up/#")
    send(node, range(12_345))
    await_pages(node, 5000)
    await_equal(lambda: metric(node, "store_waiting_messages"), 10_000)
    restart(node, "stop")
    assert take(stored(node, "backend"), 10_000) == list(range(2345, 12_345))


@deployments(DISK)
def test_a_lost_subscription_leaves_no_message_in_a_page(deploy):
    def access(*filters):
        topics = [{"filter": f, "allow": "all"} for f in filters]
        return {
            "purge_on_reload": True,
            "users": [{"name": n, "password": "p", "role": n} for n in ("backend", "fleet")],
            "roles": [
                {"name": "backend", "topics": topics},
                {"name": "fleet", "topics": [{"filter": "#", "allow": "all"}]},
            ],
        }

    node = deploy.single(SMALL | {"access": access("open", "secret")})
    login = {"user": "backend", "password": "p"}
    backend = stored(node, "backend", **login)
    assert [backend.subscribe(f, 1) for f in ("open", "secret")] == [1, 1]
    backend.disconnect()
    is_open = [n % 2 == 0 and not 9000 < n < 11_000 for n in range(MESSAGES)]
    fleet = clean(node, "fleet", user="fleet", password="p")
    burst(fleet, (("open" if o else "secret", str(n)) for n, o in enumerate(is_open)))
    await_pages(node)

    backend = stored(node, "backend", **login)
    backend.recv()
    rewrite(node, access=access("open"))
    assert reload(node)[0] == 200
    await_equal(lambda: metric(node, "store_waiting_messages"), sum(is_open))
    node.await_log("messages_purged")
    restart(node, "stop")
    expected = [n for n, o in enumerate(is_open) if o]
    assert take(stored(node, "backend", **login), len(expected)) == expected


@deployments(DISK)
def test_a_reload_leaves_the_format_to_the_store(deploy):
    node = deploy.single({})
    (node.data_dir / "format").write_text("1 0.4.0\n")
    assert reload(node)[0] == 200
    node.stop()
    assert (node.data_dir / "format").read_text() == "1 0.4.0\n"


@deployments(DISK)
def test_tools_and_backups_read_pages(deploy, tmp_path):
    node = with_paged_queue(deploy.single(SMALL))
    code, output, _ = dunlin(node, "store", "check", "--json")
    assert (code, json.loads(output)["messages"]) == (0, MESSAGES)
    assert json.loads(dunlin(node, "store", "stats", "--json")[1])["messages"] == MESSAGES
    lines = map(json.loads, dunlin(node, "store", "export")[1].splitlines())
    assert [int(m["payload"]) for m in lines if m["kind"] == "message"] == list(range(MESSAGES))

    assert dunlin(node, "store", "backup", tmp_path / "backup")[0] == 0
    assert format_of(tmp_path / "backup") == "2"
    node.stop()
    shutil.rmtree(node.data_dir)
    shutil.copytree(tmp_path / "backup", node.data_dir)
    node.start()
    assert take(stored(node, "backend"), MESSAGES) == list(range(MESSAGES))


@deployments(DISK)
def test_a_repair_keeps_the_readable_pages(deploy):
    node = with_paged_queue(deploy.single(SMALL))
    restart(node, "stop")
    node.stop()
    table = max((node.data_dir / "sessions").glob("*.sst"), key=lambda f: f.stat().st_size)
    content = bytearray(table.read_bytes())
    content[len(content) // 2] ^= 0xFF
    table.write_bytes(content)
    assert dunlin(node, "store", "check")[0] == 1
    assert dunlin(node, "store", "repair")[0] == 0

    node.start()
    send(node, [MESSAGES])
    backend, got = stored(node, "backend"), []
    while MESSAGES not in got[-1:]:
        got.append(int(backend.take().payload))
    assert got == sorted(set(got))
    assert len(got) > 0.7 * MESSAGES
    await_equal(lambda: metric(node, "store_paged_messages"), 0)


@deployments(POSTGRESQL)
def test_pages_are_imported_into_postgresql(deploy, tmp_path):
    target = deploy.single({})
    target.stop()
    source = with_paged_queue(Dunlin(target.binary, tmp_path / "source", SMALL).start())
    source.stop()
    assert run_import(target, source.data_dir)[0] == 0
    assert take(stored(target.start(), "backend"), MESSAGES) == list(range(MESSAGES))


@needs_released
@deployments(DISK)
def test_each_release_reads_the_pages_of_the_other(deploy):
    node = deploy.single(SMALL)
    this = node.binary
    offline(node, "backend", "up/#")
    for reader in (RELEASED, this):
        send(node, range(MESSAGES))
        await_pages(node)
        node.binary = reader
        restart(node, "stop")
        backend = stored(node, "backend")
        assert take(backend, MESSAGES) == list(range(MESSAGES))
        backend.disconnect()
        await_equal(lambda: metric(node, "store_paged_messages"), 0)
