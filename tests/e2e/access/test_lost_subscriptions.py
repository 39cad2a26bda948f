"""A connected client loses a permission, its user or its role, and stays offline."""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from kit import wire
from kit.bursts import before_end, burst, numbered
from kit.node import await_equal
from kit.operator import reload, rewrite
from kit.permissions import access, await_suspended
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
KEPT = ["room/open", "é/+/x", "deep/#"]
ADMIN_KEY = "the-key-of-an-administrator"
CATALOG_USER = {"name": "u1", "secret": "pw", "role": "user"}


def permissions(*topics, users=("u1",)):
    of_users = access(*topics, users=users)
    anonymous = {"name": "anonymous", "client_id": "any", "topics": [{"filter": "#"}]}
    return of_users | {"anonymous": True, "roles": [*of_users["roles"], anonymous]}


def purging(*topics):
    return permissions(*topics) | {"purge_on_reload": True}


def permit(node, new):
    rewrite(node, access=new)
    assert reload(node)[0] == 200


def phone(node, window=1000, will=None, user="u1", expiry=600):
    props = {"session_expiry": expiry, "receive_maximum": window}
    login = {"user": user, "password": "pw"}
    return Wire.open(node.port, "phone", 5, clean=False, props=props, will=will, **login)


def held(node):
    """The session's subscriptions and messages."""
    facts = json.loads(node.api.get("/api/v1/clients/phone")[1])
    return int(facts["subscriptions"]), int(facts["queuedMessages"]) + int(facts["inFlight"])


def with_admin(deploy, rights):
    keys = [{"name": "admin", "role": "admin", "secret": ADMIN_KEY}]
    node = deploy.single({"access": rights, "http": {"keys": keys}})
    node.api.key = ADMIN_KEY
    return node


def purges(node):
    found = re.findall(r"messages_purged client_id=phone messages=(\d+)", node.log())
    return [int(count) for count in found]


def lose_login(node, client, new):
    permit(node, new)
    assert client.expect_closed()[-1].reason == 0x87


def received(client, publisher, topic):
    """All that is queued for the client, which has a subscription to the topic."""
    publisher.publish_acked(topic, "end")
    return [(m.topic, m.payload.decode()) for m in before_end(client)]


def test_only_its_messages_go_and_a_crash_keeps_session_present_0(deploy):
    node = deploy.single({"access": permissions("#")})
    c, p = phone(node), Wire.open(node.port, "p", 5)
    filters = [(f, 1) for f in ["room/#", "é/#", *KEPT]]
    c.send(wire.subscribe(1, filters, 5, props={"subscription_id": [300]}))
    c.expect("suback")
    c.go_offline()
    wanted = ["room/open", "é//x", "deep", "deep/a/b", "any/p2p/phone"]
    topics = ["room/a", *wanted[:2], "room/open/a", "é/a", "é/a/y", *wanted[2:], "room"]
    sent = [(t, str(n)) for n, t in enumerate(topics * 140)]
    for topic, payload in sent[:2]:  # these will be in flight
        p.publish_acked(topic, payload)
    burst(p, sent[2:1300])  # more than a node on disk keeps in memory
    c = phone(node, window=2)
    burst(p, sent[1300:])
    for topic in ("room/a", "deep"):
        sent.append((topic, "x" * 300))
        p.publish_acked(*sent[-1], props={"message_expiry": 600, "content_type": "text"})

    permit(node, purging(*KEPT))
    assert c.expect_closed()[-1].reason == 0x87
    await_equal(lambda: held(node), (3, 701))
    await_equal(lambda: purges(node), [701])
    sent += [("room/a", "private"), ("deep", "later")]
    burst(p, sent[-2:])
    await_equal(lambda: held(node), (3, 702))
    if deploy.database:
        chunks = deploy.database.sql("SELECT sum(count), sum(size) FROM dunlin.chunk")
        row = deploy.database.sql("SELECT messages, bytes FROM dunlin.session WHERE stored")
        assert chunks == row

    node.kill9()
    node.config["access"] = permissions("#")
    c = phone(node.start())
    assert not c.connack.session_present
    c.subscribe("room/#", 1)
    c.publish("room/a", "end", 1)
    got = [(m.topic, m.payload.decode()) for m in before_end(c)]
    assert sorted(got) == sorted(m for m in sent if m[0] in wanted)
    c.disconnect()
    assert phone(node).connack.session_present


