"""What applications that were written for Mosquitto or EMQX rely on, and topics.lifetimes."""

import time

import pytest

from kit import wire
from kit.deployment import POSTGRESQL, deployments
from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.rules import check

pytestmark = pytest.mark.dunlin
RETAINED = 700  # several pages
PERSISTENT = {"clean": False, "props": {"session_expiry": 600}}


@pytest.fixture(scope="module")
def hook():
    with MockWebhook() as server:
        yield server


@pytest.fixture(scope="module")
def nodes(module_deploy, hook):
    topics = {
        "auto_subscribe": [{"filter": "auto/%c", "qos": 1}],
        "lifetimes": [
            {"filter": "taps/lasting", "lifetime_s": "1h"},
            {"filter": "taps/#", "lifetime_s": 1},
            {"filter": "home/p2p/+", "lifetime_s": 1},
        ],
        "shared_groups": [{"group": "g", "filters": ["taps/#"]}],
    }
    rule = {"id": "up", "type": "outbound", "topic": "taps", "connector": "remote"}
    config = {"node": {"reactors": 2}, "connectors": [hook.connector()], "rules": [rule]}
    near, far = module_deploy.pair(config | {"topics": topics})
    site = near.client("site")
    for n in range(RETAINED):
        site.publish(f"site/{n % 7}/{n}", "value", 1, retain=True)
    for _ in range(RETAINED):
        site.expect("puback")
    return near, far


def next_message(client):
    """Completes the client's own exchanges on the way."""
    while (p := client.recv()).kind != "publish":
        if p.kind in ("pubrec", "pubrel"):
            client.ack("pubrel" if p.kind == "pubrec" else "pubcomp", p.pid)
    if p.qos:
        client.ack("puback" if p.qos == 1 else "pubrec", p.pid)
    return p


@pytest.mark.parametrize("clean", [True, False])
@pytest.mark.parametrize(("retained_qos", "marker_qos"), [(0, 0), (0, 2), (1, 0), (1, 1), (1, 2)])
def test_a_marker_follows_the_retained_messages(
    module_deploy, nodes, uid, clean, retained_qos, marker_qos
):
    if module_deploy.kind == POSTGRESQL and not clean:
        marker_qos = 0  # other messages keep their place in an inbox
    app = nodes[0].client(uid, clean=clean)
    filters = [("site/+/+", retained_qos), (f"loaded/{uid}", 2)]
    markers = [wire.publish(f"loaded/{uid}", str(n), 4, marker_qos, n) for n in (2, 3, 4)]
    app.send(wire.subscribe(1, filters) + b"".join(markers))
    got = [next_message(app) for _ in range(RETAINED + 3)]
    assert [m.payload for m in got] == [b"value"] * RETAINED + [b"2", b"3", b"4"]
    app.publish(f"loaded/{uid}", "5", marker_qos, pid=5)
    assert next_message(app).payload == b"5"


def await_puback(client):
    """Returns the messages before it, which stay unacknowledged."""
    early = []
    while (p := client.recv()).kind != "puback":
        early += [p] if p.kind == "publish" else []
    return early


@pytest.mark.parametrize("reconnects", [False, True])
def test_only_the_own_copy_waits_and_it_is_not_lost(module_deploy, nodes, uid, reconnects):
    near, far = nodes
    other, topic = far.client(f"{uid}other"), f"loaded/{uid}"
    other.subscribe(topic, 1)
    app = near.client(uid, 5, clean=False, props=PERSISTENT["props"] | {"receive_maximum": 5})
    filters = [("site/+/+", 1), (topic, 1)]
    app.send(wire.subscribe(1, filters, 5) + wire.publish(topic, "end", 5, 1, 2))
    early = await_puback(app)
    assert other.take().payload == b"end"
    if reconnects:
        app.close()
        app = far.client(uid, 5, **PERSISTENT)
    else:
        app.early = early
    got = [next_message(app).payload for _ in range(RETAINED + 1)]
    assert got.count(b"end") == 1
    assert reconnects or module_deploy.kind == POSTGRESQL or got[-1] == b"end"


def test_too_many_own_messages_end_the_wait_in_their_order(nodes, uid):
    app, topic = nodes[0].client(uid, clean=False), f"loaded/{uid}"
    own = [f"{n:02}".encode() * 30_000 for n in range(25)]
    publishes = [wire.publish(topic, payload, 4, 1, 2 + n) for n, payload in enumerate(own)]
    app.send(wire.subscribe(1, [("site/+/+", 1), (topic, 1)]) + b"".join(publishes))
    got = [next_message(app) for _ in range(RETAINED + len(own))]
    assert [m.payload for m in got if m.topic == topic] == own


