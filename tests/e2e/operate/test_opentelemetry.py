"""Trace context between backends and devices, and spans as a real collector understands them."""

import socket
import time

import kit.collector
import pytest
from kit.client_history import COMMANDS, await_steps, command, counter, device, flood, post
from kit.collector import PARENT, context_in, new_context, summary
from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.operator import dunlin, reload, rewrite
from kit.rules import FAST, await_rule
from kit.wire import Wire

collector = kit.collector.collector
pytestmark = pytest.mark.dunlin


def test_a_trace_goes_from_http_to_a_device_and_back(deploy, collector):
    near, far = deploy.pair({"opentelemetry": {"endpoint": collector.url, "service_name": "hub"}})
    name = 'lämp "1"'
    lamp = device(near, name)
    lamp.subscribe("home/#", 1)
    for ignored in (new_context("00")[1], {"traceparent": "nonsense"}):
        post(far, "home/a", ignored)
        assert dict(lamp.take().props["user"]) == ignored
    trace, context = new_context()
    began = time.time_ns()
    message = post(far, "home/\\", context)
    got = lamp.take().props["user"]
    assert context_in(got) == context
    spans = collector.await_spans(trace, 2)
    assert summary(spans) == [("publish", "published", None), ("deliver", "acknowledged", name)]
    for s in spans:
        assert (s["service.name"], s["messaging.system"]) == ("hub", "mqtt")
        assert (s["messaging.message.id"], s["messaging.destination.name"]) == (message, "home/\\")
        span = s["span"]
        assert (span.parent_span_id.hex(), span.trace_state) == (PARENT, "shop=7")
        assert began - 1e6 <= span.start_time_unix_nano <= span.end_time_unix_nano < time.time_ns()
    lamp.publish_acked("reply/p2p/app", props={"user": got})
    back = collector.await_spans(trace, 4)[2:]
    assert summary(back) == [("publish", "published", name), ("deliver", "dropped", "app")]
    assert (back[1]["span"].status.code, back[1]["span"].status.message) == (2, "no_session")
    assert len(collector.spans) == 4

    rewrite(far, opentelemetry={**far.config["opentelemetry"], "sample_ratio": 1.0})
    assert reload(far)[0] == 200
    Wire.open(far.port, "old", 4).publish_acked("home/b")
    _, trace, root, _ = dict(lamp.take().props["user"])["traceparent"].split("-")
    publish, deliver = (s["span"] for s in collector.await_spans(trace, 2))
    assert publish.span_id.hex() == deliver.parent_span_id.hex() == root
    assert not publish.parent_span_id


def test_a_command_has_one_span_and_its_receipt_has_the_context(deploy, collector):
    rule = {"id": "r", "type": "outbound", "connector": "remote", "topics": ["$SYS/receipts/#"]}
    with MockWebhook() as backend:
        config = {**COMMANDS, "connectors": [backend.connector()], "rules": [rule]}
        near, far = deploy.pair(config | {"opentelemetry": {"endpoint": collector.url}})
        lamp = device(near, "lamp")
        trace, context = new_context()
        for attempt in (context, new_context()[1]):
            command(far, "lamp", "c1", attempt)
        got = dict(lamp.take().props["user"])
        assert context_in(got) == context and got["dunlinMessageId"].startswith("c1@")
        (span,) = collector.await_spans(trace, 1)
        assert summary([span]) == [("command", "acknowledged", "lamp")]
        assert (span["span"].parent_span_id.hex(), span["span"].status.code) == (PARENT, 0)
        wait_until(lambda: context["traceparent"] in str(backend.accepted), what="the receipt")


def with_rules(collector, up, down, group, **more):
    return {
        "opentelemetry": {"endpoint": collector.url},
        "history": {"enabled": True, "topics": ["down/#"]},
        "rules": [
            {"id": "up", "type": "outbound", "topic": "up", "queue": up, **FAST, **more},
            {"id": "down", "type": "inbound", "topic": "down", "queue": down, "group": group}
            | FAST
            | more,
        ],
    }


def echo(node, collector, send):
    """A device answers what send(context) puts into the queue. Returns the context and the ID."""
    lamp = device(node, "lamp")
    lamp.subscribe("down", 1)
    trace, context = new_context()
    send(context)
    got = lamp.take(90).props["user"]
    assert context_in(got) == context
    message = got[0][1].rpartition("@")[0]
    await_steps(node, message, "published backend", "sent lamp", "acknowledged lamp")
    lamp.publish_acked("up", b"done", props={"user": got})
    await_rule(node, "up", sent=1)
    names = [s["span"].name for s in collector.await_spans(trace, 3)]
    assert names == ["publish", "deliver", "publish"]
    return context, message


def test_the_context_is_in_the_properties_of_a_queue(make_node, collector):
    node = make_node(with_rules(collector, "up", "down", "g"))
    context, _ = echo(node, collector, lambda c: node.api.queue_put("down", b"on", c))
    assert context_in(node.api.queue_get("up", "g")[0].properties) == context


@pytest.mark.timeout(300)
def test_the_context_is_in_the_headers_of_kafka(make_node, collector, kafka):
    up, down = kafka.topic(), kafka.topic()
    config = with_rules(collector, up, down, f"g.{down}", connector="remote")
    node = make_node({**config, "connectors": [kafka.connector()]})
    wait_until(lambda: kafka.has_positions(f"g.{down}"), 60, "committed start positions")

    def send(context):
        kafka.put(down, [b"on"], 0, **{name: value.encode() for name, value in context.items()})

    context, message = echo(node, collector, send)
    assert message == f"{down}-0@0"
    assert context_in((k, v.decode()) for k, v in kafka.records(up)[0].headers) == context


@pytest.mark.timeout(600)
def test_the_context_is_in_the_properties_of_rocketmq(make_node, collector, rocketmq4):
    up, down, group = rocketmq4.topic(), rocketmq4.topic(), rocketmq4.group()
    node = make_node({**with_rules(collector, up, down, group), "rocketmq": rocketmq4.section()})
    rocketmq4.await_members(group, 1)
    context, _ = echo(node, collector, lambda c: rocketmq4.put(down, [b"on"], **c))
    assert context_in(rocketmq4.messages(up)[0].properties) == context


def test_a_stalled_collector_costs_only_spans(make_node, tmp_path):
    (tmp_path / "headers").write_text("X-Key: 123\n")
    with socket.create_server(("127.0.0.1", 0)) as server:
        settings = {
            "endpoint": f"http://127.0.0.1:{server.getsockname()[1]}/",
            "headers_file": str(tmp_path / "headers"),
            "sample_ratio": 0.9,
            "spans_per_s_max": 2,
        }
        node = make_node({"opentelemetry": settings})
        meter = Wire.open(node.port, "meter", 5)
        flood(meter, ["a"] * 50)
        with server.accept()[0] as stalled:
            request = stalled.recv(4096)
            assert request.startswith(b"POST /v1/traces ") and b"X-Key: 123\r\n" in request
            flood(meter, ["a"] * 200)
            assert counter(node, "dunlin_spans_dropped_total") > 150
    node.await_log("spans_not_exported")

    for bad in ("sample_ratio=1.5", "sample_ratio=nan", "endpoint=ftp://x", "headers_file=absent"):
        code, _, error = dunlin(node, "check", "--set", f"opentelemetry.{bad}")
        assert code == 2 and f"opentelemetry.{bad.split('=')[0]}: " in error