@pytest.mark.parametrize("how", ["purge_on_reload", "catalog"])
def test_a_removed_user_who_is_added_again_gets_nothing_from_before(deploy, how):
    in_catalog = how == "catalog"
    without = permissions("#", users=["u2"]) | {"purge_on_reload": not in_catalog}
    node = with_admin(deploy, without)

    def add_user():
        if in_catalog:
            assert node.api.call("POST", "/api/v1/users", CATALOG_USER)[0] < 300
        else:
            permit(node, permissions("#"))

    add_user()
    c, p = phone(node), Wire.open(node.port, "p", 5)
    c.subscribe("room", 1)
    burst(p, numbered("room", 3))
    if in_catalog:
        assert node.api.call("DELETE", "/api/v1/users/u1")[0] < 300
    else:
        permit(node, without)
    assert c.expect_closed()[-1].reason == 0x87
    await_equal(lambda: purges(node), [3])
    p.publish_acked("room", "private")
    add_user()
    c = phone(node)
    assert not c.connack.session_present
    c.subscribe("room", 1)
    assert received(c, p, "room") == []


@pytest.mark.parametrize("missing, crashes", [("user", False), ("user", True), ("role", False)])
def test_a_reload_that_lacks_the_user_or_role_keeps_the_queue(deploy, missing, crashes):
    right = permissions("#", users=["u1", "u2"] if missing == "user" else ["u2"])
    wrong = permissions("#", users=["u2"])
    node = with_admin(deploy, right)
    if missing == "role":
        assert node.api.call("POST", "/api/v1/users", CATALOG_USER)[0] < 300
        wrong["roles"][0]["name"] = wrong["users"][0]["role"] = "renamed"
    c, p = phone(node, window=2), Wire.open(node.port, "p", 5)
    c.subscribe("room", 1)
    sent = list(numbered("room", 800))  # more than a node on disk keeps in memory
    burst(p, sent[:700])
    lose_login(node, c, wrong)
    refused = Wire(node.port, 5)
    refused.send(wire.connect("phone", 5, clean=True, user="u1", password="pw"))
    assert refused.expect("connack").reason >= 0x80
    if crashes:
        if deploy.database:
            owned = "SELECT count(node) FROM dunlin.session WHERE stored"
            await_equal(lambda: deploy.database.sql(owned), "0")
        node.kill9()
        p = Wire.open(node.start().port, "p", 5)
    burst(p, sent[700:])
    permit(node, right)
    c = phone(node)
    assert c.connack.session_present
    assert received(c, p, "room") == sent
    assert purges(node) == []


def test_the_next_connect_removes_what_the_restored_user_may_not_read(deploy):
    node = deploy.single({"access": permissions("#")})
    c, p = phone(node, window=2), Wire.open(node.port, "p", 5)
    c.subscribe("kept", 1)
    c.subscribe("room", 1)
    sent = [(topic, str(n)) for n, topic in enumerate(["room", "kept"] * 400)]
    burst(p, sent[:700])
    lose_login(node, c, permissions("#", users=["u2"]))
    burst(p, sent[700:])
    permit(node, purging("kept"))
    c = phone(node)
    assert not c.connack.session_present
    p.publish_acked("room", "private")
    assert received(c, p, "kept") == sent[1::2]
    await_equal(lambda: purges(node), [400])


