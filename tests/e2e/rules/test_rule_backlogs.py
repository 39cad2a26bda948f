"""Backlogs and bad messages, on one disk node and in a PostgreSQL cluster. What every connector
can show is in test_connectors_contract.py.
"""

import base64
import hashlib
import hmac
import json
import shutil
import socket
import ssl
import time

import pytest

from kit import wire
from kit.certificates import Authority
from kit.deployment import both_clusters
from kit.mock_backends import MockBroker, MockWebhook
from kit.node import wait_until
from kit.rules import FAST, await_rule, change_rule, command, fill_spool, publish_all
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
QUEUE_FULL = ("dunlin_messages_dropped_total", (("reason", "queue_full"),))


def rule(direction, **more):
    kind = {"up": "outbound", "down": "inbound"}[direction]
    keys = {"id": direction, "type": kind, "connector": "remote", "topics": [f"{direction}/#"]}
    return keys | FAST | more


def numbers(count):
    return [str(n) for n in range(count)]


@pytest.fixture
def hook():
    with MockWebhook() as server:
        yield server


@pytest.fixture
def remote():
    with MockBroker() as server:
        yield server


@pytest.fixture
def bridged(deploy, make_mosquitto):
    """bridged(limits) -> the node that runs the rule `down`, one for devices, a remote client"""

    def start(limits, rules=(), connectors=()):
        server = make_mosquitto()
        config = {"connectors": [server.connector(), *connectors], "rules": [rule("down"), *rules]}
        nodes = deploy(config | {"limits": limits})

        def by_state():
            return sorted(nodes, key=lambda n: n.api.rule("down")["state"])

        server.await_log("site-down 1 down/#")
        expected = ["running", "standby"][: len(nodes)]
        wait_until(
            lambda: [n.api.rule("down")["state"] for n in by_state()] == expected, 60, "one owner"
        )
        return by_state()[0], by_state()[-1], Wire.open(server.port, "backend", 5)

    return start


def subscriber(node, client_id, topic, clean=False):
    device = Wire.open(node.port, client_id, 4, clean=clean)
    assert device.subscribe(topic, 1) == 1
    return device


def test_an_inbound_rule_pauses_for_each_kind_of_slow_receiver(bridged):
    owner, other, backend = bridged({"queue_messages_max": 64, "inflight_max": 4})
    for name, topic_filter, clean in [
        ("persistent", "down/persistent", False),
        ("clean", "down/clean", True),
        ("shared", "$share/g/down/shared", False),
        ("shared-clean", "$share/g/down/shared-clean", True),
    ]:
        device = subscriber(other, name, topic_filter, clean)
        publish_all(backend, f"down/{name}", numbers(200))
        # Longer than the back-pressure on clients lasts; for one kind, also with a long queue.
        time.sleep(2.5 if name == "clean" else 0.5)
        got = [device.take(60).payload.decode() for _ in range(200)]
        assert sorted(got) == sorted(numbers(200)), name
    await_rule(owner, "down", sent=800, refused=0, deadLetters=0)


@pytest.mark.parametrize("clean", [False, True])
def test_a_receiver_that_stops_acknowledging_loses_only_its_own_messages(bridged, clean):
    limits = {"queue_messages_max": 16, "inflight_max": 2, "receiver_stall_ms": 2000}
    owner, other, backend = bridged(limits)
    stuck, healthy = subscriber(other, "stuck", "down/#", clean), subscriber(other, "ok", "down/a")
    publish_all(backend, "down/a", numbers(60))
    assert sorted(healthy.take(60).payload.decode() for _ in range(60)) == sorted(numbers(60))
    dropped = await_rule(owner, "down", sent=60, deadLetters=0)["refused"]
    assert 40 <= dropped <= 44
    publish_all(backend, "down/b", ["only for the stuck one"])
    await_rule(owner, "down", sent=60, deadLetters=1)
    wait_until(
        lambda: sum(n.api.metrics()[QUEUE_FULL] for n in {owner, other}) == dropped + 1,
        what="counted drops",
    )
    stuck.close()


