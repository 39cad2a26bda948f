"""The MQTT bridge against Mosquitto and another Dunlin. What all connectors promise is in
test_connectors_contract.py.
"""

import contextlib
import json
import select
import socket
import socketserver
import subprocess
import threading

import pytest

from kit import wire
from kit.certificates import Authority
from kit.clients import Paho, publish_properties
from kit.deployment import both_clusters
from kit.node import wait_until
from kit.rules import FAST, await_rule, check, command, visible_text

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(180)]
PROPERTIES = {
    "ResponseTopic": "re/1",
    "CorrelationData": b"\x00\x01",
    "ContentType": "x/y",
    "UserProperty": [("k", 'v"'), ("k", "")],
}


def up(**more):
    return {
        "id": "up",
        "type": "outbound",
        "connector": "remote",
        "topics": ["up/#"],
        **FAST,
        **more,
    }


def down(**more):
    return {
        "id": "down",
        "type": "inbound",
        "connector": "remote",
        "topics": ["down/#"],
        **FAST,
        **more,
    }


def connector(port, **more):
    return {"name": "remote", "mqtt": {"server": f"127.0.0.1:{port}", "client_id": "site", **more}}


def fields(m):
    return (
        m.topic,
        m.payload,
        m.qos,
        {name: getattr(m.properties, name, None) for name in PROPERTIES},
    )


@pytest.mark.parametrize("kind", ["mosquitto", "dunlin"])
def test_prefixes_retained_messages_and_properties_cross_in_both_directions(
    kind, make_node, make_mosquitto
):
    remote = make_mosquitto() if kind == "mosquitto" else make_node()
    prefixes = {"local_prefix": "here/", "remote_prefix": "site7/"}
    with Paho(remote.port, "far", 5) as far:
        far.subscribe("site7/up/#", 2)
        far.publish("site7/down/old", "kept", 1, True)
        node = make_node(
            {"connectors": [connector(remote.port)], "rules": [up(**prefixes), down(**prefixes)]}
        )
        await_rule(node, "down", sent=1)
        with Paho(node.port, "near", 5) as near:
            near.subscribe("here/down/#", 2)
            m = near.get()
            assert (m.topic, m.payload, bool(m.retain)) == ("here/down/old", b"kept", True)
            far.publish("site7/down/1", b"\xff", 2, properties=publish_properties(**PROPERTIES))
            assert fields(near.get()) == ("here/down/1", b"\xff", 1, PROPERTIES)
            near.publish("up/no", "outside the prefix", 1)
            near.publish(
                "here/up/1",
                b"\xfe",
                2,
                True,
                publish_properties(**PROPERTIES, MessageExpiryInterval=600),
            )
            m = far.get()
            assert (
                fields(m) == ("site7/up/1", b"\xfe", 1, PROPERTIES)
                and 500 < m.properties.MessageExpiryInterval <= 600
            )
            large = bytes(range(256)) * 3500
            near.publish("here/up/2", large, 0)
            assert fields(far.get())[:3] == ("site7/up/2", large, 0)
        far.subscribe("site7/+/1", 1)
        assert far.get().retain
    assert "topic site7/up/x" in command(node, "rules", "test", "--topic", "here/up/x")


def test_a_bridged_message_enters_other_rules_but_no_bridge(make_node, make_mosquitto):
    remote = make_mosquitto()
    node = make_node(
        {
            "connectors": [remote.connector()],
            "rules": [
                down(),
                up(topics=["down/#"], remote_prefix="echo/"),
                {"id": "store", "type": "outbound", "topic": "down", "queue": "all"},
                {"id": "commands", "type": "inbound", "topic": "down", "queue": "commands"},
            ],
        }
    )
    remote.await_log("site-down 1 down/#")
    with Paho(remote.port, "far", 5) as far:
        far.subscribe("echo/#", 1)
        far.publish("down/1", "from the bridge", 1)
        await_rule(node, "down", sent=1)
        node.api.queue_put("commands", "from the queue")
        assert far.get().payload == b"from the queue"
    await_rule(node, "commands", sent=1)
    assert [
        (m.body, m.properties["clientId"]) for m in node.api.queue_get("all", "g", wait=20)
    ] == [(b"from the bridge", "site-down")]
    assert (node.api.rule("up")["taken"], node.api.rule("store")["taken"]) == (1, 1)


