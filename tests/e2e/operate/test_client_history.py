"""The history of clients and messages, on one node and in a PostgreSQL cluster."""

import re
import shutil
import time

import pytest
from alibabacloud_onsmqtt20200420.client import Client
from alibabacloud_tea_openapi.models import Config

from kit.browser import Browser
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
from kit.node import await_equal, free_ports, merge
from kit.operator import dunlin, reload, rewrite
from kit.product import INSTANCE, KEY, SECRET, act
from kit.wire import Wire

pytestmark = pytest.mark.dunlin


def test_a_queued_message_is_followed_through_a_restart(deploy):
    near, far = with_history(deploy)
    leave(near, "lamp")
    message = post(far, "home/lamp", expiryS=3600)
    post(far, "other/p2p/lamp")
    restart(near, far)
    said = get(far, "clients", "lamp", "events")
    assert [e["what"] for e in said["events"]] == ["connected", "disconnected"]
    assert said["lastSeenMs"] == said["events"][-1]["atMs"]
    first, second = get(far, "clients", "lamp", "queue")["messages"]
    assert (first["messageId"], first["payloadBytes"], first["inFlight"]) == (message, 6, False)
    assert first["expiresMs"] - first["publishedMs"] == pytest.approx(3600e3, abs=30e3)
    assert second == {"topic": "other/p2p/lamp", "qos": 1, "payloadBytes": 6, "inFlight": False}
    assert message in dunlin(far, "clients", "queue", "lamp")[1]

    lamp = Wire.open(near.port, "lamp", 4, clean=False)
    lamp.expect("publish")
    lamp.expect("publish")
    assert [m["inFlight"] for m in get(far, "clients", "lamp", "queue")["messages"]] == [True] * 2
    lamp.close()
    lamp = device(near, "lamp")
    assert lamp.take().props["user"] == [("dunlinMessageId", f"{message}@{first['publishedMs']}")]
    assert "user" not in lamp.take().props
    sent = "sent predates_connection lamp"
    await_steps(far, message, "published backend", sent, sent, "acknowledged lamp")
    assert not any("messageId" in e for e in events(far, "lamp"))
    text = dunlin(far, "clients", "events", "lamp", "--messages", "--since", "1h")[1]
    assert re.search(f"acknowledged .* {message} on home/lamp", text) and "secret" not in text
    assert re.search("acknowledged .* lamp", dunlin(far, "messages", "events", message)[1])
    assert losses(far, "lamp") == {}


def test_each_loss_has_its_reason_after_a_restart(deploy):
    near, far = with_history(deploy, {"limits": {"queue_messages_max": 2}})
    for name in ("full", "late", "anew", "away"):
        leave(near, name)
    leave(near, "casual", qos=0)
    small = device(near, "small", maximum_packet_size=150)
    picky, brief = device(near, "picky"), device(near, "brief", session_expiry=1)
    clean = Wire.open(near.port, "clean", 5)
    post(far, "home/late", expiryS=1)
    expired = time.monotonic() + 1.1
    for name, client in (("brief", brief), ("clean", clean)):
        post(near, f"home/p2p/{name}")
        client.expect("publish")
        client.close()
    post(far, "home/anew")
    Wire.open(near.port, "anew", 5).disconnect()

    def await_drop(message, step, to=""):
        await_steps(far, message, f"published backend {to}".strip(), f"dropped {step}")

    await_drop([post(far, "home/full") for _ in range(4)][2], "queue_full full")
    await_drop(post(far, "home/p2p/small", payload="x" * 200), "too_large small", "small")
    await_drop(post(far, "home/p2p/nobody"), "no_session nobody", "nobody")
    await_drop(post(far, "home/p2p/away", qos=0), "not_connected away", "away")
    await_drop(post(far, "home/typo"), "no_subscriber")
    # PostgreSQL is not searched for the offline receivers of QoS 0.
    for name, qos in (("away", 0), ("casual", 1)):
        step = f"not_connected {name}" if near is far else "no_subscriber"
        await_drop(post(far, f"home/{name}", qos=qos), step)
    refused = post(far, "home/p2p/picky")
    picky.ack("puback", picky.expect("publish").pid, 0x83)
    await_steps(far, refused, "published backend picky", "sent picky", "dropped rejected picky")
    time.sleep(max(0, expired - time.monotonic()))
    late = device(near, "late")
    expected = {
        "full": {"queue_full": 2},
        "late": {"expired": 1},
        "anew": {"session clean_start": 1},
        "brief": {"session expired": 1},
        "clean": {"session_ended": 1},
        "small": {"too_large": 1},
        "picky": {"refused": 1},
        "nobody": {"no_session": 1},
    }
    await_equal(lambda: {name: losses(far, name) for name in expected}, expected)
    for client in (small, picky, late):
        client.close()
    restart(near, far)
    assert {name: losses(far, name) for name in expected} == expected


