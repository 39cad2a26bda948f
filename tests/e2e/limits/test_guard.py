"""Bans, rates and overload protection, over real sockets."""
import json
import select
import signal
import time
from urllib.parse import quote

import pytest

from kit.guard import (
    Flood,
    answer,
    listener,
    rate_of,
    received,
    states_in_log,
    steady_rate,
    total,
    wire_from,
)
from kit.node import MANY_REACTORS, wait_until
from kit.operator import dunlin
from kit.slow import SLOW, WAIT_S
from kit.wire import Wire, connect, publish, subscribe, unsubscribe

pytestmark = pytest.mark.dunlin

BANNED, QUOTA, CONNECT_RATE = 0x8A, 0x97, 0x9F
ADMINISTRATIVE = 0x98  # DISCONNECT has no "banned" [MQTT-3.14.2-1]


def ban(node, **what):
    status, text = node.api.call("POST", "/api/v1/bans", what)
    assert status == 201, (status, text)
    return json.loads(text)


def bans(node):
    status, text = node.api.get("/api/v1/bans")
    assert status == 200, (status, text)
    return json.loads(text).get("bans", [])


def test_a_ban_refuses_disconnects_and_survives_a_restart(make_node):
    node = make_node()
    there = Wire.open(node.port, "bad", 5)
    old = Wire.open(node.port, "old", 4)
    user = Wire.open(node.port, "someone", 5, user="mallory", password="x")
    other = Wire.open(node.port, "good", 5)
    told = ban(node, clientId="bad", reason="noisy", by="ops")
    assert told["clientId"] == "bad" and told["source"] == "api" and told["sinceMs"] > 0
    ban(node, clientId="old", durationS=3600)
    ban(node, userName="mallory")
    gone = there.expect_closed()
    assert [p.reason for p in gone] == [ADMINISTRATIVE] and "noisy" in gone[0].props["reason_string"]
    assert old.expect_closed() == []
    assert [p.reason for p in user.expect_closed()] == [ADMINISTRATIVE]
    other.ping()
    for n in range(2):
        assert answer(node, "bad", 5) == BANNED
        assert answer(node, "bad", 4) == 5 and answer(node, "old", 3) == 5
        assert answer(node, "x", 5, user="mallory", password="y") == BANNED
        assert answer(node, "good", 5) == 0
        assert {b.get("clientId") or b.get("userName") for b in bans(node)} == {"bad", "old", "mallory"}
        assert total(node, "dunlin_connects_refused_total", reason="banned") == 4
        if n == 0:
            node.kill9()  # stored when it was answered
            node.start()
    assert node.api.call("DELETE", "/api/v1/bans/clientId/bad")[0] == 200
    assert node.api.call("DELETE", "/api/v1/bans/clientId/bad")[0] == 404
    assert answer(node, "bad", 5) == 0
    node.await_log("connect_refused client_id=")
    node.await_log("banned")


def test_a_banned_address_is_closed_before_anything_is_read(make_node):
    node = make_node()
    there = wire_from(node, "127.0.0.77")
    there.send(connect("a", 5))
    there.expect("connack")
    told = ban(node, address="127.0.0.77/30", durationS=600)
    assert told["address"] == "127.0.0.76/30"
    assert [p.reason for p in there.expect_closed()] == [ADMINISTRATIVE]
    c = wire_from(node, "127.0.0.78")
    assert c.expect_closed() == []  # nothing was sent
    assert answer(node, "a", source="127.0.0.79") == "closed"
    assert answer(node, "a", source="127.0.0.80") == 0
    assert total(node, "dunlin_banned_connections_total") == 2
    assert node.api.call("DELETE", f"/api/v1/bans/address/{quote('127.0.0.76/30', safe='')}")[0] == 200
    assert answer(node, "a", source="127.0.0.78") == 0


def test_a_ban_ends_when_its_time_is_over(make_node):
    node = make_node()
    ban(node, clientId="c", durationS=1)
    assert answer(node, "c") == BANNED
    wait_until(lambda: answer(node, "c") == 0, what="the ban is over")
    assert bans(node) == []