def test_tls_a_wrong_password_and_refused_messages(make_node, make_mosquitto, tmp_path):
    ca = Authority(tmp_path)
    pair, own = ca.server(san="DNS:localhost"), ca.issue("client", "site")
    subprocess.run(
        ["mosquitto_passwd", "-c", "-b", tmp_path / "users", "site", "right-password"], check=True
    )
    (tmp_path / "acl").write_text("user site\ntopic readwrite up/good\ntopic read down/#\n")
    remote = make_mosquitto(
        f"certfile {pair.certificate}",
        f"keyfile {pair.key}",
        f"cafile {ca.certificate}",
        "require_certificate true",
        f"password_file {tmp_path}/users",
        f"acl_file {tmp_path}/acl",
        "max_packet_size 2000",
    )
    (tmp_path / "password").write_text("wrong-password\n")
    login = {
        "username": "site",
        "password_file": str(tmp_path / "password"),
        "tls": {
            "ca": str(ca.certificate),
            "certificate": str(own.certificate),
            "key": str(own.key),
        },
    }
    node = make_node(
        {
            "rules": [up(linger_ms=100), down()],
            "connectors": [
                remote.connector(server=f"localhost:{remote.port}", **login),
                {**remote.connector(**login), "name": "other-name"},
            ],
        }
    )
    with Paho(node.port, "d", 5) as c:
        for topic, payload in [
            ("up/good", "1"),
            ("up/denied", "2"),
            ("up/good", "x" * 3000),
            ("up/good", "3"),
        ]:
            c.publish(topic, payload, 1)
        for rule in ("up", "down"):
            assert "mqtt.password" in await_rule(node, rule, state="misconfigured")["lastError"]
        assert "mqtt.tls" in command(node, "rules", "test-connector", "other-name", code=1)
        assert "wrong-password" not in visible_text(node)
        (tmp_path / "password").write_text("right-password\n")
        command(node, "reload")
        assert command(node, "rules", "test-connector", "remote") == "ok\n"
        await_rule(node, "down", state="running")
        await_rule(node, "up", sent=2, deadLetters=2, deadLettersKept=2)
        reasons = " ".join(d["reason"] for d in node.api.dead_letters("up"))
        assert "0x87" in reasons and "Maximum Packet Size" in reasons
        for _ in range(105):
            c.publish_soon("up/denied", "x", 1)
        denied = await_rule(node, "up", state="misconfigured", deadLetters=107, lag=0)
        assert "mqtt.username" in denied["lastError"]
        c.publish("up/good", "4", 1)
        await_rule(node, "up", state="running", sent=3)


@pytest.mark.parametrize("kind", ["mosquitto", "dunlin"])
def test_a_message_that_ends_the_connection_is_a_dead_letter(kind, make_node, make_mosquitto):
    if kind == "mosquitto":
        remote = make_mosquitto("message_size_limit 1000")
        bad = {3: ("up/\x01", "a"), 4: ("up/\uffff", "b"), 30: ("up/x", "c" * 2000)}
    else:
        remote = make_node({"limits": {"topic_levels_max": 4}})
        bad = {n: ("up/1/2/3/4", f"deep {n}") for n in (0, 20, 49)}
    config = {"connectors": [connector(remote.port)], "rules": [up(linger_ms=200)]}
    node = make_node(config | {"mqtt": {"forward_control_characters": True}})
    with Paho(remote.port, "far", 5) as far, Paho(node.port, "near", 5) as near:
        far.subscribe("up/#", 1)
        for n in range(50):
            near.publish_soon(*bad.get(n, ("up/x", str(n))), 1)
        await_rule(node, "up", sent=47, deadLetters=3, lag=0, state="running")
        first_copies = {}
        while len(first_copies) < 47:
            first_copies.setdefault(int(far.get().payload))
    assert list(first_copies) == [n for n in range(50) if n not in bad]
    assert {d["body"] for d in node.api.dead_letters("up")} == {body for _, body in bad.values()}