def test_status_names_the_filters_of_emqx(nodes):
    node = nodes[1]
    backend = node.client("backend")
    silent = ["$SYS/brokers/+/clients/+/connected", "$queue/jobs/#", "$exclusive/lock"]
    for each in [*silent, "$share/g/$SYS/brokers/+/clients/#", "$SYS/broker/nothing", "$thing/#"]:
        assert backend.subscribe(each) == 0
    troubles = node.api.get("/api/v1/troubles")[1]
    assert all(each in troubles for each in [*silent, "$SYS/brokers/+/clients/#"])
    assert "$SYS/broker/nothing" not in troubles and "$thing" not in troubles


def test_the_node_assigns_no_topic_aliases(nodes):
    app = nodes[0].client("paho", 5, props={"topic_alias_maximum": 10})
    app.subscribe("meters/m1/power")
    for _ in range(4):
        app.publish("meters/m1/power", "1")
        m = app.take()
        assert (m.topic, m.props) == ("meters/m1/power", {})


@pytest.mark.parametrize("clean", [True, False])
def test_an_automatic_subscription_is_effective_at_the_connack(nodes, uid, clean):
    near, far = nodes
    backend = far.client(f"{uid}backend", 5)
    for n in range(15):
        device = near.client(f"{uid}d{n}", clean=clean)
        assert backend.publish_acked(f"auto/{uid}d{n}", "welcome") == 0
        assert device.take().payload == b"welcome"


@deployments(POSTGRESQL)
def test_a_session_whose_connack_was_never_sent_is_not_resumed(deploy):
    near, far = deploy.pair({"topics": {"auto_subscribe": [{"filter": "auto/%c", "qos": 1}]}})
    near.client("warm").go_offline()
    far.freeze()  # it cannot learn the new route
    try:
        device = wire.Wire(near.port)
        device.send(wire.connect("lamp", clean=False))
        wait_until(lambda: '"connected":true' in near.api.get("/api/v1/clients/lamp")[1], what="it")
        device.expect_nothing()
        device.close()
    finally:
        far.thaw()
    assert not near.client("lamp", clean=False).connack.session_present


def test_a_lifetime_ends_messages_in_queues_only(nodes, hook):
    near, far = nodes
    hook.accepted.clear()  # of the other deployment
    lamp = near.client("lamp", clean=False)
    lamp.subscribe("taps/#", 1)
    lamp.publish("auto/lamp", "it has all retained messages")
    lamp.take()
    lamp.go_offline()
    app, modern = far.client("app"), far.client("modern", 5)
    app.publish_acked("taps/old", "old")
    app.publish_acked("home/p2p/lamp", "old")
    message = {"topic": "taps/api", "payload": "old", "qos": 1}
    assert far.api.call("POST", "/api/v1/messages", message)[0] < 300
    app.publish_acked("taps/lasting", "first match")
    app.publish_acked("taps/state", "retained", retain=True)
    modern.publish_acked("taps/own", "own expiry", props={"message_expiry": 600})
    time.sleep(1.5)  # the lifetime

    lamp, worker = near.client("lamp", clean=False), near.client("worker")
    worker.subscribe("$share/g/taps/#", 1)
    for client in lamp, worker:
        got = {client.take().payload for _ in range(3)}
        assert got == {b"first match", b"retained", b"own expiry"}
        client.expect_nothing()
    wait_until(lambda: len(hook.payloads()) == 4, what="the rule's messages")
    assert [m["payload"] for m in hook.accepted if "expiryS" in m] == ["own expiry"]

    watcher = near.client("watcher", 5)
    watcher.subscribe("taps/lasting", 1)
    app.publish_acked("$delayed/1/taps/lasting", "due")
    assert 3500 < watcher.take().props["message_expiry"] <= 3601


@pytest.mark.parametrize(
    ("entry", "key"),
    [
        ({"filter": "a/#/b", "lifetime_s": 1}, "filter"),
        ({"filter": "$share/g/a", "lifetime_s": 1}, "filter"),
        ({"filter": "a/%c", "lifetime_s": 1}, "filter"),
        ({"filter": "a", "lifetime_s": 0}, "lifetime_s"),
        ({"filter": "a"}, "lifetime_s"),
    ],
)
def test_a_wrong_lifetime_is_refused(dunlin_bin, tmp_path, entry, key):
    done = check(dunlin_bin, tmp_path, {"topics": {"lifetimes": [entry]}})
    assert done.returncode == 2 and f"topics.lifetimes.0.{key}" in done.stderr