def test_the_node_gives_the_ids_and_selects_as_configured(deploy):
    near, far = with_history(deploy, {"history": {"clients": ["app", "lamp-*"]}})
    lamp, other = device(near, "lamp-1"), device(near, "other")
    for client in (lamp, other):
        client.subscribe("+/x", 2)
    own = {"user": [("dunlinMessageId", "mine@1"), ("k", "v")], "message_expiry": 99}
    app = Wire.open(far.port, "app", 5)
    app.publish_acked("work/x", props=own)
    assert lamp.take().props["user"] == [("k", "v")]
    app.publish_acked("home/x", props=own)
    (name, value), kept = lamp.take().props["user"]
    assert (name, kept) == ("dunlinMessageId", ("k", "v"))
    assert re.fullmatch(r"[0-9a-f]{32}@\d{13}", value)
    await_steps(far, value[:32], "published client app", "sent lamp-1", "acknowledged lamp-1")
    await_steps(far, "mine")
    assert [e["what"] for e in events(far, "other", messages="true")] == ["connected"]

    rewrite(far, history={"enabled": True, "topics": ["work/#"]})
    assert reload(far)[0] == 200
    await_steps(far, post(far, "work/y"), "published backend", "dropped no_subscriber")
    await_steps(far, post(far, "home/y"))


def test_each_command_is_recorded_once_whatever_its_topic(deploy):
    near, far = with_history(deploy, COMMANDS)
    leave(near, "lamp")
    for name in ("old", "new/1", "new/1"):
        command(far, "lamp", name, key="power")
    command(far, "lamp", "late", expiryS=1)
    command(far, "nobody", "lost")
    published = "published command lamp"
    await_steps(far, "late", published, "expired lamp")
    lamp = device(near, "lamp")
    assert lamp.take().props["user"] == [("dunlinCommandId", "new/1")]
    await_steps(far, "new/1", published, "sent predates_connection lamp", "acknowledged lamp")
    await_steps(near, "old", published, "replaced lamp")
    await_steps(near, "lost", "published command nobody", "dropped no_session nobody")
    text = dunlin(far, "clients", "events", "lamp", "--messages")[1]
    assert re.search("expired .* late on set", text)


def test_pages_size_and_retention(deploy):
    near, far = with_history(
        deploy, {"history": {"bytes_max": "64KiB", "events_per_s_max": 100_000}}
    )
    leave(near, "lamp")
    topics = [f"home{n}/p2p/lamp" for n in range(700)]
    app = Wire.open(far.port, "app", 5)
    flood(app, topics)
    queue = get(far, "clients", "lamp", "queue", max=690)
    assert ([m["topic"] for m in queue["messages"]], queue["total"]) == (topics[:690], 700)

    topics = [f"home/{n}" for n in range(400)]
    app.subscribe("home/#", 0)
    meter = Wire.open(far.port, "meter", 5)
    flood(meter, topics)
    for _ in topics:
        app.take()
    kept = events(far, "meter", messages="true", max=1000)
    assert 20 < len(kept) < 300 and [e["topic"] for e in kept] == topics[-len(kept) :]
    paged, query = [], {"messages": "true", "max": 17, "from": ""}
    while query["from"] is not None:
        page = get(near, "clients", "meter", "events", **query)
        paged, query["from"] = page["events"] + paged, page.get("next")
    assert paged == kept
    ms = kept[10]["atMs"]
    within = events(far, "meter", messages="true", sinceMs=ms, untilMs=ms, max=1000)
    assert within == [e for e in kept if e["atMs"] == ms]
    for field in ("sinceMs", "untilMs", "from", "messages", "max", "other"):
        status, text = far.api.get(f"/api/v1/clients/meter/events?{field}=x")
        assert status == 400 and field in text
    rewrite(far, history={"enabled": True, "retention_s": 1})
    assert reload(far)[0] == 200
    await_equal(lambda: events(far, "meter", messages="true"), [])


def test_the_rate_limit_drops_the_events_of_messages_first(make_node):
    node = make_node(merge(HISTORY, {"history": {"events_per_s_max": 2}}))
    meter = Wire.open(node.port, "meter", 5)
    flood(meter, ["home/x"] * 200)
    leave(node, "lamp")
    assert [e["what"] for e in events(node, "lamp")] == ["connected", "disconnected"]
    assert counter(node, "dunlin_history_dropped_total") > 300


def test_events_wait_while_the_table_fails_and_clients_do_not(make_node, database):
    node = make_node(merge(HISTORY, database.config()))
    database.sql("ALTER TABLE dunlin.history RENAME TO elsewhere")
    lamp = device(node, "lamp")
    message = post(node, "home/p2p/lamp")
    lamp.take()
    node.await_log("history_not_stored")
    said = get(node, "clients", "lamp", "events")
    assert (said["notHeard"], said["events"][0]["what"]) == (["(history)"], "connected")
    assert node.api.get(f"/api/v1/messages/{message}/events")[0] == 503
    database.sql("ALTER TABLE dunlin.elsewhere RENAME TO history")
    await_steps(node, message, "published backend lamp", "sent lamp", "acknowledged lamp")