@pytest.mark.parametrize("user, expiry", [("u2", 600), ("u1", 0)], ids=["other_user", "clean"])
def test_nothing_is_kept_for_another_user_or_a_clean_session(deploy, user, expiry):
    node = deploy.single({"access": permissions("#")})
    c, p = phone(node, window=2, expiry=expiry), Wire.open(node.port, "p", 5)
    c.subscribe("room", 1)
    burst(p, numbered("room", 5))
    lose_login(node, c, permissions("#", users=["u2"]))
    p.publish_acked("room", "private")
    permit(node, permissions("#", users=[user]))
    c = phone(node, user=user)
    assert not c.connack.session_present
    c.subscribe("room", 1)
    assert received(c, p, "room") == []


@pytest.mark.parametrize("expiry", [600, 0], ids=["persistent", "clean"])
def test_a_removed_member_returns_the_messages_of_its_group_and_keeps_its_own(deploy, expiry):
    node = deploy.single({"access": permissions("#")})
    c, p = phone(node, expiry=expiry), Wire.open(node.port, "p", 5)
    c.subscribe("$share/g/jobs", 1)
    c.subscribe("room", 1)
    jobs, own = list(numbered("jobs", 10)), list(numbered("room", 10))
    burst(p, [*jobs[:5], *own[:5]])
    for _ in range(10):
        c.expect("publish")  # never acknowledged
    other = Wire.open(node.port, "other", 5, props={"session_expiry": 600})
    other.subscribe("$share/g/jobs", 1)
    lose_login(node, c, permissions("#", users=["u2"]))
    got = [other.take() for _ in range(5)]
    burst(p, [*jobs[5:], *own[5:]])
    got += [other.take() for _ in range(5)]
    assert sorted((m.topic, m.payload.decode()) for m in got) == jobs
    permit(node, permissions("#"))
    c = phone(node)
    assert not c.connack.session_present  # so that it joins its group again
    c.subscribe("room", 1)
    assert received(c, p, "room") == (own if expiry else [])


def with_two_queued_topics(deploy, count):
    """The client has 2 of the messages in flight, and acknowledges none."""
    limits = {"subscriptions_per_client_max": 2}  # withholding needs no further one
    node = deploy.single({"access": permissions("#"), "limits": limits})
    c, p = phone(node, window=2), Wire.open(node.port, "p", 5)
    c.subscribe("kept", 1)
    c.subscribe("room", 1)
    sent = [(topic, str(n)) for n, topic in enumerate(["room", "kept"] * count)]
    burst(p, sent)
    return node, c, p, sent


def until_end(client, topic):
    client.publish(topic, "end", 1)
    return [(m.topic, m.payload.decode()) for m in before_end(client)]


@pytest.mark.parametrize("crashes", [False, True])
def test_a_mistake_in_a_role_that_is_corrected_before_the_client_returns(deploy, crashes):
    node, c, p, sent = with_two_queued_topics(deploy, 400)
    permit(node, permissions("kept", "rom"))
    await_suspended(node, "phone", "room")
    c.go_offline()
    await_equal(lambda: held(node), (3, 800))
    sent.append(("room", "meanwhile"))
    p.publish_acked(*sent[-1])
    if crashes:
        if deploy.database:
            owned = "SELECT count(node) FROM dunlin.session WHERE stored"
            await_equal(lambda: deploy.database.sql(owned), "0")
        node.kill9()
        node.start()
    permit(node, permissions("#"))
    c = phone(node)
    assert c.connack.session_present
    assert until_end(c, "kept") == sent
    assert purges(node) == []


@pytest.mark.parametrize("is_offline", [False, True], ids=["connected", "offline"])
def test_other_messages_pass_those_that_a_reload_withholds(deploy, is_offline):
    node, c, p, sent = with_two_queued_topics(deploy, 400)
    if is_offline:
        c.go_offline()
        permit(node, permissions("kept", "rom"))
    else:
        permit(node, permissions("kept", "rom"))
        await_suspended(node, "phone", "room")
    c = phone(node)
    assert c.connack.session_present
    c.send(wire.subscribe(1, [("room", 1)], 5))
    p.publish_acked("room", "meanwhile")
    assert received(c, p, "kept") == sent[1::2]
    c.go_offline()
    node.stop()
    c, p = phone(node.start()), Wire.open(node.port, "p", 5)
    assert received(c, p, "kept") == []

    permit(node, permissions("#"))
    assert received(c, p, "room") == [*sent[::2], ("room", "meanwhile")]
    await_equal(lambda: held(node), (2, 0))


