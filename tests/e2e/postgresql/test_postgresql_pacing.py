"""How often a node calls PostgreSQL: paced batches, the route barrier, and held spool entries."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.postgresql_tables import await_empty_tables, await_rule
from kit.sessions import clean, offline, stored, wipe
from kit.wire import Wire, connect, publish, subscribe

pytestmark = pytest.mark.dunlin


@pytest.fixture
def hook():
    with MockWebhook() as server:
        yield server


def with_rule(hook, acknowledge):
    rule = {"id": "up", "type": "outbound", "topic": "up", "connector": "remote"}
    rule |= {"acknowledge": acknowledge, "order": "device", "retry_max_ms": 200}
    return {"connectors": [hook.connector()], "rules": [rule]}


def calls(node, lane):
    return node.api.metrics()["dunlin_database_call_seconds_count", (("lane", lane),)]


def test_two_clients_that_take_turns_do_not_wait_for_the_interval(database, make_node):
    node = make_node(database.config(batch_interval_ms=1000))
    pair = [stored(node, name) for name in "01"]
    for n, client in enumerate(pair):
        client.subscribe(f"t/{n}", 1)
    began = time.monotonic()
    for n in range(100):
        assert pair[n % 2].publish_acked(f"t/{1 - n % 2}", "x") == 0
        pair[1 - n % 2].take()
    assert time.monotonic() - began < 60


@pytest.mark.parametrize("window", [1, 3])
def test_publishers_that_await_their_pubacks_do_not_wait_for_the_interval(
    database, make_node, window
):
    limits = {"limits": {"queue_messages_max": 100_000}}
    node = make_node(database.config(batch_interval_ms=1000) | limits)
    offline(node, "away", "inbox")
    publishers = [clean(node, f"p{n}") for n in range(16)]

    def send(client):
        for _ in range(window):
            client.publish("inbox", "x", 1)
        for _ in range(100 * window):
            assert client.expect("puback").reason == 0
            client.publish("inbox", "x", 1)

    began = time.monotonic()
    with ThreadPoolExecutor(len(publishers)) as pool:
        list(pool.map(send, publishers))
    assert time.monotonic() - began < 60


def test_many_clients_share_calls_of_every_kind(database, make_node, hook):
    node = make_node(database.config(batch_interval_ms=500) | with_rule(hook, "stored"))
    offline(node, "away", "inbox")
    clients = [Wire(node.port, timeout=60) for _ in range(200)]

    def assert_shared(lane, request, response):
        began, before = time.monotonic(), calls(node, lane)
        for n, client in enumerate(clients):
            request(client, n)
            time.sleep(0.005)
        assert all(client.expect(response).reason == 0 for client in clients)
        # The first clients and the tokens; then the batches and the periodic calls.
        assert calls(node, lane) - before <= 30 + 25 * (time.monotonic() - began)

    assert_shared("sessions", lambda c, n: c.send(connect(f"d{n}", keep_alive=0)), "connack")
    assert_shared("messages", lambda c, n: c.publish("inbox", "x", 1), "puback")
    assert_shared("kept", lambda c, n: c.publish(f"state/{n}", "x", 1, retain=True), "puback")
    assert_shared("kept", lambda c, n: c.publish("up/x", "x", 1), "puback")
    await_rule(node, sent=len(clients))
    for client in clients:
        client.close()


def test_claims_start_four_times_in_an_interval_and_releases_once(database, make_node):
    node = make_node(database.config(batch_interval_ms=400))
    database.sql("""CREATE TABLE public.calls(kind text, began timestamptz, UNIQUE (kind, began));
        CREATE FUNCTION public.note() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
          INSERT INTO public.calls VALUES (TG_OP, now()) ON CONFLICT DO NOTHING;
          RETURN NULL; END $$;
        CREATE TRIGGER note AFTER INSERT OR DELETE ON dunlin.session
          FOR EACH ROW EXECUTE FUNCTION public.note()""")
    threads, rounds = 16, 40

    def visit(thread):
        for n in range(rounds):
            clean(node, f"d{thread}-{n}").disconnect()

    began = time.monotonic()
    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(visit, range(threads)))
    intervals = (time.monotonic() - began) / 0.4
    count = "SELECT count(*) FROM public.calls WHERE kind = "
    claims, releases = (int(database.sql(f"{count} '{kind}'")) for kind in ("INSERT", "DELETE"))
    assert claims <= 30 + 4 * intervals  # the first clients and the tokens are free
    assert releases <= 30 + intervals + threads * rounds / 32  # so is a full batch
    # With one batch in each interval, ten would take four seconds once the tokens are gone.
    fastest = """SELECT extract(epoch FROM min(ten)) FROM (
        SELECT began - lag(began, 10) OVER (ORDER BY began) AS ten FROM public.calls
        WHERE kind = 'INSERT' ORDER BY began DESC LIMIT 10) last"""
    assert float(database.sql(fastest)) < 3


def test_the_heartbeats_of_a_route_barrier_slow_down_and_end_with_it(database, make_cluster):
    first, second = make_cluster(2, database.config()).nodes
    client = stored(first, "s")

    def beats():
        return int(database.sql("SELECT beat FROM dunlin.node WHERE name = 'n1'"))

    began, before = time.monotonic(), beats()
    second.freeze()
    client.send(subscribe(1, [("new/route", 1)], 5))
    client.expect_nothing(0.7)
    second.thaw()
    client.expect("suback")
    assert beats() - before <= 12 + 20 * (time.monotonic() - began)
    began, before = time.monotonic(), beats()
    client.expect_nothing(1)
    assert beats() - before <= 4 + 5 * (time.monotonic() - began)


def test_a_delivered_report_is_not_written_but_wills_and_delayed_ones_are(
    database, make_node, hook
):
    node = make_node(database.config() | with_rule(hook, "delivered"))
    database.sql("""CREATE TABLE public.written(records bytea);
        CREATE FUNCTION public.note() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
          AS $$ BEGIN INSERT INTO public.written VALUES (NEW.records); RETURN NULL; END $$;
        CREATE TRIGGER note AFTER INSERT ON dunlin.spool
          FOR EACH ROW EXECUTE FUNCTION public.note()""")
    device = clean(node, "d", will={"topic": "up/x", "payload": "will", "qos": 1})
    began = time.monotonic()
    for n in range(50):
        assert device.publish_acked("up/x", "report") == 0
        assert len(hook.accepted) > n
    assert device.publish_acked("$delayed/1/up/x", "later") == 0
    wait_until(lambda: "later" in hook.payloads(), what="the delayed message")
    device.close()
    wait_until(lambda: "will" in hook.payloads(), what="the will")
    written = "SELECT count(*) FROM public.written WHERE records LIKE "
    assert database.sql(written + "'%will%'") == database.sql(written + "'%later%'") == "1"
    # Only a report that took a second may have been written.
    assert int(database.sql(written + "'%report%'")) <= time.monotonic() - began
    await_empty_tables(database)


@pytest.mark.parametrize("end", ["crash", "stop"])
def test_held_reports_are_written_while_the_backend_is_down(database, make_node, hook, end):
    node = make_node(database.config() | with_rule(hook, "delivered"))
    device, sent = clean(node, "d"), [str(n) for n in range(20)]
    assert device.publish_acked("up/x", "first") == 0
    hook.answer = lambda payloads: 503
    device.send(b"".join(publish("up/x", payload, 5) for payload in sent))
    await_rule(node, lag=len(sent))
    if end == "crash":
        spooled = "SELECT min(first_message), sum(count) FROM dunlin.spool"
        wait_until(lambda: database.sql(spooled) == "1|20", what="the entries", every=0.3)
        wipe(node)
    else:
        device.disconnect()
        node.stop()
    hook.answer = lambda payloads: 200
    await_rule(node.start(), sent=len(sent), lag=0)
    assert list(dict.fromkeys(hook.payloads())) == ["first", *sent]
    await_empty_tables(database)


def test_held_reports_beyond_the_window_are_read_back(database, make_node, hook):
    node = make_node(database.config() | with_rule(hook, "delivered"))
    count = 160  # 40 MB
    devices = [clean(node, f"d{n}") for n in range(count)]
    responds = threading.Event()
    hook.answer = lambda payloads: 200 if responds.wait(60) else 503
    for n, device in enumerate(devices):
        device.publish("up/x", f"{n:<250000}")
    await_rule(node, lag=count)
    responds.set()
    wait_until(lambda: node.api.rule("up")["sent"] == count, 120, "all reports", every=0.3)
    assert set(map(int, hook.payloads())) == set(range(count))
    await_empty_tables(database)