def test_history_survives_a_crash_and_a_node_survives_its_loss(make_node):
    node = make_node(HISTORY)
    leave(node, "lamp")
    before = events(node, "lamp")
    node.kill9()
    assert events(node.start(), "lamp") == before != []
    node.stop()
    (folder,) = node.folder.rglob("history")
    shutil.rmtree(folder)
    folder.write_text("not a database")
    leave(node.start(), "lamp")
    assert "history is unavailable" in dunlin(node, "clients", "events", "lamp")[1]


def test_without_history_nothing_is_added_or_stored(make_node):
    node = make_node()
    lamp = device(node, "lamp")
    own = {"dunlinMessageId": "mine"}
    post(node, "home/p2p/lamp", {"traceparent": "x"}, properties=own)
    assert dict(lamp.take().props["user"]) == own
    status, text = node.api.get("/api/v1/messages/mine/events")
    assert status == 404 and "history.enabled" in text
    assert not list(node.folder.rglob("history"))


def test_the_trace_actions_of_the_official_sdk(make_node):
    address = f"127.0.0.1:{free_ports(1)[0]}"
    keys = [{"id": KEY, "secret": SECRET}]
    product = {
        "address": address,
        "keys": keys,
        "topics": ["home"],
        "device_role": "",
        "instance": INSTANCE,
    }
    node = make_node({**HISTORY, "product": product, "access": {"anonymous": True}})
    node.sdk = Client(Config(KEY, SECRET, endpoint=address, protocol="http"))
    leave(node, "lamp")
    door = device(node, "door")
    door.subscribe("home/lamp", 1)
    sent = act(node, "send_message", mqtt_topic="home/lamp", payload="on").msg_id
    door.take()
    time.sleep(0.01)  # the connection begins in a later millisecond
    lamp = device(node, "lamp")
    lamp.take()
    lamp.publish_acked("home/state")
    device(node, "lamp").ping()
    restart(node)

    times = {"begin_time": 0, "end_time": int(time.time() + 60) * 1000}
    page = {**times, "current_page": 1, "page_size": 5}
    found = act(node, "query_mqtt_trace_message_publish", msg_id=sent, **times).message_trace_lists
    assert [(m.msg_id, m.action, m.action_info) for m in found] == [(sent, "pub_mq", "Pub From MQ")]

    def receivers(**more):
        said = act(node, "query_mqtt_trace_message_subscribe", msg_id=sent, **{**page, **more})
        return [(m.client_id, m.action) for m in said.message_trace_lists]

    assert receivers() == [("door", "sub"), ("lamp", "push_offline")]
    assert receivers(client_id="lamp") == receivers(reverse=True, page_size=1) == receivers()[1:]
    assert receivers(end_time=1) == []
    own = act(node, "query_mqtt_trace_message_of_client", client_id="lamp", **page)
    codes = [m.action_code for m in own.message_of_client_list]
    assert codes == ["mqtt.trace.action.msg.push.offline", "mqtt.trace.action.msg.pub.mqtt"]
    trace = act(node, "query_mqtt_trace_device", client_id="lamp", **page)
    assert [(e.action, e.action_info) for e in trace.device_info_list] == [
        ("connect", "accepted"),
        ("disconnect", "disconnected by client"),
        ("close", "closed by client"),
        ("connect", "accepted"),
        ("close", "clientId conflict"),
    ]
    assert act(node, "query_mqtt_trace_message_publish", **times) == "ParameterCheckFailed"


def test_one_console_page_says_what_became_of_a_message(make_node, tmp_path, chromium):
    node = make_node({**HISTORY, **COMMANDS, "limits": {"queue_messages_max": 2}})
    leave(node, "lamp")
    command(node, "lamp", "<i>first", requires="connection")
    command(node, "lamp", "second")
    post(node, "<b>x/p2p/lamp")
    post(node, "home/p2p/lamp", expiryS=3600)
    lost = post(node, "home/p2p/lamp")
    with Browser(chromium, tmp_path / "profile") as page:
        page.open(f"http://127.0.0.1:{node.http_port}/console/#/clients/lamp")
        for words in ("Last seen", f"queue full: {lost}", "<b>x/p2p/lamp"):
            page.see(words)
        page.picture(tmp_path / "client.png")
        page.click("Hide messages")
        page.see("Show messages")
        page.see("Dropped: not connected")
        page.see("<i>first")
        assert lost not in page.text()
        page.click("Clients")
        page.write("Message or command ID", lost)
        page.press("Enter")
        page.see("queue full")
        page.picture(tmp_path / "message.png")
        assert page.faults == page.failed_requests == []
