"""History costs no message, and its answers do not mislead at its limits and after failures."""

import re
import time

import pytest
from alibabacloud_onsmqtt20200420.client import Client
from alibabacloud_tea_openapi.models import Config

import kit.collector
from kit import wire
from kit.client_history import (
    COMMANDS,
    HISTORY,
    await_steps,
    command,
    counter,
    device,
    events,
    flood,
    get,
    leave,
    losses,
    post,
    restart,
    with_history,
)
from kit.node import await_equal, free_ports, merge, wait_until
from kit.operator import dunlin
from kit.product import INSTANCE, KEY, SECRET, act
from kit.slow import WAIT_S
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
collector = kit.collector.collector


def drops(node, client, **query):
    return [e["count"] for e in events(node, client, **query) if "count" in e]


def test_added_properties_are_omitted_where_they_do_not_fit(deploy, collector):
    spans = {"endpoint": collector.url, "sample_ratio": 1}
    near, far = with_history(deploy, {**COMMANDS, "opentelemetry": spans})
    context = {"traceparent": f"00-{'1' * 32}-{'2' * 16}-00", "tracestate": "a=b"}
    for name, aliases in (("a", 0), ("b", 5)):
        small = device(near, name, maximum_packet_size=200, topic_alias_maximum=aliases)
        topic = f"home/p2p/{name}"
        for size, headers, kept in (
            (170, {}, {"k"}),
            (170, context, {"k"}),
            (90, {}, {"k", "traceparent"}),
            (1, {}, {"k", "traceparent", "dunlinMessageId"}),
        ):
            message = post(far, topic, headers, payload="x" * size, properties={"k": "v"})
            got = small.take()
            assert (len(got.payload), set(dict(got.props["user"]))) == (size, kept)
            steps = ("published backend", "sent", "acknowledged")
            await_steps(far, message, *(f"{step} {name}" for step in steps))
        command(far, name, "c", context, topic=topic, payload="x" * 150)
        assert small.take().props["user"] == [("dunlinCommandId", "c")]
    post(far, topic, payload="x" * 200)
    await_equal(lambda: losses(far, "b"), {"too_large": 1})


def test_drops_displace_nothing_and_a_gap_is_reported(deploy):
    near, far = with_history(
        deploy, {**COMMANDS, "history": {"bytes_max": "64KiB", "events_per_s_max": 5}}
    )
    lamp, app = device(near, "lamp"), Wire.open(near.port, "app", 5)
    assert get(far, "clients", "lamp", "events")["notHeard"] == []
    flood(app, ["x/p2p/first"])
    await_equal(lambda: drops(far, "first"), [1])
    flood(app, [f"x/p2p/{n}" for n in range(600)] + ["x/p2p/first"] * 9)
    command(near, "lamp", "c")
    lamp.take()
    await_steps(far, "c", "published command lamp", "sent lamp", "acknowledged lamp")
    await_equal(lambda: drops(far, "first"), [10])
    near.await_log("history_events_dropped")
    assert counter(near, "dunlin_history_dropped_total") > 0
    lamp.close()
    app.close()
    restart(near)
    said = get(far, "clients", "lamp", "events")
    assert said["events"][0]["what"] == "connected" and "(history limit)" in said["notHeard"]
    assert "reached a limit" in dunlin(far, "messages", "events", "c")[1]
    earlier = get(far, "clients", "lamp", "events", untilMs=said["events"][0]["atMs"] - 60_000)
    assert "(history limit)" not in earlier["notHeard"]


def test_losses_keep_their_time_when_the_session_resumes(deploy):
    near, far = with_history(deploy, {"limits": {"queue_messages_max": 2}})

    def await_row(condition):
        if near is not far:
            query = f"SELECT count(*) FROM dunlin.session WHERE {condition}"
            await_equal(lambda: deploy.database.sql(query), "1")

    leave(near, "lamp")
    for counts in ([2], [2, 7]):
        await_row("node IS NULL")
        for _ in range(2 + counts[-1]):
            post(far, "x/p2p/lamp")
        await_equal(lambda: drops(far, "lamp"), counts)
        lamp = device(near, "lamp")
        lamp.take()
        lamp.take()
        lamp.send(b"\xe0\x00")
        lamp.expect_closed()
        await_row("overflowed = 0")
    await_equal(lambda: drops(far, "lamp"), [2, 7])
    resumed = next(e for e in events(far, "lamp") if e["reason"] == "session present")
    assert drops(far, "lamp", untilMs=resumed["atMs"]) == [2]
    await_equal(lambda: get(far, "clients", "lamp", "events")["dropped"], 9)