def test_an_inbound_message_over_the_limit_is_a_dead_letter_at_once(make_node, make_mosquitto):
    remote, limits = make_mosquitto(), {"packet_bytes_max": 4096}
    node = make_node({"connectors": [remote.connector()], "rules": [down()], "limits": limits})
    remote.await_log("site-down 1 down/#")
    with Paho(remote.port, "far", 5) as far:
        far.publish("down/large", "x" * 5000, 1)
    assert await_rule(node, "down", deadLetters=1)["taken"] == 1
    assert "limits.packet_bytes_max" in node.api.dead_letters("down")[0]["reason"]


def test_a_malformed_inbound_message_is_a_dead_letter_and_blocks_nothing(make_node):
    """The remote broker is scripted, since each real one forwards other violations."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(60)
        node = make_node({"connectors": [connector(server.getsockname()[1])], "rules": [down()]})
        connection = server.accept()[0]
    with connection, connection.makefile("rb") as sent, Paho(node.port, "near", 5) as near:
        connection.settimeout(30)

        def short_packet():
            header = sent.read(2)
            assert header, "the bridge has disconnected"
            return header[0] >> 4, sent.read(header[1])

        near.subscribe("#", 1)
        assert short_packet()[0] == 1
        connection.sendall(wire.packet("connack", 0, bytes(3)))
        connection.sendall(wire.packet("suback", 0, short_packet()[1][:2] + b"\x00\x01"))
        wildcard = {"response_topic": "a/#"}
        connection.sendall(
            wire.publish("down/1", "wildcard", 5, 1, 1, props=wildcard)
            + wire.publish("down/0", "QoS 0", 5, props=wildcard)
            + wire.publish("former/filter", "skipped", 5, 1, 2, props=wildcard)
            + wire.packet("publish", 2, b"\x00\x06down/\xff\x00\x03\x00bad topic")
            + wire.packet("publish", 2, wire.text("down/4") + b"\x00\x04~long properties")
            + wire.publish("down/5", "valid", 5, 1, 5)
        )
        assert [short_packet() for _ in range(5)] == [(4, bytes([0, n])) for n in range(1, 6)]
        assert near.get().payload == b"valid"
        await_rule(node, "down", deadLetters=4, deadLettersKept=4, sent=1, state="running")
        reasons = {d["body"]: d["reason"] for d in node.api.dead_letters("down")}
        assert set(reasons) == {"wildcard", "QoS 0", "bad topic", "~long properties"}
        assert all("malformed PUBLISH" in reason for reason in reasons.values())
        assert node.api.call("POST", "/api/v1/rules/down/dead-letters/retry")[0] == 200
        assert {m.topic for m in near.get_many(2)} == {"down/0", "down/1"}
        await_rule(node, "down", deadLetters=6, deadLettersKept=2, sent=3)


def test_changed_filters_are_unsubscribed_also_after_a_restart(make_node, make_mosquitto):
    remote = make_mosquitto()
    node = make_node({"connectors": [remote.connector()], "rules": [down()]})
    remote.await_log("site-down 1 down/#")
    node.stop()
    with Paho(remote.port, "far", 5) as far:
        far.publish("down/other", "queued for the former filter", 1)
        far.publish("down/kept", "1", 1)
        node.config["rules"] = [down(topics=["down/kept"])]
        node.start()
        remote.await_log("site-down down/#")
        remote.await_log("site-down 1 down/kept")
        far.publish("down/kept", "2", 1)
    await_rule(node, "down", taken=2, lag=0)


@both_clusters
def test_one_node_runs_an_inbound_bridge_and_its_successor_gets_the_session(
    deploy, make_mosquitto
):
    remote = make_mosquitto()
    nodes = deploy({"connectors": [remote.connector()], "rules": [down(), up()]})
    wait_until(
        lambda: sorted(n.api.rule("down")["state"] for n in nodes) == ["running", "standby"],
        60,
        "one owner",
    )
    owner, other = sorted(nodes, key=lambda n: n.api.rule("down")["state"])
    remote.await_log("site-down 1 down/#")
    with Paho(remote.port, "far", 5) as far, Paho(other.port, "near", 5) as near:
        far.subscribe("up/#", 1)
        for node in nodes:
            node.client("p" + node.folder.name).publish_acked("up/x", "x")
        far.get_many(2)
        for node in nodes:
            await_rule(node, "up", sent=1)
        totals = {r["id"]: r for r in json.loads(command(other, "rules", "--json"))["rules"]}
        assert (totals["up"]["sent"], totals["down"]["state"]) == (2, "running")
        near.subscribe("down/#", 1)
        owner.kill9()
        for n in range(50):
            far.publish("down/x", str(n), 1)
        assert [m.payload for m in near.get_many(50, 60)] == [b"%d" % n for n in range(50)]


def test_a_broker_without_mqtt_5_gets_3_1_1(make_node, make_mosquitto):
    remote = make_mosquitto()

    class OnlyVersion4(socketserver.BaseRequestHandler):
        """Refuses MQTT 5 as a 3.1.1 broker does, and passes other connections on to Mosquitto."""

        def handle(self):
            connect = self.request.recv(4096)
            if connect[8] == 5:
                return self.request.sendall(b"\x20\x02\x00\x01")
            with (
                socket.create_connection(("127.0.0.1", remote.port)) as far,
                contextlib.suppress(OSError),
            ):
                far.sendall(connect)
                while data := (ready := select.select([far, self.request], [], [])[0][0]).recv(
                    65536
                ):
                    (self.request if ready is far else far).sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), OnlyVersion4) as old:
        old.daemon_threads = True
        threading.Thread(target=old.serve_forever, args=(0.05,), daemon=True).start()
        node = make_node(
            {"connectors": [connector(old.server_address[1])], "rules": [up(), down()]}
        )
        await_rule(node, "down", state="running")
        remote.await_log("site-down 1 down/#")
        with Paho(remote.port, "far", 5) as far, Paho(node.port, "near", 5) as near:
            far.subscribe("up/#", 1)
            near.subscribe("down/#", 1)
            near.publish("up/1", "a", 1, properties=publish_properties(**PROPERTIES))
            far.publish("down/1", "b", 1)
            assert (far.get().payload, near.get().payload) == (b"a", b"b")
        old.shutdown()


@pytest.mark.parametrize(
    "section, rules, key",
    [
        ({"server": "user@127.0.0.1:1"}, [], "connectors.0.mqtt.server"),
        ({"client_id": ""}, [], "connectors.0.mqtt.client_id"),
        ({}, [down(topics=["a/#"]), up(topics=["a/b"])], "rules.0.topics"),
        ({}, [down(topics=["a/#", "+/b"])], "rules.0.topics.1"),
        ({}, [up(remote_prefix="site7")], "rules.0.remote_prefix"),
        ({}, [down(local_prefix="$SYS/")], "rules.0.local_prefix"),
        ({}, [up(remote_prefix="$share/g/")], "rules.0.remote_prefix"),
        ({}, [up(remote_client_id="a"), down(remote_client_id="a")], "rules.1.remote_client_id"),
        ({}, [up(remote_client_id="site-down"), down()], "rules.0.remote_client_id"),
        ({"alpn": "mqtt"}, [], "connectors.0.mqtt.alpn"),
        (
            {},
            [{"id": "s", "type": "status", "connector": "remote", "clients": ["*"]}],
            "rules.0.connector",
        ),
    ],
)
def test_check_names_the_wrong_key(dunlin_bin, tmp_path, section, rules, key):
    done = check(dunlin_bin, tmp_path, {"connectors": [connector(1, **section)], "rules": rules})
    assert done.returncode == 2 and key + ":" in done.stderr, done.stderr