def test_each_message_for_a_full_offline_session_is_queued_or_a_dead_letter(bridged):
    owner, other, backend = bridged({"queue_messages_max": 50})
    device = subscriber(other, "away", "down/#")
    device.disconnect()
    wait_until(
        lambda: not json.loads(other.api.get("/api/v1/clients/away")[1])["connected"],
        what="offline",
    )
    publish_all(backend, "down/a", numbers(120))
    sent = int(await_rule(owner, "down", taken=120, lag=0)["sent"])
    assert sent in range(50, 120)
    dead = [d["body"] for d in owner.api.dead_letters("down")]
    device = Wire.open(other.port, "away", 4, clean=False)
    queued = [device.take().payload.decode() for _ in range(sent)]
    assert sorted(dead + queued) == sorted(numbers(120))


def test_a_qos_0_receiver_with_a_backlog_has_taken_the_message(bridged):
    owner, _, backend = bridged({"queue_messages_max": 8, "inflight_max": 1})
    subscriber(owner, "full", "+/t").disconnect()
    device, publisher = subscriber(owner, "device", "backlog"), Wire.open(owner.port, "p", 5)
    assert device.subscribe("down/t", 0) == 0
    publish_all(publisher, "fill/t", numbers(10))
    publish_all(publisher, "backlog", numbers(2))
    device.expect("publish")  # never acknowledged
    publish_all(backend, "down/t", ["x"])
    await_rule(owner, "down", sent=1, refused=1, deadLetters=0)


def test_an_inbound_rule_pauses_at_the_full_spool_of_another_rule(bridged, hook):
    hook.answer = lambda payloads: 503
    alarms = rule("up", connector="hook", topics=["down/alarm/#"], spool_bytes_max=1 << 20)
    owner, other, backend = bridged({}, [alarms], [hook.connector() | {"name": "hook"}])
    filled = fill_spool(owner, "down/alarm")
    device = subscriber(other, "d", "down/+")
    publish_all(backend, "down/alarm", numbers(3))
    publish_all(backend, "down/marker", ["end"])
    wait_until(lambda: owner.api.rule("down")["lag"] > 0, what="the rule has a message")
    device.expect_nothing()

    hook.answer = lambda payloads: 200
    assert [device.take().payload.decode() for _ in range(4)] == [*numbers(3), "end"]
    await_rule(owner, "down", sent=4, refused=0, deadLetters=0, lag=0)
    await_rule(owner, "up", sent=filled + 3)


def test_a_500_becomes_a_dead_letter_with_its_reason_and_a_503_waits_for_skip(deploy, hook):
    hook.answer = lambda payloads: 500 if "500" in payloads else 503 if "503" in payloads else 200
    keys = rule("up", order="device", linger_ms=200, in_flight_max=2)
    (node,) = deploy({"connectors": [hook.connector()], "rules": [keys]}, count=1)
    assert "no message" in command(node, "rules", "skip", "up", code=1)
    for status in ("500", "503"):
        publish_all(Wire.open(node.port, status, 5), "up/x", [status, f"behind {status}"])
    healthy = [Wire.open(node.port, f"healthy{n}", 5) for n in range(8)]

    def passed():
        for device in healthy:
            device.publish_acked("up/x", "good")
        senders = {m["clientId"] for m in hook.accepted}
        return len(senders) == 9 and node.api.rule("up")["deadLetters"] == 1

    wait_until(passed, 60, hook.payloads, every=0.1)
    assert "HTTP 500: temperature is missing" in node.api.dead_letters("up")[0]["reason"]
    await_rule(node, "up", lag=2)
    assert command(node, "rules", "skip", "up") == "skipped\n"
    await_rule(node, "up", lag=0, deadLetters=2)
    assert [p for p in hook.payloads() if p != "good"] == ["behind 500", "behind 503"]


def test_full_dead_letters_evict_none(deploy, hook):
    hook.answer = lambda payloads: 409 if any(p.isdigit() for p in payloads) else 200
    keys = rule("up", order="device", dead_letters_max=3)
    (node,) = deploy({"connectors": [hook.connector()], "rules": [keys]}, count=1)
    publish_all(Wire.open(node.port, "d", 5), "up/x", [*numbers(5), "good"])
    await_rule(node, "up", state="blocked", sent=1, lag=2)
    assert [d["body"] for d in node.api.dead_letters("up")] == numbers(3)
    assert node.api.call("POST", "/api/v1/rules/up/skip")[0] == 409
    assert node.api.call("DELETE", "/api/v1/rules/up/dead-letters")[0] == 200
    await_rule(node, "up", state="running", lag=0, deadLettersKept=2)


