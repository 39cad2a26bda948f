"""A reload forbids a subscription or a delayed message, and the next one allows it again."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from kit.bursts import before_end, burst, numbered
from kit.deployment import POSTGRESQL, deployments
from kit.node import await_equal, wait_until
from kit.operator import dunlin
from kit.permissions import access, await_suspended, call, change
from kit.releases import RELEASED, needs_released
from kit.wire import Wire

pytestmark = pytest.mark.dunlin


def rights(*topics):
    of_users = access("kept", *topics)
    anonymous = {"name": "anonymous", "client_id": "any", "topics": [{"filter": "#"}]}
    return of_users | {"anonymous": True, "roles": [*of_users["roles"], anonymous]}


def permit(node, *topics):
    change(node, "access", **rights(*topics))


def connect(node, client_id="c", expiry=600):
    props = {"session_expiry": expiry}
    return Wire.open(node.port, client_id, 5, clean=False, props=props, user="u1", password="pw")


def suspend(deploy, filters=("room/#", "kept"), expiry=600, left=(), **config):
    """The first filter is suspended."""
    node = deploy.single({"access": rights("room/#")} | config)
    c = connect(node, expiry=expiry)
    for topic_filter in filters:
        assert c.subscribe(topic_filter, 1) == 1
    permit(node, *left)
    await_suspended(node, "c", filters[0])
    return node, c, Wire.open(node.port, "p", 5)


def received(c, p, topic):
    p.publish_acked(topic, "end")
    return [(m.topic, m.payload.decode()) for m in before_end(c)]


def is_named(node):
    return "subscription room/# of client c is suspended" in str(dunlin(node, "status"))


@pytest.mark.parametrize("expiry", [600, 0], ids=["persistent", "clean"])
def test_a_connected_client_does_nothing_and_gets_its_messages(deploy, expiry):
    node, c, p = suspend(deploy, expiry=expiry, left=["room/a"])
    missed = list(numbered("room/a", 20))
    burst(p, [*missed, ("room/p2p/c", "direct")])
    assert c.take().payload == b"direct"
    assert c.subscribe("room/#", 1) == 0x87
    assert received(c, p, "kept") == []
    assert is_named(node)
    permit(node, "room/#")
    await_suspended(node, "c")
    assert received(c, p, "room/a") == (missed if expiry else [])
    assert not is_named(node)


def test_the_order_lasts_while_messages_keep_coming(deploy):
    node, c, p = suspend(deploy)
    sent = list(numbered("room/a", 12_000))
    burst(p, sent[:6000])
    for _ in range(3):
        c = connect(node)
    with ThreadPoolExecutor(1) as pool:
        sending = pool.submit(burst, p, [*sent[6000:], ("room/a", "end")])
        permit(node, "room/#")
        assert [(m.topic, m.payload.decode()) for m in before_end(c)] == sent
        sending.result()


def test_the_order_outlasts_a_crash(deploy):
    node, c, p = suspend(deploy)
    sent = list(numbered("room/a", 30))
    burst(p, sent[:20])
    assert received(c, p, "kept") == []
    p.publish_acked("nobody", retain=True)  # a sync
    node.kill9()
    p = Wire.open(node.start().port, "p", 5)
    burst(p, sent[20:])
    permit(node, "room/#")
    c = connect(node)
    got = {}
    while len(got) < len(sent):
        if (m := c.take()).topic == "room/a":
            got[m.topic, m.payload.decode()] = True
    assert list(got) == sent


def test_a_fleet_gets_what_it_has_missed(deploy):
    node = deploy.single({"access": rights("room/#")})
    fleet = [connect(node, f"c{i}") for i in range(200)]
    for c in fleet:
        c.subscribe("room/#", 1)
    permit(node)
    for i in range(len(fleet)):
        await_suspended(node, f"c{i}", "room/#")
    p = Wire.open(node.port, "p", 5)
    p.publish_acked("room/a", "missed")
    await_equal(lambda: node.api.metrics()["dunlin_messages_refused_total", ()], len(fleet))
    permit(node, "room/#")
    p.publish_acked("room/a", "later")
    for c in fleet:
        assert [c.take().payload for _ in range(2)] == [b"missed", b"later"]


def test_a_relabeled_message_waits_unless_it_is_point_to_point(deploy):
    rules = [{"id": "down", "type": "inbound", "topic": "room", "queue": "down"}]
    node, c, _ = suspend(deploy, rules=rules)
    for route in ("/a", "/p2p/c"):
        properties = {"mqttSecondTopic": route, "mqttRealTopic": "shown", "qoslevel": "1"}
        node.api.queue_put("down", route, properties)
    assert c.take().payload == b"/p2p/c"
    await_equal(lambda: node.api.metrics()["dunlin_messages_refused_total", ()], 1)
    permit(node, "room/#")
    assert c.take().payload == b"/a"


def test_a_permission_for_a_group_does_not_open_the_topic(deploy):
    group = "$share/g/room/#"
    node = deploy.single({"access": rights("room/#")})
    c, p = connect(node), Wire.open(node.port, "p", 5)
    assert [c.subscribe(f, 1) for f in ("room/#", group)] == [1, 1]
    only_group = rights()
    for role in only_group["roles"]:
        role["topics"].append({"filter": group, "allow": "subscribe"})
    change(node, "access", **only_group)
    await_suspended(node, "c", "room/#")
    p.publish_acked("room/a", "once")
    assert c.take().payload == b"once"
    c.expect_nothing()


def test_a_clean_member_is_passed_over_and_rejoins(deploy):
    node, c, p = suspend(deploy, ["$share/g/room/#", "kept"], expiry=0)
    other = Wire.open(node.port, "other", 5)
    other.subscribe("$share/g/room/#", 1)
    jobs = list(numbered("room/a", 10))
    burst(p, jobs)
    assert received(other, p, "room/a") == jobs
    assert received(c, p, "kept") == []
    other.unsubscribe("$share/g/room/#")
    permit(node, "room/#")
    await_suspended(node, "c")
    c.subscribe("kept", 1)  # its SUBACK follows the change of the group
    assert received(c, p, "room/a") == []


def test_half_of_a_queue_ends_it_beside_a_permitted_subscription(deploy):
    node, c, p = suspend(deploy, limits={"queue_messages_max": 100})
    for topic, payload in numbered("room/a", 51):
        p.publish_acked(topic, payload)
    assert c.expect_closed()[-1].reason == 0x87
    permit(node, "room/#")
    c = connect(node)
    assert not c.connack.session_present
    assert received(c, p, "kept") == []


def go_offline(deploy, c, client_id="c"):
    c.go_offline()
    if deploy.database:
        owned = f"SELECT count(node) FROM dunlin.session WHERE client_id = '{client_id}'"
        await_equal(lambda: deploy.database.sql(owned), "0")


def queued(node):
    return call(node, "GET", "/clients/c")["queuedMessages"]


@pytest.mark.parametrize("queue_full", ["drop_new", "drop_oldest"])
@pytest.mark.parametrize("pace", ["singly", "burst"])
def test_it_does_not_crowd_out_the_messages_of_an_offline_client(deploy, pace, queue_full):
    node, c, p = suspend(deploy, limits={"queue_messages_max": 100, "queue_full": queue_full})
    go_offline(deploy, c)
    sent = [("room/a" if n % 5 else "kept", str(n)) for n in range(400)]
    for part in [sent] if pace == "burst" else ([m] for m in sent):
        burst(p, part)
    await_suspended(node, "c")
    await_equal(lambda: queued(node), 80)
    node.stop()
    c = connect(node.start())
    assert not c.connack.session_present
    assert received(c, Wire.open(node.port, "p", 5), "kept") == sent[::5]


def test_it_does_not_crowd_out_the_messages_of_an_offline_fleet(deploy):
    """PostgreSQL appends to many queues in another way than to a few, and shares large messages."""
    node = deploy.single({"access": rights("room/#"), "limits": {"queue_messages_max": 20}})
    fleet = {f"c{i}": connect(node, f"c{i}") for i in range(12)}
    for c in fleet.values():
        assert [c.subscribe(f, 1) for f in ("room/#", "kept")] == [1, 1]
    permit(node)
    for name, c in fleet.items():
        await_suspended(node, name, "room/#")
        go_offline(deploy, c, name)
    p = Wire.open(node.port, "p", 5)
    sent = [("room/a" if n % 5 else "kept", f"{n:>5000}") for n in range(80)]
    burst(p, sent)
    fleet = [connect(node, name) for name in fleet]
    p.publish_acked("kept", "end")
    for c in fleet:
        assert [(m.topic, m.payload.decode()) for m in before_end(c)] == sent[::5]


def test_without_a_cap_an_offline_client_may_hold_half_of_its_share(deploy):
    size = {"bytes_max": "16MiB"}
    node, c, p = suspend(deploy, store={"postgresql": size} if deploy.database else size)
    go_offline(deploy, c)
    sent = [("room/a" if n % 10 else "kept", f"{n:>50000}") for n in range(220)]
    for message in sent[:90]:
        p.publish_acked(*message)
    await_suspended(node, "c", "room/#")
    for message in sent[90:]:
        p.publish_acked(*message)
    await_equal(lambda: queued(node), 22)
    assert received(connect(node), p, "kept") == sent[::10]


@pytest.mark.parametrize("how", ["reload", "restart"])
def test_the_limit_spares_an_offline_client_whose_role_was_corrected(deploy, how):
    node, c, p = suspend(deploy, limits={"queue_messages_max": 100})
    go_offline(deploy, c)
    if how == "reload":
        permit(node, "room/#")
    else:
        node.stop()
        node.config["access"] = rights("room/#")
        p = Wire.open(node.start().port, "p", 5)
    if deploy.database:
        marked = "SELECT count(*) FROM dunlin.subscription WHERE route::text LIKE 'ffffffff-%fffe'"
        await_equal(lambda: deploy.database.sql(marked), "1")
    sent = list(numbered("room/a", 90))
    burst(p, sent)
    c = connect(node)
    assert c.connack.session_present
    assert received(c, p, "kept") == sent


def test_alone_it_may_fill_the_queue_of_an_offline_client(deploy):
    node, c, p = suspend(deploy, ["room/#"], limits={"queue_messages_max": 100})
    go_offline(deploy, c)
    sent = list(numbered("room/a", 90))
    burst(p, sent)
    permit(node, "room/#")
    assert received(connect(node), p, "room/a") == sent


@deployments(POSTGRESQL)
def test_a_day_ends_it_while_its_client_is_offline(deploy):
    node, c, p = suspend(deploy, ["room/#"], limits={"queue_messages_max": 100})
    go_offline(deploy, c)
    deploy.database.sql(
        "UPDATE dunlin.subscription SET filter = '$withheld/1/room/#' WHERE filter <> 'room/#'"
    )
    burst(p, numbered("room/a", 10))
    await_suspended(node, "c")
    await_equal(lambda: queued(node), 0)
    assert not connect(node).connack.session_present


def test_alone_it_may_fill_the_queue(deploy):
    node, c, p = suspend(deploy, ["room/#"], limits={"queue_messages_max": 100})
    for topic, payload in [*numbered("room/a", 120), ("room/p2p/c", "direct")]:
        p.publish_acked(topic, payload)
    await_equal(lambda: node.api.metrics()["dunlin_messages_refused_total", ()], 120)
    assert c.take().payload == b"direct"
    permit(node, "room/#")
    assert [int(c.take().payload) for _ in range(100)] == list(range(100))
    assert received(c, p, "room/a") == []


def with_open_exchanges(deploy, topic_filter, topics):
    """The client has got a QoS 2 message on each topic, and answered none. Then it is suspended."""
    node = deploy.single({"access": rights("room/#")})
    c, p = connect(node), Wire.open(node.port, "p", 5)
    assert [c.subscribe(f, 2) for f in (topic_filter, "kept")] == [2, 2]
    identifiers = []
    for topic in topics:
        p.publish_acked(topic, "open", 2)
        identifiers.append(c.expect("publish").pid)
    permit(node)
    await_suspended(node, "c", topic_filter)
    go_offline(deploy, c)
    return node, p, identifiers


def test_a_permitted_exchange_of_qos_2_continues_after_a_reconnect(deploy):
    node, p, identifiers = with_open_exchanges(deploy, "room/#", ["kept"])
    c = connect(node)
    assert c.connack.session_present
    m = c.take()
    assert (m.topic, m.pid, m.dup) == ("kept", identifiers[0], True)
    c.expect_no_more_from(p, "kept")


@pytest.mark.parametrize("ending", ["none", "stop", "kill9"])
@pytest.mark.parametrize("topic_filter", ["room/#", "$share/g/room/#"], ids=["own", "shared"])
def test_a_suspended_exchange_of_qos_2_frees_its_identifier(deploy, topic_filter, ending):
    node, p, (suspended, permitted) = with_open_exchanges(deploy, topic_filter, ["room/a", "kept"])
    for repeats in (True, False):
        c = connect(node)
        assert c.connack.session_present
        assert c.expect("pubrel").pid == suspended
        assert c.expect("publish").pid == permitted
        if repeats:
            go_offline(deploy, c)
        if repeats and ending != "none":
            p.publish_acked("nobody", retain=True)  # a sync
            getattr(node, ending)()
            p = Wire.open(node.start().port, "p", 5)
    c.ack("pubcomp", suspended)
    c.ack("pubrec", permitted)
    assert c.expect("pubrel").pid == permitted
    c.ack("pubcomp", permitted)
    assert received(c, p, "kept") == []
    permit(node, "room/#")
    assert c.take().topic == "room/a"
    assert received(c, p, "kept") == []


def test_waiting_messages_count_as_queued(deploy):
    node, c, p = suspend(deploy)
    burst(p, numbered("room/a", 7))
    assert received(c, p, "kept") == []
    await_equal(lambda: queued(node), 7)
    permit(node, "room/#")
    assert len(received(c, p, "kept")) == 7
    await_equal(lambda: queued(node), 0)


def test_unsubscribe_ends_it(deploy):
    node, c, p = suspend(deploy)
    p.publish_acked("room/a", "missed")
    c.unsubscribe("room/#")
    await_suspended(node, "c")
    assert not is_named(node)
    permit(node, "room/#")
    p.publish_acked("room/a", "later")
    assert received(c, p, "kept") == []
    c.ping()
    assert received(connect(node), p, "kept") == []


@pytest.mark.parametrize("ending", ["none", "stop"])
def test_a_delayed_message_waits_for_its_permission(deploy, ending):
    node = deploy.single({"access": rights("room/#")})
    burst(connect(node), numbered("$delayed/2/room/a", 5))
    permit(node)
    wait_until(lambda: node.log().count("delayed_message_denied") == 5)
    if ending == "stop":
        node.stop()
        node.start()
    heater = Wire.open(node.port, "heater", 5)
    heater.subscribe("room/#", 1)
    heater.expect_nothing()
    permit(node, "room/#")
    assert [int(heater.take().payload) for _ in range(5)] == list(range(5))
    heater.expect_nothing()


def withheld_by_the_last_release(node):
    c = connect(node)
    c.subscribe("room/#", 1)
    c.subscribe("kept", 1)
    burst(Wire.open(node.port, "p", 5), numbered("room/a", 5))
    permit(node)
    assert c.expect_closed()[-1].reason == 0x87


def returns_as_before(node):
    c, p = connect(node), Wire.open(node.port, "p", 5)
    assert received(c, p, "kept") == []
    c.ping()
    permit(node, "room/#")
    assert c.expect_closed()[-1].reason == 0x98
    c = connect(node)
    assert not c.connack.session_present
    assert received(c, p, "kept") == list(numbered("room/a", 5))


@needs_released
def test_what_the_last_release_has_withheld_returns(deploy):
    node = deploy.single({"access": rights("room/#")}, start=False)
    present, node.binary = node.binary, RELEASED
    withheld_by_the_last_release(node.start())
    node.stop()
    node.binary = present
    returns_as_before(node.start())


@needs_released
@deployments(POSTGRESQL)
def test_a_session_moves_between_the_releases(deploy):
    new, old = deploy({"access": rights("room/#")}, start=False)[:2]
    old.binary = RELEASED
    deploy.start()
    permit(new)
    withheld_by_the_last_release(old)
    returns_as_before(new)
    c, p = connect(new), Wire.open(new.port, "p", 5)
    c.subscribe("room/#", 1)
    permit(new)
    await_suspended(new, "c", "room/#")
    p.publish_acked("room/a", "missed")
    assert received(c, p, "kept") == []
    c.ping()
    permit(old, "room/#")
    assert received(connect(old), p, "kept") == [("room/a", "missed")]
