"""Plain MQTT with real clients: every version and QoS, wildcards, retained messages, wills, takeover, big payloads."""
import time

import pytest

from kit import wire
from kit.clients import Gmqtt, MosquittoSub, Paho, mosquitto_pub
from kit.wire import Nothing, Wire

CONFIG = {"limits": {"sys_interval_s": 1}}


@pytest.mark.parametrize("qos", [0, 1, 2])
@pytest.mark.parametrize("version", [3, 4, 5])
def test_paho_publishes_and_receives(broker, uid, version, qos):
    with Paho(broker.port, f"{uid}s", version) as s, Paho(broker.port, f"{uid}p", version) as p:
        s.subscribe(f"{uid}/+/x", 2)
        p.publish(f"{uid}/a/x", b"\x00payload\xff", qos)
        m = s.get()
        assert (m.topic, m.payload, m.qos, m.retain) == (f"{uid}/a/x", b"\x00payload\xff", qos, False)


@pytest.mark.parametrize("qos", [0, 1, 2])
def test_gmqtt_publishes_and_receives(broker, uid, qos):
    s, p = Gmqtt(broker.port, f"{uid}s"), Gmqtt(broker.port, f"{uid}p")
    s.subscribe(f"{uid}/#", 2)
    p.publish(f"{uid}/a", b"hello", qos, user_property=[("k", "v")], content_type="text/plain")
    topic, payload, got_qos, properties = s.get()
    assert (topic, payload, got_qos) == (f"{uid}/a", b"hello", qos)
    assert properties["user_property"] == [("k", "v")] and properties["content_type"] == ["text/plain"]
    p.disconnect()
    s.disconnect()


@pytest.mark.parametrize("qos", [0, 1, 2])
@pytest.mark.parametrize("version", ["mqttv31", "mqttv311", "mqttv5"])
@pytest.mark.part(name="clients")
def test_mosquitto_clients_publish_and_receive(broker, uid, version, qos):
    with MosquittoSub(broker.port, "-V", version, "-i", f"{uid}s", "-t", f"{uid}/#", "-q", 2) as s:
        mosquitto_pub(broker.port, "-V", version, "-i", f"{uid}p", "-t", f"{uid}/a", "-q", qos, "-m", "hello")
        assert s.get() == f"{qos} 0 {uid}/a hello"


@pytest.mark.parametrize("publisher", [3, 4, 5])
@pytest.mark.parametrize("subscriber", [3, 4, 5])
def test_versions_reach_each_other(broker, uid, publisher, subscriber):
    s, p = Wire.open(broker.port, f"{uid}s", subscriber), Wire.open(broker.port, f"{uid}p", publisher)
    s.subscribe(f"{uid}/t", 1)
    p.publish_acked(f"{uid}/t", "x", props={"user": [("a", "b")]})
    m = s.take()
    assert m.payload == b"x"
    assert m.props.get("user") == ([("a", "b")] if publisher == subscriber == 5 else None)


@pytest.mark.parametrize("qos", [1, 2])
def test_one_publisher_keeps_its_order(broker, uid, qos):
    count = 3000
    with Paho(broker.port, f"{uid}s") as s, Paho(broker.port, f"{uid}p") as p:
        s.subscribe(f"{uid}/t", 2)
        infos = [p.publish_soon(f"{uid}/t", str(n), qos) for n in range(count)]
        assert [int(m.payload) for m in s.get_many(count)] == list(range(count))
        infos[-1].wait_for_publish(15)
        assert all(i.is_published() for i in infos)
        assert s.empty()


@pytest.mark.parametrize("published", [0, 1, 2])
@pytest.mark.parametrize("subscribed", [0, 1, 2])
def test_delivery_has_the_lower_qos(broker, uid, published, subscribed):
    s, p = Wire.open(broker.port, f"{uid}s"), Wire.open(broker.port, f"{uid}p")
    assert s.subscribe(f"{uid}/t", subscribed) == subscribed
    (p.publish_acked if published else p.publish)(f"{uid}/t", "x", qos=published)
    assert s.take().qos == min(published, subscribed)