def test_a_rule_from_the_command_line_drops_its_oldest_dead_letters_by_size(deploy, hook):
    hook.answer = lambda payloads: 400
    key = {"name": "admin", "secret": "0123456789abcdef0123", "role": "admin"}
    (node,) = deploy({"connectors": [hook.connector()], "http": {"keys": [key]}}, count=1)
    node.api.key = key["secret"]
    keys = "type=outbound topic=up dead_letters_full=drop_oldest dead_letter_bytes_max=5000"
    command(node, "rules", "create", "up", f"connector={hook.connector()['name']}", *keys.split())
    device = Wire.open(node.port, "d", 5)
    for count, (size, kept) in enumerate([(2000, 1), (2000, 2), (2000, 2), (9000, 1)], 1):
        device.publish_acked("up/x", "x" * size)
        await_rule(node, "up", lag=0, deadLettersKept=kept, deadLettersDropped=count - kept)
    assert node.api.metrics()["dunlin_rule_dead_letters_dropped_total", (("rule", "up"),)] == 3


def test_more_dead_letters_than_the_spool_holds_are_retried_in_parts(deploy, hook):
    hook.answer = lambda payloads: 400
    keys = rule("up", order="device", spool_bytes_max=1 << 20)
    (node,) = deploy({"connectors": [hook.connector()], "rules": [keys]}, count=1)
    device, payloads = Wire.open(node.port, "d", 5), [n * 300_000 for n in numbers(5)]
    for count, payload in enumerate(payloads, 1):
        assert device.publish_acked("up/x", payload) == 0
        await_rule(node, "up", lag=0, deadLettersKept=count)
    for count in (3, 2):
        hook.answer = lambda payloads: 503
        status, said = node.api.call("POST", "/api/v1/rules/up/dead-letters/retry")
        assert (status, json.loads(said)) == (200, {"count": count})
        hook.answer = lambda payloads: 200
        await_rule(node, "up", lag=0, spoolBytes=0)
    assert hook.payloads() == payloads


def test_a_dead_letter_of_an_inbound_rule_is_logged_and_its_last_error(bridged):
    owner, _, backend = bridged({"packet_bytes_max": 4096})
    publish_all(backend, "down/large", ["x" * 5000])
    assert "limits.packet_bytes_max" in await_rule(owner, "down", deadLetters=1)["lastError"]
    wait_until(lambda: "rule_dead_letters" in owner.log(), what=owner.log)


def test_a_backlog_from_before_a_restart_crosses_a_rate_limited_bridge_first(deploy, remote):
    remote.answer = lambda publish: 0x97
    (node,) = deploy({"connectors": [remote.connector()], "rules": [rule("up")]}, count=1)
    publish_all(Wire.open(node.port, "d", 5), "up/x", numbers(300))
    node.stop()
    node.start()
    await_rule(node, "up", lag=300)
    publish_all(Wire.open(node.port, "d", 5), "up/x", ["new"])

    def reject_until_the_next_batch(publish):
        """Messages that are accepted behind a rejected one of their batch would be repeated."""
        if publish.pid > 1:
            return 0x97
        remote.answer = lambda publish: 0 if publish.pid <= 20 else 0x97
        return 0

    remote.answer = reject_until_the_next_batch
    await_rule(node, "up", lag=0)
    assert remote.payloads() == [*numbers(300), "new"]


def test_a_webhook_gets_the_user_name_also_of_wills_and_delayed_messages(deploy, hook):
    name = 'ann "é"'
    access = {"anonymous": True, "users": [{"name": name, "password": "secret"}]}
    rules = [rule("up", paused=True)]
    (node,) = deploy({"connectors": [hook.connector()], "rules": rules, "access": access}, count=1)
    will = {"topic": "up/x", "payload": "will", "qos": 1}
    ann = Wire.open(node.port, "a", 5, user=name, password="secret", will=will)
    ann.publish_acked("up/x", "plain", props={"user": [("userName", "bob")]})
    forger = Wire.open(node.port, "b", 5)
    forger.publish_acked("up/x", "anonymous")
    forger.publish("up/x", "forged", 1, props={"user": [("\0userName", name)]})
    assert forger.expect("disconnect").reason == 0x81
    ann.publish_acked("$delayed/2/up/x", "delayed")
    ann.close()
    wait_until(lambda: node.api.rule("up")["lag"] >= 3, what="the will")
    node.stop()
    node.config["rules"] = [rule("up")]
    node.start()
    wait_until(lambda: len(set(hook.payloads())) >= 4, 60, hook.payloads)
    assert {m["payload"]: (m.get("userName"), m.get("userProperties")) for m in hook.accepted} == {
        "plain": (name, [{"key": "userName", "value": "bob"}]),
        "anonymous": (None, None),
        "will": (name, None),
        "delayed": (name, None),
    }


