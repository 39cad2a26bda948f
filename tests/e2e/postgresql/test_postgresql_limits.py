"""store.sessions: postgresql: a limit costs the client that reached it, not its neighbors."""

import random

import pytest
from kit.node import wait_until
from kit.postgresql_nodes import DISK, get, run_import, troubles
from kit.sessions import clean, offline, owners, stored
from kit.wire import subscribe

pytestmark = pytest.mark.dunlin
TOTAL = "(SELECT bytes FROM dunlin.cluster) + (SELECT coalesce(sum(bytes), 0) FROM dunlin.lane)"
STORED_BYTES = """(SELECT coalesce(sum(length(messages)), 0) FROM dunlin.chunk)
                  + (SELECT coalesce(sum(length(message)), 0) FROM dunlin.body)"""


def total(database):
    """The counted size of all messages, which must be the size of the stored ones."""
    counted, actual = database.sql(f"SELECT {TOTAL}, {STORED_BYTES}").split("|")
    assert counted == actual
    return int(counted)


def await_offline(database, connected=0):
    wait_until(lambda: owners(database) == str(connected), what="the sessions are released")


def subscribe_all(client, filters):
    client.send(subscribe(client.next_pid(), [(f, 1) for f in filters], 5))
    return list(client.expect("suback").codes)


def shape(n):
    return "/".join(f"{n:08b}".replace("1", "+"))


@pytest.mark.parametrize(
    "key, limit, filter_of, granted",
    [
        ("shared_per_session_max", 40, lambda n: f"$share/{n}/dev/7", 40),
        ("routes_per_session_max", 40, lambda n: f"$own{n}/x", 40),
        ("shapes_per_session_max", 5, lambda n: shape(n + 1), 5),
        ("filter_bytes_per_session_max", 10_000, lambda n: f"dev/7/{n:0994}", 10),
    ],
)
def test_a_quota_belongs_to_the_session(database, make_node, key, limit, filter_of, granted):
    node = make_node(database.config() | {"limits": {key: limit}})
    greedy = stored(node, "greedy")
    codes = subscribe_all(greedy, map(filter_of, range(50)))
    assert codes == [1] * granted + [0x97] * (50 - granted)
    node.await_log(f"subscription_refused client_id=greedy key=limits.{key}")
    greedy = stored(node, "greedy")
    assert subscribe_all(greedy, [filter_of(49), filter_of(0)]) == [0x97, 1]
    greedy.unsubscribe(filter_of(0))
    assert subscribe_all(greedy, [filter_of(49), filter_of(48)]) == [1, 0x97]
    assert stored(node, "neighbor").subscribe(filter_of(48), 1) == 1


def test_a_session_above_its_quota_keeps_what_it_has(database, make_node):
    node = make_node(database.config())
    groups = [f"$share/{n}/t/{n}" for n in range(5)]
    assert subscribe_all(stored(node, "s"), groups) == [1] * 5
    node.stop()
    node = make_node(database.config() | {"limits": {"shared_per_session_max": 2}})
    client = stored(node, "s")
    assert subscribe_all(client, [*groups, "$share/new/t", "plain"]) == [1] * 5 + [0x97, 1]
    clean(node, "p").publish_acked("t/4", "x")
    assert client.take().topic == "t/4"


def test_one_connection_may_subscribe_to_many_ordinary_shapes(database, make_node):
    short = ["/".join(f"{n:04b}".replace("1", "+")) for n in range(16)]
    filters = short + [shape(n) for n in range(1, 21)]
    assert subscribe_all(stored(make_node(database.config()), "s"), filters) == [1] * 36


@pytest.mark.parametrize(
    "sessions, policy", [(3, "drop_new"), (3, "drop_oldest"), (60, "drop_new")]
)
def test_abandoned_sessions_leave_room_for_short_queues(database, make_node, sessions, policy):
    bytes_max = 1 << 20
    node = make_node(database.config(bytes_max=bytes_max) | {"limits": {"queue_full": policy}})
    for n in range(sessions):
        offline(node, f"abandoned{n}", f"logs/{n}")
    offline(node, "asleep", "orders")
    await_offline(database)
    backend, publisher = stored(node, "backend"), clean(node, "p")
    backend.subscribe("orders", 1)
    for n in range(120):
        assert publisher.publish_acked(f"logs/{n % sessions}", str(n).ljust(20_000)) == 0
    assert total(database) < bytes_max
    assert get(node, "clients/abandoned0")["lastDropReason"] == "queue_full"
    if sessions > 3:
        wait_until(lambda: "nearly full" in troubles(node), what=lambda: troubles(node))
    assert publisher.publish_acked("orders", "served") == 0
    assert backend.take().payload == b"served"
    assert stored(node, "asleep").take().payload == b"served"
    queued = get(node, "clients/abandoned0")["queuedMessages"]
    client = stored(node, "abandoned0")
    kept = [int(client.take().payload.strip()) for _ in range(int(queued))]
    sent = list(range(0, 120, sessions))
    assert kept and kept == (sent[: len(kept)] if policy == "drop_new" else sent[-len(kept) :])