def passing_a_long_queue(deploy, count):
    """The connected client has got all its other messages. On a disk, the queue has pages."""
    node = deploy.single({"access": permissions("#"), "limits": {"kept_memory_bytes": "4MiB"}})
    c, p = phone(node), Wire.open(node.port, "p", 5)
    c.subscribe("kept", 1)
    c.subscribe("room", 1)
    c.go_offline()
    sent = [("room" if n % 100 else "kept", str(n)) for n in range(count)]
    burst(p, [*sent, ("any/p2p/phone", "behind them")])
    permit(node, permissions("kept"))
    c = phone(node)
    assert received(c, p, "kept") == [*sent[::100], ("any/p2p/phone", "behind them")]
    return node, c, [m for m in sent if m[0] == "room"]


def stored_messages(deploy, node):
    if deploy.database:
        return int(deploy.database.sql("SELECT coalesce(sum(count), 0) FROM dunlin.chunk"))
    return node.api.metrics()["dunlin_store_waiting_messages", ()]


@pytest.mark.parametrize(
    ("count", "ending"), [(104_000, "none"), (20_000, "kill9"), (20_000, "stop")]
)
def test_withheld_messages_stay_in_the_store_while_their_client_is_connected(deploy, count, ending):
    node, c, withheld = passing_a_long_queue(deploy, count)
    if ending == "none":
        permit(node, permissions("#"))
    else:
        await_equal(lambda: stored_messages(deploy, node), len(withheld))
        Wire.open(node.port, "p", 5).publish_acked("nobody", retain=True)  # a sync
        getattr(node, ending)()
        node.config["access"] = permissions("#")
        c = phone(node.start())
    assert received(c, Wire.open(node.port, "p", 5), "room") == withheld
    await_equal(lambda: stored_messages(deploy, node), 0)
    assert purges(node) == []


@pytest.mark.parametrize("ending", ["kill9", "stop"])
def test_a_fleet_returns_together_to_its_withheld_messages(deploy, ending):
    """PostgreSQL claims and releases many sessions in another way than a few."""

    def connect_all():
        login = {"user": "u1", "password": "pw", "props": {"session_expiry": 600}}
        with ThreadPoolExecutor(40) as pool:
            open_one = partial(Wire.open, node.port, version=5, clean=False, timeout=30, **login)
            return list(pool.map(open_one, (f"phone{n}" for n in range(40))))

    def received_by_all(clients):
        Wire.open(node.port, "p", 5).publish_acked("kept", "end")
        return [[m.payload.decode() for m in before_end(c) if m.topic == "room"] for c in clients]

    node = deploy.single({"access": permissions("#")})
    for c in connect_all():
        c.subscribe("kept", 1)
        c.subscribe("room", 1)
        c.go_offline()
    burst(Wire.open(node.port, "p", 5), numbered("room", 3))
    permit(node, permissions("kept"))
    clients = connect_all()
    assert received_by_all(clients) == [[]] * 40
    await_equal(lambda: stored_messages(deploy, node), 3 * 40)
    Wire.open(node.port, "p", 5).publish_acked("nobody", retain=True)  # a sync
    getattr(node, ending)()
    node.config["access"] = permissions("#")
    node.start()
    assert received_by_all(connect_all()) == [["0", "1", "2"]] * 40