def test_a_webhook_gets_no_user_name_that_nobody_has_checked(make_node, hook):
    node = make_node({"connectors": [hook.connector()], "rules": [rule("up")]})
    device = Wire.open(node.port, "d", 5, user="admin", will={"topic": "up/will"})
    device.publish_acked("up/x", "x")
    device.close()
    await_rule(node, "up", sent=2)
    assert not any("userName" in m for m in hook.accepted)


def test_a_restored_backup_keeps_the_ids_of_its_backlog_and_repeats_no_other(make_node, hook):
    node = make_node({"connectors": [hook.connector()], "rules": [rule("up", paused=True)]})
    publish_all(Wire.open(node.port, "d", 5), "up/x", ["old"])
    node.stop()
    shutil.copytree(node.data_dir, node.folder / "backup")
    node.config["rules"] = [rule("up")]
    for payload in ("before the restore", "after the restore"):
        node.start()
        publish_all(Wire.open(node.port, "d", 5), "up/x", [payload])
        await_rule(node, "up", sent=2)
        node.stop()
        shutil.rmtree(node.data_dir)
        shutil.copytree(node.folder / "backup", node.data_dir)
    assert len({m["id"] for m in hook.accepted}) == 3
    assert len({m["id"] for m in hook.accepted if m["payload"] == "old"}) == 1


def test_a_webhook_has_a_signature_for_each_of_two_secrets(make_node, hook):
    keys = [b"n" * 32, b"o" * 32]
    new, old = ("whsec_" + base64.b64encode(key).decode() for key in keys)
    node = make_node({"connectors": [hook.connector(secret=new, previous_secret=old)]})
    assert command(node, "rules", "test-connector", "remote") == "ok\n"
    ((headers, body),) = hook.requests
    signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.".encode() + body
    assert headers["webhook-signature"].split() == [
        "v1," + base64.b64encode(hmac.digest(key, signed, hashlib.sha256)).decode() for key in keys
    ]
    assert old not in command(node, "show-config")


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_a_rejected_client_certificate_is_a_misconfiguration(make_node, tmp_path, version):
    ca, stranger = Authority(tmp_path), Authority(tmp_path, "other").issue("stranger", "site")
    pair, own = ca.server(), ca.issue("client", "site")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair.certificate, pair.key)
    context.load_verify_locations(ca.certificate)
    context.verify_mode, context.maximum_version = ssl.CERT_REQUIRED, version
    context.set_alpn_protocols(["x-amzn-mqtt-ca"])
    missing = {"ca": str(ca.certificate)}
    wrong, right = (
        missing | {"certificate": str(p.certificate), "key": str(p.key)} for p in (stranger, own)
    )
    with MockWebhook(context) as hook, MockBroker(tls=context) as remote:
        connectors = {
            "webhook-wrong": hook.connector(tls=wrong),
            "webhook-missing": hook.connector(tls=missing),
            "mqtt-wrong": remote.connector(tls=wrong),
            "mqtt-missing": remote.connector(tls=missing),
            "right": remote.connector(tls=right, alpn="x-amzn-mqtt-ca"),
        }
        node = make_node(
            {
                "connectors": [c | {"name": name} for name, c in connectors.items()],
                "rules": [rule("up", id=name, connector=name) for name in connectors],
            }
        )
        publish_all(Wire.open(node.port, "d", 5), "up/x", ["x"])
        for name in list(connectors)[:-1]:
            error = await_rule(node, name, state="misconfigured")["lastError"]
            assert name.split("-")[0] + ".tls" in error
        await_rule(node, "right", sent=1)
        assert remote.connections[0].selected_alpn_protocol() == "x-amzn-mqtt-ca"