def test_expired_messages_are_swept_wherever_they_are_in_a_queue(database, make_node):
    node = make_node(database.config())
    offline(node, "worker", "$share/g/t")
    offline(node, "away", "t")
    reader = stored(node, "reader")
    reader.subscribe("t", 2)
    publisher = clean(node, "p")
    publisher.publish_acked("t", "in flight", 2, props={"message_expiry": 3})
    assert reader.expect("publish").payload == b"in flight"
    reader.disconnect()
    await_offline(database, connected=1)
    for payload in ("stale", "first", "stale", "stale", "second", "stale"):
        props = {"message_expiry": 1} if payload == "stale" else {}
        publisher.publish_acked("t", payload, props=props)
    chunks = "SELECT count(*) FROM dunlin.chunk"
    wait_until(lambda: database.sql(chunks) == "7", what=lambda: database.sql(chunks), every=0.5)
    assert total(database) > 0
    away = get(node, "clients/away")
    assert (away["dropped"], away["lastDropReason"], away["queuedMessages"]) == (5, "expired", 2)
    publisher.publish_acked("t", "third")
    for name in ("worker", "away", "reader"):
        expected = [b"in flight"] * (name == "reader") + [b"first", b"second", b"third"]
        client = stored(node, name)
        assert [client.take().payload for _ in expected] == expected
        for pid in client.received:  # the later messages need not wait for this exchange
            assert client.expect("pubrel").pid == pid
            client.ack("pubcomp", pid)
        client.disconnect()
    wait_until(lambda: total(database) == 0, what="all is freed", every=0.5)


def test_the_sweep_takes_steps_and_passes_what_it_cannot_delete(database, make_node):
    node = make_node(database.config())
    for name in ("stuck", "away"):
        offline(node, name, name)
    await_offline(database)
    # All of the first session's chunks are in flight, and expire before those of the second.
    database.sql("""
        INSERT INTO dunlin.chunk(queue, last, expires_ms, count, size, messages)
          SELECT queue, n, 10 - length(client_id), 1, 0, ''
          FROM dunlin.session, generate_series(1, 2500) n;
        UPDATE dunlin.session SET next = 2500, messages = 2500,
          sent = CASE WHEN client_id = 'stuck' THEN 2500 ELSE 0 END""")
    left = "SELECT string_agg(messages::text, ',' ORDER BY client_id) FROM dunlin.session"
    wait_until(lambda: database.sql(left) == "0,2500", what=lambda: database.sql(left), every=0.5)
    assert database.sql("SELECT count(*) FROM dunlin.chunk") == "2500"


def test_a_chunk_that_cannot_be_deleted_does_not_stop_the_sweep(database, make_node):
    node = make_node(database.config())
    offline(node, "damaged", "damaged")
    offline(node, "away", "t")
    await_offline(database)
    database.sql("""
        CREATE FUNCTION public.fail() RETURNS trigger LANGUAGE plpgsql AS
          $$ BEGIN RAISE 'invalid page' USING ERRCODE = 'XX001'; END $$;
        CREATE TRIGGER fail BEFORE DELETE ON dunlin.chunk
          FOR EACH ROW WHEN (OLD.expires_ms = 1) EXECUTE FUNCTION public.fail()""")
    publisher = clean(node, "p")
    publisher.publish_acked("damaged", "x")
    database.sql("UPDATE dunlin.chunk SET expires_ms = 1")
    publisher.publish_acked("t", "x", props={"message_expiry": 2})
    wait_until(lambda: get(node, "clients/away")["dropped"] == 1, what=node.log_tail, every=0.5)
    assert total(database) > 0


def broadcast(node, sessions, images):
    for n in range(sessions):
        offline(node, f"device{n}", "firmware")
    publisher = clean(node, "p")
    for image in images:  # without waiting, so that they meet in one batch
        publisher.publish("firmware", image, 1)
    assert [publisher.expect("puback").reason for _ in images] == [0] * len(images)
    publisher.disconnect()


IMAGES = [random.Random(n).randbytes(50_000) for n in range(4)]


def test_a_broadcast_counts_once_whoever_frees_it(database, make_node):
    node = make_node(database.config())
    broadcast(node, 12, IMAGES)
    assert 200_000 < total(database) < 201_000
    for n in range(4):
        client = stored(node, f"device{n}")
        assert [client.take().payload for _ in IMAGES] == IMAGES
        client.disconnect()
        clean(node, f"device{n + 4}").disconnect()
    await_offline(database)
    assert 200_000 < total(database) < 201_000
    node.stop()  # its own deletions could deadlock with the following one
    # As the functions do it: they subtract the whole size of each chunk.
    database.sql("""
        WITH gone AS (DELETE FROM dunlin.chunk RETURNING size)
          SELECT set_config('dunlin.bytes', (-sum(size))::text, true) FROM gone;
        UPDATE dunlin.cluster SET bytes = bytes + current_setting('dunlin.bytes')::bigint""")
    node.start()
    wait_until(lambda: total(database) == 0, what="the bodies are swept", every=0.5)


def test_an_import_stores_a_broadcast_once_and_warns_of_the_limit(database, make_node):
    old = make_node(DISK)
    broadcast(old, 12, [b"small", *IMAGES, b"last"])
    old.stop()
    new = make_node(database.config(bytes_max=100_000), start=False)
    code, _, errors = run_import(new, old.data_dir)
    assert code == 0 and "store.postgresql.bytes_max" in errors
    assert 200_000 < total(database) < 202_000
    new.start()
    for n in range(12):
        client = stored(new, f"device{n}")
        assert [client.take().payload for _ in range(6)] == [b"small", *IMAGES, b"last"]
        client.disconnect()
    wait_until(lambda: total(database) == 0, what="all is freed", every=0.5)