def test_bans_of_the_configuration_and_a_damaged_file(make_node):
    node = make_node({"guard": {"bans": [{"client_id": "fixed", "reason": "by config"},
                                         {"address": "127.0.0.88"},
                                         {"client_id": "past", "until": "2020-01-01"}]}})
    assert answer(node, "fixed") == BANNED and answer(node, "x", source="127.0.0.88") == "closed"
    assert answer(node, "past") == 0
    status, text = node.api.call("DELETE", "/api/v1/bans/clientId/fixed")
    assert status == 409 and "guard.bans" in text
    ban(node, clientId="one")
    ban(node, clientId="two")
    node.stop()
    stored = node.data_dir / "bans"
    lines = stored.read_bytes().split(b"\n")
    lines[1] = b"\xff\x00" + lines[1][2:]
    stored.write_bytes(b"\n".join(lines) + b"torn")
    node.start()
    assert answer(node, "two") == BANNED and answer(node, "fixed") == BANNED
    assert answer(node, "one") == 0
    node.await_log("bans_damaged")
    assert (node.data_dir / "bans.damaged").exists()


@pytest.mark.parametrize("body, part", [
    ({}, "one of"), ({"clientId": "a", "userName": "b"}, "one of"), ({"clientId": ""}, "empty"),
    ({"address": "10.0.0.0/40"}, "not an address"), ({"clientId": "a", "durationS": -1}, "negative"),
    ({"clientId": "a", "untilMs": 5}, "have expired"), ({"clientId": "a", "typo": 1}, "typo"),
    ({"clientId": "a", "durationS": 1e300}, "10000"),
])
def test_a_wrong_ban_is_told(broker, body, part):
    status, text = broker.api.call("POST", "/api/v1/bans", body)
    assert status == 400 and part in text, (status, text)


def test_a_flapping_client_is_banned(make_node):
    node = make_node({"guard": {"flapping_connects_max": 5, "flapping_window_s": 30, "flapping_ban_s": 2}})
    answers = [answer(node, "f") for _ in range(8)]
    assert answers == [0] * 5 + [BANNED] * 3
    assert answer(node, "g") == 0
    assert [b["source"] for b in bans(node)] == ["flapping"]
    assert total(node, "dunlin_flapping_banned_total") == 1
    wait_until(lambda: answer(node, "f") == 0, what="the ban is over")


def test_wrong_logins_are_slowed_down_and_right_ones_are_not(make_node):
    """All of them come from one address, as behind a router."""
    users = [{"name": "ann", "password": "secret"}]
    node = make_node({"access": {"anonymous": False, "users": users},
                      "limits": {"address_failures_per_s": 1}}, start=False)
    listener(node, proxy_protocol="on")
    header = b"PROXY TCP4 192.0.2.30 198.51.100.1 4711 1883\r\n"

    def log_in(password):
        """-> CONNACK's code, and the seconds that it took"""
        c, began = Wire(node.port, 5), time.monotonic()
        c.send(header + connect("c", 5, user="ann", password=password))
        code = c.expect("connack").reason
        c.close()
        return code, time.monotonic() - began

    wrong = [log_in("wrong") for _ in range(12)]
    assert {code for code, _ in wrong} == {0x86}
    assert wrong[-1][1] > 0.8, wrong
    # Wrong logins that began earlier are answered later.
    delayed = [Wire(node.port, 5) for _ in range(5)]
    for c in delayed:
        c.send(header + connect("c", 5, user="ann", password="wrong"))
    assert log_in("secret")[0] == 0
    assert len(select.select([c.socket for c in delayed], [], [], 0)[0]) < len(delayed)
    node.await_log("failed_logins_slowed")