def test_the_command_line_says_what_events_and_queue_leave_out(deploy):
    near, far = with_history(deploy, COMMANDS)

    def text(*words):
        return dunlin(far, "clients", *words)[1]

    leave(near, "away")
    command(far, "away", "c")
    assert "open commands" in text("queue", "away")
    post(far, "home/away", expiryS=1)
    wait_until(lambda: "expired" in text("queue", "away") + text("events", "away"), what="expiry")
    said = text("events", "away", "--since", "2020-01-31", "--until", "2200-01-31T12:00:00Z")
    assert "disconnected" in said and "--messages" in said and "not recorded" not in said
    assert "no events were found" in text("events", "away", "--until", "1h")
    for wrong in ("yesterday", "2027-02-30"):
        code, _, error = dunlin(far, "clients", "events", "away", "--since", wrong)
        assert code != 0 and "2027-01-31" in error

    lamp = device(near, "lamp")
    lamp.ping()
    assert "online now" in text("events", "lamp", "--since", "2200-01-31")
    assert events(near, "lamp")
    near.kill9()
    near.start()
    wait_until(lambda: "not recorded" in text("events", "lamp"), 60, "the remark", every=0.5)


def test_without_the_database_each_node_gives_its_recent_events(make_cluster, database):
    link = database.link()
    near, far = make_cluster(2, merge(HISTORY, link.config())).nodes
    leave(near, "lamp")
    link.cut()
    try:
        text = dunlin(far, "clients", "events", "lamp")[1]
    finally:
        link.heal()
    assert re.findall(r"\w*connected", text) == ["connected", "disconnected"], text
    assert text.count("history is unavailable") == text.count("database is unavailable") == 1


def test_truncating_the_table_resets_its_size(make_node, database):
    node = make_node(merge(HISTORY, database.config()))
    for name in ("before", "after"):
        database.sql("TRUNCATE dunlin.history")
        leave(node, name)
        assert events(node, name)
    stored = "SELECT sum(length(event) + 200) FROM dunlin.history"
    assert database.sql(f"SELECT bytes - ({stored}) FROM dunlin.history_size") == "0"


def test_trace_actions_use_a_trace_and_find_one_event_among_many(deploy):
    _, node = with_history(
        deploy, {"history": {"events_per_s_max": 100_000}, "access": {"anonymous": True}}
    )
    address, keys = f"127.0.0.1:{free_ports(1)[0]}", [{"id": KEY, "secret": SECRET}]
    product = {
        "address": address,
        "keys": keys,
        "topics": ["home"],
        "device_role": "",
        "instance": INSTANCE,
    }
    node.config["product"] = product
    restart(node)
    wait_ms = int(WAIT_S * 1000)  # with a sanitizer, 10,000 events outlast the SDK's default
    node.sdk = Client(Config(KEY, SECRET, endpoint=address, protocol="http", read_timeout=wait_ms))
    times = {"begin_time": 0, "end_time": int(time.time() + 600) * 1000}
    page = {**times, "current_page": 1, "page_size": 5, "client_id": "lamp"}
    lamp = device(node, "lamp")
    assert node.api.call("POST", "/api/v1/traces", {"clientId": "lamp"})[0] < 300

    def is_traced():
        lamp.publish_acked("not/selected")
        return act(node, "query_mqtt_trace_message_of_client", **page).total

    wait_until(is_traced, what="a traced message")

    # Each subscription gets the retained message again, which is an event.
    message = post(node, "home/r", retain=True)
    readers = [Wire.open(node.port, f"reader{n}", 5) for n in range(100)]
    for _ in range(102):
        for reader in readers:
            reader.send(wire.subscribe(1, [("home/r", 0)], 5, None))
        for reader in readers:
            reader.expect("suback")
            reader.expect("publish")
    del page["client_id"]
    too_many = act(node, "query_mqtt_trace_message_subscribe", msg_id=message, **page)
    assert too_many == "ParameterCheckFailed"
    found = act(node, "query_mqtt_trace_message_publish", msg_id=message, **times)
    assert [m.action for m in found.message_trace_lists] == ["pub_mq"]
