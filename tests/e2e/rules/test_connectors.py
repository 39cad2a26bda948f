"""Topic filters, webhooks against a real HTTP server, and request and response through rules."""

import base64
import json
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest

import kit.webhook
from kit.clients import Paho, publish_properties
from kit.node import Process, free_ports, port_open, wait_until
from kit.rules import await_rule, command
from kit.webhook import KEY, SECRET, accepted, rule
from kit.wire import Wire

hook = kit.webhook.hook
pytestmark = pytest.mark.dunlin


def await_state(node, state):
    wait_until(lambda: node.api.rule("up")["state"] == state, what=f"state {state}")


def test_filters_select_each_message_once_and_status_rules_any_client(make_node, hook):
    node = make_node(
        {
            "connectors": [hook.connector],
            "rules": [
                rule(topics=["+/+/alarm", "a/1/#"]),
                {"id": "online", "type": "status", "connector": "hook", "clients": ["dev*"]},
            ],
        }
    )
    with Paho(node.port, "other", 5), Paho(node.port, 'dev"1', 5) as c:
        c.publish("a/1/alarm", 'say "hi"\n', 1)
        c.publish("a/2/quiet", "not selected", 1)
        c.publish(
            "a/1/last",
            b"\xff\x00",
            1,
            True,
            publish_properties(ResponseTopic="re/1", CorrelationData=b"\x00\x01"),
        )
        first, last = accepted(hook, "up", 2)
        assert [(e["clientId"], e["eventType"]) for e in accepted(hook, "online", 1)] == [
            ('dev"1', "connect")
        ]
    assert (first["topic"], first["clientId"], first["payload"], first["retain"]) == (
        "a/1/alarm",
        'dev"1',
        'say "hi"\n',
        False,
    )
    assert (
        last["payloadBase64"],
        last["retain"],
        last["responseTopic"],
        last["correlationDataBase64"],
    ) == ("/wA=", True, "re/1", "AAE=")
    assert node.api.rule("up")["taken"] == 2


def test_an_outage_and_a_crash_lose_nothing_and_keep_the_order(make_node, hook):
    hook.status_for = lambda items: 503
    node = make_node({"connectors": [hook.connector], "rules": [rule()]})
    with Paho(node.port, "d", 5) as c:
        for n in range(150):
            c.publish("a/x", str(n), 1)
    await_state(node, "retrying")
    node.kill9()
    node.start()
    hook.status_for = lambda items: 200
    assert [m["payload"] for m in accepted(hook, "up", 150)] == [str(n) for n in range(150)]


def test_retry_after_delays_the_next_request(make_node, hook):
    times = []

    def busy_once(items):
        times.append(time.monotonic())
        return 429 if len(times) == 1 else 200

    hook.status_for = busy_once
    node = make_node({"connectors": [hook.connector], "rules": [rule()]})
    with Paho(node.port, "d", 5) as c:
        c.publish("a/x", "1", 1)
    accepted(hook, "up", 1)
    assert times[1] - times[0] >= 1


def test_a_hanging_endpoint_with_a_full_spool_stalls_nobody_else(make_node, hook):
    release = threading.Event()
    hook.status_for = lambda items: 200 if items[0]["topic"] == "b" or release.wait(60) else 503
    rules = [rule(spool_bytes_max=1 << 20), rule(id="other", topics=["b"])]
    node = make_node({"connectors": [hook.connector], "rules": rules})
    device = Wire.open(node.port, "d", 5)
    assert [device.publish_acked("a/x", "x" * 100_000) for _ in range(11)] == [0] * 11
    wait_until(lambda: node.api.troubles(), what="a full spool")
    assert device.publish_acked("a/x", "x") == 0x97
    assert device.publish_acked("b", "x") == 0
    accepted(hook, "other", 1)
    release.set()
    await_rule(node, "up", sent=11, lag=0)


def test_a_refused_message_is_a_dead_letter_and_refusing_all_is_a_misconfiguration(make_node, hook):
    hook.status_for = lambda items: 422 if any(m["payload"] == "bad" for m in items) else 200
    node = make_node({"connectors": [hook.connector], "rules": [rule()]})
    with Paho(node.port, "d", 5) as c:
        for payload in ["1", "bad", "2"] + ["bad"] * 110:
            c.publish("a/x", payload, 1)
    await_state(node, "misconfigured")
    assert [m["payload"] for m in hook.accepted["up"]] == ["1", "2"]
    wait_until(lambda: node.api.rule("up")["deadLetters"] == 111, what="111 dead letters")
    await_rule(node, "up", lag=0, state="misconfigured")
    assert "HTTP 422" in node.api.dead_letters("up")[0]["reason"]


def test_a_wrong_secret_is_reported_without_secrets_and_fixed_by_a_reload(
    make_node, hook, tmp_path
):
    wrong = "whsec_" + base64.b64encode(KEY[::-1]).decode()
    (tmp_path / "secret").write_text(wrong + "\n")
    del hook.connector["webhook"]["secret"]
    hook.connector["webhook"]["secret_file"] = str(tmp_path / "secret")
    admin = {"name": "admin", "secret": "0123456789abcdef0123", "role": "admin"}
    node = make_node({"connectors": [hook.connector], "http": {"keys": [admin]}})
    node.api.key = admin["secret"]
    assert node.api.call("PUT", "/api/v1/rules/up", rule())[0] == 200
    with Paho(node.port, "d", 5) as c:
        c.publish("a/x", "kept", 1)
    await_state(node, "misconfigured")
    assert "webhook.secret" in node.api.rule("up")["lastError"]
    shown = node.api.get("/api/v1/rules")[1] + node.api.get("/api/v1/config")[1] + node.log()
    assert not [secret for secret in ("hidden-path", "token-1", wrong) if secret in shown]
    (tmp_path / "secret").write_text(SECRET + "\n")
    assert node.api.call("POST", "/api/v1/reload")[0] == 200
    assert accepted(hook, "up", 1)[0]["payload"] == "kept"