def test_a_crash_repeats_no_withheld_message_of_qos_2(deploy):
    node = deploy.single({"access": permissions("#")})
    c, p = phone(node), Wire.open(node.port, "p", 5)
    c.subscribe("kept", 1)
    c.subscribe("room", 2)
    c.go_offline()
    for n, topic in enumerate(["room", "kept", "room"]):
        p.publish_acked(topic, str(n), 2)
    permit(node, permissions("kept"))
    c = phone(node)
    assert c.expect("publish").payload == b"1"  # and it is not acknowledged
    if deploy.database:
        await_equal(lambda: deploy.database.sql("SELECT max(acked) FROM dunlin.session"), "1")
    p.publish_acked("nobody", retain=True)  # a sync
    node.kill9()
    node.config["access"] = permissions("#")
    c = phone(node.start())
    Wire.open(node.port, "p", 5).publish_acked("kept", "end")
    assert sorted(m.payload for m in before_end(c)) == [b"0", b"1", b"2"]


def test_withheld_messages_end_with_their_session(deploy):
    node, c, withheld = passing_a_long_queue(deploy, 20_000)
    c.go_offline()
    await_equal(lambda: held(node), (3, len(withheld)))
    c = phone(node)
    assert received(c, Wire.open(node.port, "p", 5), "kept") == []
    Wire.open(node.port, "phone", 5, user="u1", password="pw")
    await_equal(lambda: stored_messages(deploy, node), 0)


def test_a_client_that_keeps_reconnecting_loses_no_withheld_message(deploy):
    node, c, withheld = passing_a_long_queue(deploy, 20_000)
    for _ in range(8):
        c = phone(node)
    permit(node, permissions("#"))
    got = received(c, Wire.open(node.port, "p", 5), "room")
    assert [m for m in got if m[0] == "room"] == withheld


def test_withheld_messages_do_not_fill_a_capped_queue(deploy):
    node = deploy.single({"access": permissions("#"), "limits": {"queue_messages_max": 100}})
    c, p = phone(node, window=1), Wire.open(node.port, "p", 5)
    c.subscribe("kept", 1)
    c.subscribe("room", 1)
    burst(p, numbered("room", 95))
    lose_login(node, c, permissions("kept"))
    await_equal(lambda: held(node), (1, 0))
    kept = list(numbered("kept", 60))
    burst(p, kept)
    assert received(phone(node), p, "kept") == kept


def test_a_grant_does_not_bring_back_withheld_messages(deploy):
    node = with_admin(deploy, permissions("kept", users=["u2"]))
    grant = {"filter": "room", "allow": "subscribe"}
    assert node.api.call("POST", "/api/v1/users", CATALOG_USER)[0] < 300
    assert node.api.call("POST", "/api/v1/users/u1/grants", grant)[0] < 300
    c, p = phone(node), Wire.open(node.port, "p", 5)
    c.subscribe("room", 1)
    c.go_offline()
    assert node.api.call("DELETE", "/api/v1/users/u1/grants?filter=room")[0] < 300
    p.publish_acked("room", "private")
    node.stop()  # so the node does not know what has forbidden the subscription
    node.start().api.key = ADMIN_KEY
    phone(node).go_offline()
    assert node.api.call("POST", "/api/v1/users/u1/grants", grant)[0] < 300
    c = phone(node)
    c.subscribe("room", 1)
    assert received(c, Wire.open(node.port, "p", 5), "room") == []


@pytest.mark.parametrize("change", ["offline", "connected"])
def test_a_change_of_the_user_deletes_no_withheld_message(deploy, change):
    node = with_admin(deploy, permissions("#", users=["u2"]))
    assert node.api.call("POST", "/api/v1/users", CATALOG_USER)[0] < 300
    c, p = phone(node), Wire.open(node.port, "p", 5)
    c.subscribe("kept", 1)
    c.subscribe("room", 1)
    c.go_offline()
    sent = list(numbered("room", 5))
    burst(p, sent)
    permit(node, permissions("kept", users=["u2"]))
    if change == "connected":
        c = phone(node)
        assert received(c, p, "kept") == []
    for secret in ("another", "pw"):
        assert node.api.call("POST", "/api/v1/users", CATALOG_USER | {"secret": secret})[0] < 300
    c = phone(node)
    assert received(c, p, "kept") == []
    c.go_offline()
    permit(node, permissions("#", users=["u2"]))
    assert received(phone(node), p, "kept") == sent