def test_a_bridge_fits_a_hosted_broker(make_node, remote):
    remote.properties, remote.granted_qos = {"session_expiry": 3600}, 0
    filters = [f"t{n}/#" for n in range(9)]
    rules = [
        rule("up", remote_prefix="$aws/things/site/", remote_client_id="thing"),
        rule("down", topics=filters, remote_prefix="$share/g/$aws/", remote_client_id="reader"),
    ]
    node = make_node({"connectors": [remote.connector()], "rules": rules})
    device = subscriber(node, "d", "t8/#")
    wait_until(lambda: len(remote.subscribes) >= 9, what="the subscriptions")
    assert remote.subscribes == [[f"$share/g/$aws/{f}"] for f in filters]
    remote.connections[0].sendall(wire.publish("$aws/t8/x", "command", 5))
    assert device.take().topic == "t8/x"
    publish_all(device, "up/x", ["report"])
    await_rule(node, "up", sent=1)
    assert remote.accepted[0].topic == "$aws/things/site/up/x"
    command(node, "rules", "test-connector", "remote")
    change_rule(node, "up", paused=True)
    command(node, "rules", "test-connector", "remote")
    assert [c.split("--")[0] for c in remote.client_ids] == ["reader", "thing", "site", "thing"]
    remote.sessions.clear()
    remote.connections[0].shutdown(socket.SHUT_RDWR)
    warnings = ["for only 3600 s", "only QoS 0", "no longer has the rule's session"]
    wait_until(lambda: all(w in node.log() for w in warnings), what=node.log)


@both_clusters
def test_an_outbound_rule_of_a_cluster_cannot_have_an_exact_client_id(deploy, remote):
    admin = {"name": "admin", "secret": "0123456789abcdef0123", "role": "admin"}
    (node,) = deploy({"connectors": [remote.connector()], "http": {"keys": [admin]}}, count=1)
    node.api.key = admin["secret"]
    status, said = node.api.call("PUT", "/api/v1/rules/up", rule("up", remote_client_id="a"))
    assert status == 400 and "remote_client_id" in said and "cluster" in said
    assert node.api.call("PUT", "/api/v1/rules/down", rule("down", remote_client_id="a"))[0] == 200


def test_a_3_1_1_broker_gets_no_oversized_message_and_no_second_subscribe(make_node):
    with MockBroker(4) as old:
        old.answer = lambda p: None if len(p.payload) > 1000 or p.payload == b"fatal" else 0
        connectors = [old.connector(packet_bytes_max=1000)]
        node = make_node({"connectors": connectors, "rules": [rule("up"), rule("down")]})
        confirmed = node.data_dir / "bridges" / "down.subscribed"
        wait_until(lambda: confirmed.exists() and "#" in confirmed.read_text(), what="the SUBACK")
        node.stop()
        old.connections.clear()
        node.start()
        wait_until(lambda: len(old.connections) == 2, what="the logins")
        publish_all(Wire.open(node.port, "d", 5), "up/x", ["1", "x" * 2000, "2", "fatal", "3"])
        await_rule(node, "up", state="retrying", lag=2)
        wait_until(lambda: "rules skip" in node.api.rule("up")["lastError"], what="the hint")
        command(node, "rules", "skip", "up")
        await_rule(node, "up", sent=3, deadLetters=2, lag=0)
        assert list(dict.fromkeys(old.payloads())) == ["1", "2", "3"]
        assert old.subscribes == [["down/#"]]
        old.sessions.clear()
        old.connections[1].shutdown(socket.SHUT_RDWR)
        wait_until(lambda: len(old.subscribes) == 2, what="a SUBSCRIBE for the new session")
        wait_until(lambda: "no longer has" in node.log(), what="a warning")


def test_a_payload_over_the_limit_of_another_dunlin_is_a_dead_letter(make_node):
    far = make_node({"limits": {"payload_bytes_max": 100}})
    connector = {"name": "remote", "mqtt": {"server": f"127.0.0.1:{far.port}", "client_id": "a"}}
    node = make_node({"connectors": [connector], "rules": [rule("up")]})
    assert Wire.open(far.port, "direct", 5).publish_acked("up/x", "x" * 101) == 0x97
    publish_all(Wire.open(node.port, "d", 5), "up/x", ["x" * 101, "neighbor"])
    await_rule(node, "up", sent=1, deadLetters=1, lag=0)