def test_the_log_names_the_client_and_the_key_of_a_limit(make_node):
    limits = {"subscriptions_per_client_max": 1, "inflight_max": 2, "receive_max": 5}
    node = make_node({"limits": limits})
    many, feeder = Wire.open(node.port, "many", 5), Wire.open(node.port, "feeder", 5)
    many.send(subscribe(1, [("a", 1), ("b", 1)], 5))
    assert many.expect("suback").codes == [1, QUOTA]
    node.await_log("subscription_refused client_id=many key=limits.subscriptions_per_client_max")
    for n in range(5):
        feeder.send(publish("a", b"x", 5, qos=1, pid=n + 1))
    node.await_log("messages_wait_for_acknowledgements client_id=many key=limits.inflight_max")
    eager = Wire.open(node.port, "eager", 5)
    eager.send(b"".join(publish("c", b"x", 5, qos=2, pid=n + 1) for n in range(6)))
    node.await_log("limits.receive_max")
    Wire.open(node.port, "deep", 5).send(publish("d/" * 5000, b"x", 5))
    node.await_log("limits.topic_bytes_max or topic_levels_max")
    for version in (4, 5):
        long = Wire(node.port, version)
        will = {"topic": "t", "payload": b"y" * 5000}
        long.send(connect(f"long{version}", version, user="u", password="x" * 65_000, will=will))
        assert [p.reason for p in long.expect_closed()] == ([] if version == 4 else [0x95])
        node.await_log(f"connect_refused client_id=long{version} ")
    node.await_log("limits.connect_bytes_max")


def test_a_listener_bounds_its_connects_per_second(make_node):
    node = listener(make_node(start=False), connects_per_s=20)
    began, answers = time.monotonic(), []
    while time.monotonic() - began < 3:
        answers.append(answer(node, f"c{len(answers)}"))
    took = time.monotonic() - began
    assert set(answers) == {0, CONNECT_RATE}
    assert answers.count(0) == pytest.approx(20 + 20 * took, rel=0.15)
    time.sleep(0.1)
    assert 3 in {answer(node, "old", 4) for _ in range(50)}


def test_a_listener_bounds_its_connections(make_node):
    node = listener(make_node(start=False), connections_max=3)
    held = [Wire.open(node.port, f"c{n}", 5) for n in range(3)]
    assert answer(node, "d", 5) == QUOTA and answer(node, "d", 4) == 3
    held[0].disconnect()
    wait_until(lambda: answer(node, "d") == 0, what="room for one")


def reload(node):
    node.config_path.write_text(json.dumps(node.config))
    node.process.send_signal(signal.SIGHUP)


@pytest.mark.parametrize("limits, clients, expected", [
    ({"client_messages_per_s": 1000}, 1, 1000),
    ({"client_messages_per_s": 500}, 3, 1500),
    ({"messages_per_s": 1000}, 3, 1000),
    ({"client_bytes_per_s": 110_000}, 1, 1000),  # a packet of 110 bytes
    ({"bytes_per_s": 110_000}, 2, 1000),
])
def test_a_rate_is_kept(make_node, limits, clients, expected):
    node = make_node(MANY_REACTORS | {"limits": {"rate_answer": "slow"}}, start=False)
    node = listener(node, burst_ms=200, **limits)
    floods = [Flood(node, f"f{n}", "abcd", b"x" * (110 - 2 - 6 - 1)) for n in range(clients)]
    time.sleep(0.5)
    assert steady_rate(node) == pytest.approx(expected, rel=0.15)
    # Those that are slowed hold up nobody else, and their keep-alive of 2 s does not end them.
    calm = Wire.open(node.port, "calm", 5)
    calm.ping_unhindered()
    time.sleep(2)
    assert all(f.ended is None for f in floods)
    assert total(node, "dunlin_rate_holds_total") > 10
    for f in floods:
        f.stop()