def test_request_and_response_through_the_embedded_queue_and_the_api(make_node):
    node = make_node(
        {
            "rules": [
                {"id": "up", "type": "outbound", "topics": ["ask/+"], "queue": "up"},
                {"id": "down", "type": "inbound", "topic": "re", "queue": "down"},
            ]
        }
    )
    fields = {"mqttRetain": "true", "mqtt5ResponseTopic": "re/1", "mqtt5CorrelationData": "AAE="}
    with Paho(node.port, "d", 5) as c:
        c.publish(
            "ask/1",
            "?",
            1,
            True,
            publish_properties(ResponseTopic="re/1", CorrelationData=b"\x00\x01"),
        )
        assert fields.items() <= node.api.queue_get("up", "g", wait=20)[0].properties.items()
        node.api.queue_put("down", b"!", {**fields, "mqttSecondTopic": "/queue"})
        wait_until(lambda: node.api.rule("down")["sent"] == 1, what="the inbound rule")
        assert (
            node.api.call(
                "POST",
                "/api/v1/messages",
                {
                    "topic": "re/api",
                    "payload": "!",
                    "retain": True,
                    "responseTopic": "re/1",
                    "correlationDataBase64": "AAE=",
                },
            )[0]
            == 200
        )
        c.subscribe("re/#", 1)
        got = {
            (m.topic, bool(m.retain), m.properties.ResponseTopic, m.properties.CorrelationData)
            for m in c.get_many(2)
        }
    assert got == {(topic, True, "re/1", b"\x00\x01") for topic in ("re/queue", "re/api")}


@pytest.mark.parametrize(
    "webhook, change, key",
    [
        ({"url": "ftp://127.0.0.1/x"}, {}, "connectors.0.webhook.url"),
        ({"secret": "short"}, {}, "connectors.0.webhook.secret"),
        ({"headers": ["A: b\r\nC: d"]}, {}, "connectors.0.webhook.headers"),
        ({}, {"connector": "none"}, "rules.0.connector"),
        ({}, {"topics": ["$SYS/#"]}, "rules.0.topics.0"),
    ],
)
def test_check_names_the_wrong_key(dunlin_bin, tmp_path, webhook, change, key):
    config = {
        "connectors": [{"name": "hook", "webhook": {"url": "http://127.0.0.1/x", **webhook}}],
        "rules": [rule(**change)],
    }
    (tmp_path / "c.yaml").write_text(json.dumps(config))
    done = subprocess.run(
        [dunlin_bin, "check", "--config", "c.yaml"],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=60,
    )
    assert done.returncode == 2 and key + ":" in done.stderr, done.stderr


def test_the_example_receiver_prints_a_connector_test_and_a_message(make_node, tmp_path):
    root, (port,), receiver = Path(__file__).parents[3], free_ports(1), Process(tmp_path, "hook")
    receiver.launch([sys.executable, root / "tools/webhook/receiver.py", str(port)])
    try:
        wait_until(lambda: port_open(port), what=receiver.log_tail)
        connector = {"name": "hook", "webhook": {"url": f"http://127.0.0.1:{port}/"}}
        node = make_node({"connectors": [connector], "rules": [rule(topics=["alarms/#"])]})
        assert command(node, "rules", "test-connector", "hook") == "ok\n"
        with Paho(node.port, "door", 5) as c:
            c.publish("alarms/door", "open\x9b2J", 1)
        wait_until(lambda: node.api.rule("up")["sent"] == 1, what=receiver.log_tail)
    finally:
        receiver.kill9()
    empty, batch = (json.loads(line[len("webhook: ") :]) for line in receiver.log().splitlines())
    assert empty == {"rule": "", "messages": []}
    assert batch["messages"][0]["payload"] == "open\x9b2J" and receiver.log().isascii()


@pytest.mark.parametrize("words", [["check"], ["show-config"]])
def test_a_secret_in_the_place_of_a_file_name_is_not_printed(dunlin_bin, tmp_path, words):
    url, server, slip = "http://127.0.0.1/x", "127.0.0.1:1", "hidden-secret"
    sections = [
        {"webhook": {"url": url, "headers_file": f"Authorization: {slip}"}},
        {"webhook": {"url": url, "secret_file": slip}},
        {"webhook": {"url_file": f"{url}/{slip}"}},
        {"mqtt": {"server": server, "client_id": "a", "username": "a", "password_file": slip}},
        {"kafka": {"bootstrap_servers": server, "sasl": {"username": "a", "password_file": slip}}},
    ]
    config = {
        "connectors": [{"name": f"c{n}", **section} for n, section in enumerate(sections)],
        "access": {"jwt": {"keys_file": slip}, "http": {"url": url, "headers_file": slip}},
        "http": {"keys": [{"name": "a", "secret_file": slip}]},
        "product": {"keys": [{"id": "a", "secret_file": slip}], "topics": ["a"], "device_role": ""},
        "store": {
            "sessions": "postgresql",
            "postgresql": {"url": f"postgresql://a@{server}/a", "password_file": slip},
        },
    }
    (tmp_path / "c.yaml").write_text(json.dumps(config))
    done = subprocess.run(
        [dunlin_bin, *words, "--config", "c.yaml"],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=60,
    )
    assert done.returncode == 2 and done.stderr.count("cannot be read") == 10, done.stderr
    assert slip not in done.stdout + done.stderr