@pytest.mark.parametrize("topic_filter, topic, matches", [
    ("{}/+", "{}/a", True), ("{}/+", "{}", False), ("{}/+", "{}/", True), ("{}/+", "{}/a/b", False),
    ("{}/#", "{}", True), ("{}/#", "{}/a/b", True), ("{}/+/b", "{}/a/b", True), ("{}/+/+/c", "{}/a/b/c", True),
    ("{}/+/+/c", "{}/a/b/d", False), ("+/{}", "/{}", True), ("+/{}/#", "x/{}", True), ("#", "{}/a", True),
    ("+/+/{}", "a/b/{}", True), ("/{}", "{}", False), ("{}/a", "{}/A", False), ("{}/a//b", "{}/a//b", True),
])
def test_wildcards(broker, uid, topic_filter, topic, matches):
    s, p = Wire.open(broker.port, f"{uid}s"), Wire.open(broker.port, f"{uid}p")
    topic = topic.format(uid)
    s.subscribe(topic_filter.format(uid), 0)
    s.subscribe(f"{uid}/end/of/it", 0)
    p.publish_acked(topic, "x")
    p.publish_acked(f"{uid}/end/of/it", "end")
    seen = [s.take()]
    while seen[-1].topic != f"{uid}/end/of/it":
        seen.append(s.take())
    assert (topic in [m.topic for m in seen]) == matches


def test_wildcards_at_the_front_leave_dollar_topics_out(broker, uid):
    s, p = Wire.open(broker.port, f"{uid}s"), Wire.open(broker.port, f"{uid}p")
    exact = Wire.open(broker.port, f"{uid}e")
    s.subscribe("#", 0)
    s.subscribe(f"+/{uid}", 0)
    exact.subscribe(f"$other/{uid}", 0)
    p.publish_acked(f"$other/{uid}", "hidden")
    p.publish_acked(f"{uid}/seen", "seen")
    assert exact.take().payload == b"hidden"  # [MQTT-4.7.2-1] is about wildcards at the front only
    assert s.take().payload == b"seen"


@pytest.mark.parametrize("bad", ["a/#/b", "a+", "+a/b", "a/b#", ""])
def test_a_filter_that_is_none_is_told(broker, uid, bad):
    c = Wire.open(broker.port, f"{uid}c", version=5)
    c.send(wire.subscribe(1, [(bad, 0)], 5))
    before = c.expect_closed() if not broker.is_dunlin else [c.recv()]
    assert not before or before[-1].kind in ("suback", "disconnect")
    for p in before:
        assert p.codes == [0x8F] if p.kind == "suback" else p.reason in (0x81, 0x82, 0x8F)


def test_unsubscribe_ends_delivery(broker, uid):
    with Paho(broker.port, f"{uid}s") as s, Paho(broker.port, f"{uid}p") as p:
        s.subscribe(f"{uid}/a", 1)
        s.subscribe(f"{uid}/b", 1)
        s.unsubscribe(f"{uid}/a")
        p.publish(f"{uid}/a", "gone", 1)
        p.publish(f"{uid}/b", "here", 1)
        assert s.get().payload == b"here"
        assert s.empty()


