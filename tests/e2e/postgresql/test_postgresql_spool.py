"""Spools, dead letters and status events in PostgreSQL, against a real HTTP server."""

import json
import shutil
import threading
import time
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.postgresql_tables import BYTES, ROWS, await_empty_tables, await_rule
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(150)]
RETRY = {"connector": "hook", "retry_min_ms": 10, "retry_max_ms": 200}
OUTBOUND = {"id": "up", "type": "outbound", "topics": ["a/#"], "order": "device", **RETRY}
STATUS = {"id": "online", "type": "status", "clients": ["dev*"], **RETRY}


class Backend(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        size = int(self.headers["Content-Length"])
        body = self.rfile.read(size)
        if len(body) < size:  # the node was killed
            return
        batch = json.loads(body)
        items = batch.get("messages") or batch["events"]
        status = self.server.status_for(items)
        (self.server.accepted if status == 200 else self.server.refused).extend(items)
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture
def backend():
    server = ThreadingHTTPServer(("127.0.0.1", 0), Backend)
    server.accepted, server.refused, server.status_for = [], [], lambda items: 200
    server.config = {
        "connectors": [
            {"name": "hook", "webhook": {"url": f"http://127.0.0.1:{server.server_port}/"}}
        ]
    }
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    yield server
    server.shutdown()
    server.server_close()


def publish(client, payloads):
    """Returns the reason codes."""
    for payload in payloads:
        client.publish("a/x", payload, 1)
    return [client.expect("puback", 60).reason for _ in payloads]


def lose(node):
    node.kill9()
    shutil.rmtree(node.data_dir)


def payloads(items):
    return [m["payload"] for m in items]


def test_a_survivor_sends_the_spool_of_a_lost_node_across_a_failover(
    make_postgresql, make_cluster, backend
):
    server = make_postgresql(standbys=2)
    database = server.database()
    backend.status_for = lambda items: 503
    lost, *survivors = make_cluster(
        3, database.config() | backend.config | {"rules": [OUTBOUND]}
    ).nodes
    device, acknowledged, enough = lost.client("d", 5), [], threading.Event()

    def keep_publishing():
        while not enough.wait(0.01):
            batch = [str(len(acknowledged) + n) for n in range(10)]
            assert publish(device, batch) == [0] * 10
            acknowledged.extend(batch)

    load = threading.Thread(target=keep_publishing, daemon=True)
    load.start()
    wait_until(lambda: len(acknowledged) >= 100, what="acknowledgements")
    server.failover()
    before = len(acknowledged)
    wait_until(lambda: len(acknowledged) >= before + 100, 60, "acknowledgements after the failover")
    enough.set()
    load.join()
    lose(lost)
    first_attempt = backend.refused[0]

    def lags():
        return sorted(node.api.rule("up")["lag"] for node in survivors)

    wait_until(
        lambda: lags() == [0, len(acknowledged)], 40, lambda: f"one heir; lags: {lags()}", every=0.2
    )
    heir, last = sorted(survivors, key=lambda node: -node.api.rule("up")["lag"])
    await_rule(heir, state="retrying")
    heir.stop()
    await_rule(last, lag=len(acknowledged))
    backend.status_for = lambda items: 200
    await_rule(last, state="running", lag=0, spoolBytes=0, sent=len(acknowledged))
    assert payloads(backend.accepted) == acknowledged
    assert backend.accepted[0] == first_attempt and len({m["id"] for m in backend.accepted}) == len(
        acknowledged
    )
    await_empty_tables(database)


def restart(node, rules):
    node.stop()
    shutil.rmtree(node.data_dir)
    node.config["rules"] = rules
    node.start()


def test_spools_wait_for_their_rule_and_what_was_sent_is_not_repeated(database, make_node, backend):
    paused = OUTBOUND | {"paused": True}
    node = make_node(database.config() | backend.config | {"rules": [paused]})
    # More spools than drain at once, and a first one that takes two reads.
    spools = [[f"0-{n}-" + "x" * 250_000 for n in range(20)]] + [
        [f"{s}-{n}" for n in range(3)] for s in range(1, 6)
    ]
    for sent in spools:
        device = Wire.open(node.port, "d", 5)
        assert publish(device, sent) == [0] * len(sent)
        device.disconnect()
        restart(node, [paused])
    await_rule(node, state="paused", lag=35)
    restart(node, [])
    await_rule(node, state="removed", lag=35)
    node.await_log("spool_without_rule")
    assert node.log().count("spool_without_rule") == 1 and not backend.accepted
    restart(node, [OUTBOUND])
    await_rule(node, state="running", lag=0, sent=35)
    for sent in spools:
        assert [p for p in payloads(backend.accepted) if p[0] == sent[0][0]] == sent
    node.stop()
    assert database.sql(ROWS) == "0" and not (node.data_dir / "spool").exists()


def test_a_full_database_refuses_messages_until_the_spool_has_drained(database, make_node, backend):
    backend.status_for = lambda items: 503
    config = database.config()
    config["store"]["postgresql"]["bytes_max"] = 1 << 20
    node = make_node(config | backend.config | {"rules": [OUTBOUND]})
    device, taken = Wire.open(node.port, "d", 5), []

    def offer():
        payload = f"{len(taken)}-" + "x" * 100_000
        if (reason := publish(device, [payload])[0]) == 0:
            taken.append(payload)
        return reason

    wait_until(lambda: offer() == 0x97, what="a refusal")
    assert len(taken) >= 8  # three quarters
    backend.status_for = lambda items: 200
    wait_until(lambda: offer() == 0, what="room")
    await_rule(node, lag=0)
    assert payloads(backend.accepted) == taken
    await_empty_tables(database)


def offline(node, client_id):
    """Leaves a session with a subscription to the topic of that name."""
    client = resume(node, client_id)
    client.subscribe(client_id, 1)
    client.go_offline()


def resume(node, client_id):
    return Wire.open(node.port, client_id, 5, clean=False, props={"session_expiry": 600})


def spooled(database):
    return int(database.sql("SELECT coalesce(sum(bytes), 0) FROM dunlin.spool_source"))


def test_a_spool_leaves_the_last_eighth_beside_a_long_queue(database, make_node, backend):
    bytes_max = 8 << 20
    backend.status_for = lambda items: 503
    node = make_node(database.config(bytes_max=bytes_max) | backend.config | {"rules": [OUTBOUND]})
    offline(node, "abandoned")
    offline(node, "lamp")
    device, large = Wire.open(node.port, "d", 5), "x" * (bytes_max // 64)
    for _ in range(24):
        assert device.publish_acked("abandoned", large) == 0
    for _ in range(28):
        assert device.publish_acked("a/x", large) == 0
    wait_until(lambda: device.publish_acked("a/x", large) == 0x97, what="refusals", every=0.5)
    assert device.publish_acked("lamp", "on") == 0
    assert resume(node, "lamp").take().payload == b"on"


def test_full_spools_leave_room_for_offline_queues_and_for_a_rule_that_keeps_up(
    database, make_cluster, backend
):
    bytes_max = 8 << 20
    backend.status_for = lambda items: 503
    with MockWebhook() as healthy:
        prompt = {"id": "prompt", "type": "outbound", "topics": ["b/#"], "connector": "remote"}
        connectors = [*backend.config["connectors"], healthy.connector()]
        rules = [OUTBOUND | {"spool_bytes_max": bytes_max // 2}, prompt]
        config = database.config(bytes_max=bytes_max) | {"connectors": connectors, "rules": rules}
        nodes = make_cluster(2, config).nodes
        offline(nodes[0], "lamp")
        devices = [Wire.open(node.port, f"d{n}", 5) for n, node in enumerate(nodes)]
        large = "x" * (bytes_max // 64)

        def offer():
            return [device.publish_acked("a/x", large) for device in devices]

        for _ in range(21):
            assert offer() == [0, 0]
        # Nodes learn the total twice a second.
        wait_until(lambda: offer() == [0x97, 0x97], what="refusals", every=0.5)
        assert spooled(database) >= bytes_max * 3 // 4

        sent = [str(n) for n in range(20)]
        for n, payload in enumerate(sent):
            assert devices[n % 2].publish_acked("lamp", payload) == 0
            assert devices[n % 2].publish_acked("b/x", payload) == 0
        assert spooled(database) < bytes_max * 15 // 16
        lamp = resume(nodes[1], "lamp")
        assert [lamp.take().payload.decode() for _ in sent] == sent
        wait_until(lambda: set(healthy.payloads()) == set(sent), what="the other rule's messages")
        nodes[0].await_log("database_spools_full")

        backend.status_for = lambda items: 200
        wait_until(lambda: offer() == [0, 0], what="room", every=0.5)


def test_large_offline_queues_take_no_room_from_a_spool(database, make_node, backend):
    bytes_max = 4 << 20
    backend.status_for = lambda items: 503
    node = make_node(database.config(bytes_max=bytes_max) | backend.config | {"rules": [OUTBOUND]})
    device, large = Wire.open(node.port, "d", 5), "x" * (bytes_max // 64)
    for n in range(12):
        offline(node, f"q{n}")
    for n in range(40):
        device.publish_acked(f"q{n % 12}", large)
    assert publish(device, [large] * 10) == [0] * 10
    assert int(database.sql(BYTES)) > bytes_max * 3 // 4
    time.sleep(1.6)  # the spool now counts as having a backlog, and the node knows all sizes
    wait_until(lambda: publish(device, [large]) == [0x97], what="a refusal", every=0.1)
    assert int(database.sql(BYTES)) >= bytes_max * 7 // 8  # the rest is for short queues


@pytest.mark.parametrize("limits, shares", [({"queue_messages_max": 1000}, 10), ({}, 5)])
def test_a_small_spool_keeps_accepting_beside_full_offline_queues(
    database, make_node, backend, limits, shares
):
    bytes_max = 4 << 20
    backend.status_for = lambda items: 503
    config = {"rules": [OUTBOUND], "limits": limits}
    node = make_node(database.config(bytes_max=bytes_max) | backend.config | config)
    device, share = Wire.open(node.port, "d", 5), "x" * (bytes_max // 256)
    assert publish(device, [share] * shares) == [0] * shares
    has_backlog_at = time.monotonic() + 11
    for n in range((230 - shares) // 3):  # to about nine tenths
        offline(node, f"q{n}")
        device.publish_acked(f"q{n}", share * 3)
    assert int(database.sql(BYTES)) > bytes_max * 7 // 8
    time.sleep(max(has_backlog_at - time.monotonic(), 1.6))  # the node also learns all sizes
    assert publish(device, ["x"]) == [0]


def test_dead_letters_are_one_list_for_all_nodes(database, make_cluster, backend):
    backend.status_for = lambda items: 422
    first, second = make_cluster(
        2, database.config() | backend.config | {"rules": [OUTBOUND]}
    ).nodes
    for node, sent, total in ((first, ["1", "2", "3"], 3), (second, ["4", "5"], 5)):
        assert publish(node.client(f"d{total}", 5), sent) == [0] * len(sent)
        await_rule(node, deadLettersKept=total, lag=0)
    assert json.loads(second.api.get("/api/v1/rules/up?cluster=true")[1])["deadLettersKept"] == 5
    first.stop()
    letters = second.api.dead_letters("up")
    assert [(d["body"], "HTTP 422" in d["reason"]) for d in letters] == [
        (str(n), True) for n in range(1, 6)
    ]
    backend.status_for = lambda items: 200
    assert json.loads(second.api.call("POST", "/api/v1/rules/up/dead-letters/retry?max=2")[1]) == {
        "count": 2
    }
    await_rule(second, deadLettersKept=3, sent=2)
    assert payloads(backend.accepted) == ["1", "2"]

    functions = database.sql("SELECT nspname FROM pg_namespace WHERE nspname LIKE 'dunlin_v%'")
    database.sql(
        f"SELECT {functions}.remove_dead_letters(0, 'up', 2)"
    )  # as by a node that has retried the same two
    assert [d["body"] for d in second.api.dead_letters("up")] == ["3", "4", "5"]
    letter = "'{up}', '{1}', '{0}', '{\"\"}', '{x}'"  # of one byte
    database.sql(f"SELECT {functions}.add_dead_letters(0, {letter})")
    assert [d.get("body") for d in second.api.dead_letters("up")] == ["3", "4", "5", None]
    await_rule(second, deadLettersKept=4)
    assert json.loads(second.api.call("DELETE", "/api/v1/rules/up/dead-letters")[1]) == {"count": 4}
    assert (
        database.sql(
            "SELECT bytes + next - first + (SELECT count(*) FROM dunlin.dead_letter)"
            " FROM dunlin.dead_letter_list"
        )
        == "0"
    )


def histories(events):
    """Each client's events by their numbers. An event that was sent twice has the same ID."""
    by_client = {}
    for e in sorted({e["id"]: e for e in events}.values(), key=lambda e: e["sequence"]):
        by_client.setdefault(e["clientId"], []).append(e)
    return by_client


def test_presence_closes_although_the_node_that_takes_over_dies_too(
    database, make_cluster, backend
):
    first, second, third = make_cluster(
        3, database.config() | backend.config | {"rules": [STATUS]}
    ).nodes
    for node in (third, first):
        roamer = node.client("dev-roams")
    roamer.disconnect()
    for name in ("dev-returns", "dev-clean", "dev-stays-away", "unreported"):
        first.client(name, clean=name == "dev-clean")
    leaves = second.client("dev-leaves")
    wait_until(lambda: len(backend.accepted) == 9, what=lambda: f"9 events, not {backend.accepted}")
    await_empty_tables(database)

    # From here on no event reaches a spool, but sessions still change hands.
    database.sql("""CREATE FUNCTION public.refuse() RETURNS trigger LANGUAGE plpgsql
                      AS $$ BEGIN RAISE disk_full; END $$;
                    CREATE TRIGGER refuse BEFORE INSERT ON dunlin.spool
                      FOR EACH ROW EXECUTE FUNCTION public.refuse()""")
    lose(first)
    leaves.close()
    assert second.client("dev-returns", clean=False, timeout=40).connack.session_present
    lose(second)
    database.sql("DROP TRIGGER refuse ON dunlin.spool")
    third.client("dev-returns", clean=False, timeout=40)

    expected = {
        "dev-roams": "connect tcpclean connect disconnect tcpclean",
        "dev-clean": "connect tcpclean",
        "dev-leaves": "connect tcpclean",
        "dev-stays-away": "connect tcpclean",
        "dev-returns": "connect tcpclean tcpclean connect",
    }

    def seen():
        return {
            client: " ".join(e["eventType"] for e in events)
            for client, events in histories(backend.accepted).items()
        }

    wait_until(lambda: seen() == expected, 60, lambda: f"{expected}, not {seen()}")
    await_empty_tables(database)
    assert seen() == expected and set(
        Counter((e["clientId"], e["sequence"]) for e in backend.accepted).values()
    ) == {1}
    for opened, closed, *_ in histories(backend.accepted).values():
        assert (closed["channelId"], closed["clientIp"]) == (
            opened["channelId"],
            opened["clientIp"],
        )