def test_lifting_a_denial_brings_back_no_message(deploy):
    node = with_admin(deploy, permissions("#", users=["u2"]))
    assert node.api.call("POST", "/api/v1/users", CATALOG_USER)[0] < 300
    c, p = phone(node), Wire.open(node.port, "p", 5)
    c.subscribe("kept", 1)
    c.subscribe("room", 1)
    c.go_offline()
    denial = {"filter": "room", "deny": "all"}
    assert node.api.call("POST", "/api/v1/users/u1/grants", denial)[0] < 300
    p.publish_acked("room", "private")
    permit(node, permissions("#", users=["u2", "u3"]))  # a later reload is not the cause
    c = phone(node)
    assert received(c, p, "kept") == []
    c.go_offline()
    assert node.api.call("DELETE", "/api/v1/users/u1/grants?filter=room&deny=true")[0] < 300
    assert received(phone(node), p, "kept") == []


def test_a_crash_before_the_release_keeps_session_present_0(database, make_node):
    node = make_node(database.config() | {"access": permissions("#")})
    c = phone(node)
    c.subscribe("room", 1)
    Wire.open(node.port, "p", 5).publish_acked("room", "private")
    database.sql(
        "CREATE FUNCTION dunlin.fail() RETURNS trigger LANGUAGE plpgsql"
        " AS 'BEGIN RAISE serialization_failure; END';"
        "CREATE TRIGGER fail BEFORE UPDATE ON dunlin.session FOR EACH ROW"
        " WHEN (NEW.node IS NULL) EXECUTE FUNCTION dunlin.fail()"
    )
    permit(node, purging("other"))
    await_equal(lambda: database.sql("SELECT count(*) FROM dunlin.subscription"), "0")
    node.kill9()
    database.sql("DROP TRIGGER fail ON dunlin.session")
    node.config["access"] = permissions("#")
    c = phone(node.start())
    assert not c.connack.session_present
    c.subscribe("room", 1)
    c.publish("room", "end", 1)
    assert before_end(c) == []


def test_drop_oldest_does_not_count_the_removed_messages(deploy):
    limits = {"queue_messages_max": 100, "queue_full": "drop_oldest"}
    node = deploy.single({"access": permissions("#"), "limits": limits})
    c, p = phone(node, window=1), Wire.open(node.port, "p", 5)
    c.subscribe("kept", 1)
    c.subscribe("room", 1)
    kept = list(numbered("kept", 60))
    burst(p, [*kept[:10], *numbered("room", 80)])
    permit(node, purging("kept"))
    await_equal(lambda: held(node), (1, 10))
    burst(p, [*kept[10:], ("kept", "end")])
    assert [(m.topic, m.payload.decode()) for m in before_end(phone(node))] == kept


def test_the_sweep_removes_what_a_slow_release_has_left(database, make_node):
    node = make_node(database.config() | {"access": permissions("#")})
    c = phone(node, will={"topic": "gone", "props": {"will_delay": 600}})
    c.subscribe("room", 1)
    Wire.open(node.port, "p", 5).publish_acked("room", "private")
    database.sql(  # the release of a session with a will deletes from this table first
        "CREATE FUNCTION dunlin.slow() RETURNS trigger LANGUAGE plpgsql"
        " AS 'BEGIN PERFORM pg_sleep(1); RETURN NULL; END';"
        "CREATE TRIGGER slow BEFORE DELETE ON dunlin.received EXECUTE FUNCTION dunlin.slow()"
    )
    permit(node, purging("gone"))
    row = "SELECT messages FROM dunlin.session WHERE stored AND due = will_due"
    await_equal(lambda: database.sql(row), "0")