@pytest.mark.parametrize("size", [0, 1, 127, 128, 16_383, 16_384, 70_000, 900_000])
def test_payloads_of_every_length(broker, uid, size):
    payload = bytes(range(256)) * (size // 256 + 1)
    payload = payload[:size]
    with Paho(broker.port, f"{uid}s", 5) as s, Paho(broker.port, f"{uid}p", 5) as p:
        s.subscribe(f"{uid}/t", 1)
        p.publish(f"{uid}/t", payload, 1)
        assert s.get().payload == payload


def test_retained_is_set_replaced_and_cleared(broker, uid):
    def retained(count):
        c = Wire.open(broker.port, f"{uid}r")
        c.subscribe(f"{uid}/+/t", 1)
        got = {}
        try:
            while True:
                m = c.take(None if len(got) < count else 0.3)
                got[m.topic] = (m.payload, m.retain)
        except Nothing:
            pass
        c.disconnect()
        return got

    p = Wire.open(broker.port, f"{uid}p")
    p.publish_acked(f"{uid}/a/t", "1", retain=True)
    p.publish_acked(f"{uid}/b/t", "2", retain=True)
    assert retained(2) == {f"{uid}/a/t": (b"1", True), f"{uid}/b/t": (b"2", True)}
    p.publish_acked(f"{uid}/a/t", "3", retain=True)
    p.publish_acked(f"{uid}/b/t", "not retained")
    assert retained(2) == {f"{uid}/a/t": (b"3", True), f"{uid}/b/t": (b"2", True)}
    p.publish_acked(f"{uid}/a/t", "", retain=True)
    assert retained(1) == {f"{uid}/b/t": (b"2", True)}
    p.publish_acked(f"{uid}/b/t", "", retain=True)
    assert retained(0) == {}


def test_a_live_subscriber_gets_a_retained_publish_without_the_flag(broker, uid):
    s, p = Wire.open(broker.port, f"{uid}s"), Wire.open(broker.port, f"{uid}p")
    s.subscribe(f"{uid}/t", 1)
    p.publish_acked(f"{uid}/t", "x", retain=True)
    assert s.take().retain is False  # [MQTT-3.3.1-9]
    p.publish_acked(f"{uid}/t", "", retain=True)


@pytest.mark.parametrize("version", [3, 4, 5])
@pytest.mark.parametrize("end", ["lost", "reset", "disconnect"])
def test_will(broker, uid, version, end):
    s = Wire.open(broker.port, f"{uid}s", version)
    s.subscribe(f"{uid}/#", 2)
    will = {"topic": f"{uid}/will", "payload": "gone", "qos": 1}
    c = Wire.open(broker.port, f"{uid}c", version, will=will)
    {"lost": c.close, "reset": c.reset, "disconnect": c.disconnect}[end]()
    if end == "disconnect":
        time.sleep(0.3)  # the time in which a will would come
        p = Wire.open(broker.port, f"{uid}p", version)
        p.publish_acked(f"{uid}/end", "end")
        assert s.take().topic == f"{uid}/end"
    else:
        m = s.take()
        assert (m.topic, m.payload, m.qos, m.retain) == (f"{uid}/will", b"gone", 1, False)


def test_a_retained_will_stays(broker, uid):
    will = {"topic": f"{uid}/will", "payload": "gone", "retain": True}
    watcher = Wire.open(broker.port, f"{uid}w")
    watcher.subscribe(f"{uid}/will", 0)
    Wire.open(broker.port, f"{uid}c", will=will).close()
    watcher.take()
    late = Wire.open(broker.port, f"{uid}l")
    late.subscribe(f"{uid}/will", 0)
    m = late.take()
    assert m.payload == b"gone" and m.retain
    late.publish(f"{uid}/will", "", retain=True)


@pytest.mark.parametrize("version", [3, 4, 5])
def test_the_second_connection_of_a_client_takes_over(broker, uid, version):
    first = Wire.open(broker.port, uid, version)
    second = Wire.open(broker.port, uid, version)
    before = first.expect_closed()
    if version != 5:
        assert before == []
    elif broker.is_dunlin:  # Debian's mosquitto says nothing
        assert [p.reason for p in before if p.kind == "disconnect"] == [0x8E]  # [MQTT-3.1.4-3]
    second.ping()


def test_a_silent_client_is_closed_after_one_and_a_half_keep_alives(broker, uid):
    s = Wire.open(broker.port, f"{uid}s")
    s.subscribe(f"{uid}/will", 0)
    begin = time.monotonic()
    c = Wire.open(broker.port, f"{uid}c", keep_alive=1, will={"topic": f"{uid}/will", "payload": "late"})
    c.expect_closed()
    took = time.monotonic() - begin
    assert took >= 1.0, took  # [MQTT-3.1.2-22]
    assert s.take().payload == b"late"


def test_pings_keep_a_connection(broker, uid):
    c = Wire.open(broker.port, uid, keep_alive=2)
    for _ in range(20):
        c.ping()
        time.sleep(0.2)
    c.ping()


def test_sys_topics_tell_about_the_broker(broker, uid):
    s = Wire.open(broker.port, uid)
    s.subscribe("$SYS/broker/#", 0)
    seen = {}
    while not any("clients" in t for t in seen):
        m = s.take(25)  # less than the default interval
        seen[m.topic] = m.payload
    assert all(t.startswith("$SYS/broker/") for t in seen), seen


def test_many_clients_receive_one_message(broker, uid):
    subscribers = [Wire.open(broker.port, f"{uid}s{n}", 5 if n % 2 else 4) for n in range(100)]
    for n, s in enumerate(subscribers):
        s.subscribe(f"{uid}/t", n % 3)
    p = Wire.open(broker.port, f"{uid}p")
    for n in range(20):
        p.publish_acked(f"{uid}/t", str(n), 2)
    for s in subscribers:
        assert [int(s.take().payload) for _ in range(20)] == list(range(20))
        s.disconnect()