def test_a_reload_bans_and_limits_those_connected(make_node):
    node = make_node({"limits": {"rate_answer": "slow"}})
    bad, flood = Wire.open(node.port, "bad", 5), Flood(node, "f", "abcd")
    wait_until(lambda: received(node) > 1000, what="no rate yet")
    node.config["guard"] = {"bans": [{"client_id": "bad"}]}
    node.config["listeners"][0].update(client_messages_per_s=1000, burst_ms=200)
    reload(node)
    assert [p.reason for p in bad.expect_closed()] == [ADMINISTRATIVE]
    assert answer(node, "bad") == BANNED
    time.sleep(1)
    assert steady_rate(node) == pytest.approx(1000, rel=0.15)
    del node.config["guard"], node.config["listeners"][0]["client_messages_per_s"]
    reload(node)
    wait_until(lambda: answer(node, "bad") == 0, what="the ban is gone")
    wait_until(lambda: rate_of(node, 0.5) > 3000, what="the rate is gone")
    flood.stop()


def test_a_client_that_stays_over_is_told_and_cut(make_node):
    node = make_node({"limits": {"client_messages_per_s": 200, "rate_patience_ms": 1500, "rate_burst_ms": 200}})
    began = time.monotonic()
    flood, calm = Flood(node, "f", "t"), Wire.open(node.port, "calm", 5)
    # The timeout is below the default of rate_patience_ms.
    wait_until(lambda: total(node, "dunlin_disconnects_total", reason="message_rate_too_high") == 1, 25, "cut")
    assert time.monotonic() - began > 1
    flood.join(WAIT_S)
    assert flood.ended is not None
    calm.ping()
    for _ in range(100):
        calm.publish("t", "x")
    calm.ping()


def deep_filters(batch):
    """Filters that take some 15 KB each. Nothing bounds their memory before the overload protection."""
    return ["/".join([str(n), *map(str, range(90)), "+"]) for n in range(batch * 100, batch * 100 + 100)]


@pytest.mark.skipif(SLOW > 1, reason="a sanitizer keeps the memory that is freed")
def test_short_of_memory_it_refuses_holds_and_recovers(make_node):
    node = make_node()
    used = total(node, "process_resident_memory_bytes")
    node.stop()
    node.config["overload"] = {"memory_high_bytes": int(used + (60 << 20)), "memory_critical_bytes": 8 << 30}
    node.start()
    there = Wire.open(node.port, "there", 5, keep_alive=0)
    filler = Wire.open(node.port, "filler", 5, keep_alive=0)
    for batch in range(80):
        filler.send(subscribe(filler.next_pid(), [(f, 0) for f in deep_filters(batch)], 5))
        filler.expect("suback")
    state = lambda: json.loads(node.api.get("/api/v1/node")[1])["overload"]["state"]
    wait_until(lambda: state() != "normal", what=lambda: f"overloaded: {node.api.get('/api/v1/node')}")
    assert answer(node, "new", 5) == QUOTA and answer(node, "new", 4) == 3
    assert node.api.ready(), "a balancer must keep sending clients, and keep its connections"
    there.ping()
    assert there.publish_acked("t", "x") in (0, 0x10)
    wait_until(lambda: state() == "holding", what="holding")
    # A publisher that sends much is read only now and then; one that sends little is served.
    stop = time.monotonic() + 3
    while time.monotonic() < stop:
        filler.publish("t/busy", b"y" * 100_000)
        time.sleep(0.01)
        if total(node, "dunlin_overload_holds_total") > 1:
            break
    assert total(node, "dunlin_overload_holds_total") > 0
    there.ping_unhindered()
    assert total(node, "dunlin_overload_refused_total") >= 2
    for batch in range(80):
        filler.send(unsubscribe(filler.next_pid(), deep_filters(batch), 5))
        filler.expect("unsuback")
    wait_until(lambda: state() == "normal", what=lambda: f"well again: {node.api.get('/api/v1/node')}")
    assert answer(node, "new", 5) == 0 and node.api.get("/readyz")[0] == 200
    wait_until(lambda: states_in_log(node) >= {"refusing", "holding", "normal"}, what=node.log_tail)


def test_a_ban_shows_the_time_that_is_left(make_node):
    node = make_node()
    assert dunlin(node, "bans", "add", "--client", "dev7", "--seconds", "1h")[0] == 0
    (shown,) = json.loads(node.api.get("/api/v1/bans")[1])["bans"]
    assert 3500 < shown["durationS"] <= 3600
