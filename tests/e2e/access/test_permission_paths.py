"""Permissions hold whatever path a message takes: a token, a resumed queue, a will, p2p."""

import copy
import json

import pytest
import yaml

from kit.deployment import both_clusters
from kit.node import wait_until
from kit.operator import dunlin, reload, rewrite
from kit.permissions import (
    ADMIN,
    BACKEND,
    CONFIG,
    KEPT,
    KEY,
    OPEN,
    OWN,
    add_identity,
    await_suspended,
    call,
    change,
    connack,
    denied_wills,
    is_thrown_out,
    is_thrown_out_for_subscribing,
    signature_login,
    token,
    token_login,
    upload,
    user,
    will_to,
    with_token,
)
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
ONE_AT_A_TIME = {"clean": False, "props": {"session_expiry": 3600, "receive_maximum": 1}}


@pytest.fixture
def node(make_node):
    started = make_node(copy.deepcopy(CONFIG))
    started.api.key = ADMIN
    return started


def forbid_news(node):
    change(node, "access", roles=[{"name": "default", "topics": [OWN]}, BACKEND])


def topics_until(client, last):
    seen = []
    while (topic := client.take().topic) != last:
        seen.append(topic)
    return seen


# -- clients of the product --


def test_a_token_allows_nothing_outside_the_topics_of_the_product(node):
    assert with_token(node, "G@@@1", token("#")).subscribe("prod/#") == 0
    assert is_thrown_out_for_subscribing(with_token(node, "G@@@1", token("#")), "home/#")
    uploader = with_token(node, "G@@@2", token("prod/#"))
    upload(uploader, token("#"))
    uploader.publish("home/bob/in", "forged", 1)
    assert is_thrown_out(uploader)
    will = {"topic": "home/bob/in", "payload": b"forged"}
    assert connack(node, "G@@@3", will=will, **token_login(token("#"))) == 0x87


@pytest.mark.parametrize("enforce", [True, False])
def test_a_topic_that_leaves_the_product_is_closed_to_tokens_and_identities(node, enforce):
    change(node, "access", enforce=enforce)
    add_identity(node, "ci", "prod2/#")
    clients = [with_token(node, "G@@@1", token("prod2/#")), user(node, "ci")]
    unaffected = with_token(node, "G@@@2", token("prod/#", "prod2/#"))
    assert [c.subscribe("prod2/#") for c in clients] + [unaffected.subscribe("prod/#")] == [0] * 3
    change(node, "product", topics=["prod"])
    assert all(is_thrown_out(c) for c in clients)
    assert user(node, "ci").subscribe("prod2/#") == 0x87
    unaffected.ping()


def test_a_product_client_cannot_take_the_client_id_of_a_user(node):
    call(node, "POST", "/users", {"name": "carl", "secret": "pw"})
    add_identity(node, "ci", "prod/#")
    bob = user(node, "bob")
    for client_id in ("bob", "G@@@bob", "carl", "G@@@carl"):
        for login in (
            token_login(token("prod/#")),
            signature_login(client_id),
            {"user": "ci", "password": "pw"},
        ):
            assert connack(node, client_id, **login) == 0x87, (client_id, login)
    bob.ping()
    assert connack(node, "G@@@ci", **signature_login("G@@@ci")) == 0


@pytest.mark.parametrize("version", [4, 5])
def test_a_product_client_gets_no_p2p_message_outside_its_topics(node, version):
    device = Wire.open(node.port, "G@@@1", version, **signature_login("G@@@1"))
    back = user(node, "back")
    back.publish("home/p2p/G@@@1", "private", 0)
    back.publish_acked("home/p2p/G@@@1", "private")
    back.publish_acked("prod/p2p/G@@@1", "hello")
    assert topics_until(device, "prod/p2p/G@@@1") == []


def test_a_new_secret_disconnects_the_clients_of_its_key(node):
    signed = Wire.open(node.port, "G@@@1", 5, **signature_login("G@@@1"))
    holder = with_token(node, "G@@@2", token("prod/#"))
    change(node, "product", keys=[*CONFIG["product"]["keys"], {"id": "more", "secret": "x" * 20}])
    signed.ping()
    holder.ping()
    change(node, "product", keys=[{"id": KEY, "secret": "another-secret-0123456789"}])
    assert is_thrown_out(signed) and is_thrown_out(holder)


def test_a_trace_does_not_show_a_token(node):
    client, text = with_token(node, "G@@@1", token("prod/#")), token("prod/#")
    message = json.dumps({"token": text, "type": "RW"})
    client.publish_acked("$SYS/uploadToken", message, props={"topic_alias": 1})
    trace = call(node, "POST", "/traces", {"clientId": "G@@@1", "payloadBytes": 500})["id"]

    def shown():
        client.publish_acked("", message, props={"topic_alias": 1})
        upload(client, text)
        events = json.dumps(call(node, "GET", f"/traces/{trace}/events"))
        return events.count('"PUBLISH"') >= 4 and events

    assert text[:20] not in wait_until(shown, what="the trace has both kinds of upload")


# -- queues --


@pytest.mark.parametrize("how", ["stop", "kill", "unsubscribe", "stay connected"])
def test_a_queue_is_checked_against_the_present_permissions(node, how):
    ann, back = user(node, "ann", **ONE_AT_A_TIME), user(node, "back")
    ann.subscribe("news/#", 1)
    ann.subscribe("home/ann/#", 1)
    for topic in ("news/1", "news/2", "news/3"):
        back.publish_acked(topic)
    first = ann.expect("publish")
    if how in ("unsubscribe", "stay connected"):
        ann.unsubscribe("news/#")
    if how == "unsubscribe":
        ann.disconnect()
    forbid_news(node)
    if how in ("stop", "kill"):
        await_suspended(node, "ann", "news/#")
        node.stop() if how == "stop" else node.kill9()
        back = user(node.start(), "back")
    back.publish_acked("home/ann/last")
    if how == "stay connected":
        ann.ack("puback", first.pid)
    else:
        ann = user(node, "ann", **KEPT)
        assert ann.connack.session_present
    assert topics_until(ann, "home/ann/last") == []


def test_another_token_does_not_inherit_the_queue(node):
    first, back = with_token(node, "G@@@1", token("prod/a/#"), **ONE_AT_A_TIME), user(node, "back")
    first.subscribe("prod/a/#", 1)
    for topic in ("prod/a/1", "prod/a/2", "prod/p2p/G@@@1"):
        back.publish_acked(topic)
    first.expect("publish")
    first.unsubscribe("prod/a/#")
    first.disconnect()
    assert (
        topics_until(with_token(node, "G@@@1", token("prod/b/#"), **KEPT), "prod/p2p/G@@@1") == []
    )


def test_a_resumed_session_still_gets_what_needs_no_permission(make_node):
    rules = [{"id": "down", "type": "inbound", "topic": "home", "queue": "down"}]
    automatic = {"auto_subscribe": [{"filter": "all/#", "qos": 1}]}
    node = make_node({**CONFIG, "rules": rules, "topics": automatic})
    node.api.key = ADMIN
    user(node, "ann", **KEPT).disconnect()
    back = user(node, "back")
    back.publish("all/1", qos=1)
    back.publish("home/p2p/ann", qos=1)
    relabeled = {"mqttSecondTopic": "/p2p/ann", "mqttRealTopic": "any/name", "qoslevel": "1"}
    node.api.queue_put("down", "x", relabeled)
    wait_until(lambda: call(node, "GET", "/clients/ann")["queuedMessages"] == 3, what="3 wait")
    node.stop()
    ann = user(node.start(), "ann", **KEPT)
    assert {ann.take().topic for _ in range(3)} == {"all/1", "home/p2p/ann", "any/name"}


# -- wills --


def test_stored_wills_are_checked_when_they_are_published(node):
    for name in ("carl", "dora"):
        call(node, "POST", "/users", {"name": name, "secret": "pw"})
    revoked = token("prod/#")
    clients = [
        user(node, n, will=will_to(f"home/{n}/w", 3), **KEPT) for n in ("bob", "carl", "dora")
    ]
    clients += [
        user(node, "ann", will=will_to("news/w", 3), **KEPT),
        with_token(node, "G@@@1", revoked, will=will_to("prod/revoked", 3), **KEPT),
        with_token(node, "G@@@2", token("prod2/#"), will=will_to("prod2/closed", 3), **KEPT),
        with_token(node, "G@@@3", revoked, will=will_to("prod/renewed", 3), **KEPT),
    ]
    upload(clients[-1], token("prod/#"))
    clients[-1].ping()
    clients[-1].subscribe("prod/x", 1)  # its SUBACK waits for the disk, so the wills are there
    node.kill9()
    node.config["access"]["users"].pop(1)
    node.config["access"]["roles"][0]["topics"].pop()
    node.config["product"]["topics"].pop()
    back = user(node.start(), "back")
    back.subscribe("#", 1)
    call(node, "DELETE", "/users/carl")
    call(node, "POST", "/tokens/revoke", {"key": KEY, "token": revoked})
    assert {back.take().topic for _ in range(2)} == {"home/dora/w", "prod/renewed"}
    back.expect_nothing(1)


@both_clusters
def test_a_replicated_will_goes_with_its_user(deploy):
    a, b = deploy({**CONFIG, "access": {**CONFIG["access"], **OPEN}})
    a.api.key = b.api.key = ADMIN
    for name in ("carl", "dora"):
        call(a, "POST", "/users", {"name": name, "secret": "pw"})
    back = user(b, "back")
    back.subscribe("home/#", 1)
    clients = [user(a, n, will=will_to(f"home/{n}/w", 3), **KEPT) for n in ("carl", "dora")]
    for client, name in zip(clients, ("carl", "dora")):  # these follow the wills to the other node
        client.publish_acked(f"home/{name}/hello")
        back.take()
    a.kill9()
    call(b, "DELETE", "/users/carl")
    assert back.take().topic == "home/dora/w"
    wait_until(lambda: denied_wills(b), what="the will of carl is denied")
    back.expect_nothing()


def test_a_will_does_not_reach_sys_through_a_prefix(make_node):
    node = make_node({})
    Wire.open(node.port, "c", 5, will=will_to("$delayed/1/$SYS/broker/version")).close()
    wait_until(lambda: denied_wills(node), what="the will is denied")


# -- the configuration --


def check(node, **access):
    rewrite(node, access={"anonymous": False, **access})
    code, _, said = dunlin(node, "check")
    return code, said


def test_check_warns_of_traps_in_roles(make_node):
    node = make_node({}, start=False)

    def warnings(*topics):
        code, said = check(node, roles=[{"name": "default", "topics": list(topics)}])
        assert code == 0, said
        return said

    for harmless in ("%u/#", "+/%u/#", "home/%u/#", "#", "%u/p2p/+", "%u/status"):
        assert warnings({"filter": harmless}) == ""
    assert warnings({"filter": "%u/#", "allow": "subscribe"}) == ""
    assert "allows nothing" in warnings(OWN, {"filter": "#", "deny": "all"})
    for denied, lost, left in [
        ("subscribe", "no subscriptions", "publish"),
        ("publish", "no publishing", "subscribe"),
    ]:
        denial = {"filter": "+/#", "deny": denied}
        said = warnings({"filter": "a/#"}, denial)
        assert f'"a/#" allows {lost}' in said and f"write allow: {left}" in said
        assert warnings({"filter": "a/#", "allow": left}, denial) == ""
        assert warnings({"filter": "a/#"}, {"filter": "a/b", "deny": denied}) == ""
    assert warnings({"filter": "$share/g/a/#"}, {"filter": "#", "deny": "publish"}) == ""


def test_check_warns_of_an_automatic_subscription_beyond_a_role(make_node):
    node = make_node({}, start=False)

    def warnings(automatic, *topics):
        roles = [{"name": "wide", "topics": [{"filter": "#"}]}]
        roles.append({"name": "default", "topics": list(topics)})
        config = {"access": {"anonymous": False, "roles": roles}}
        config["topics"] = {"auto_subscribe": [{"filter": automatic}]}
        node.config_path.write_text(yaml.safe_dump(config))
        code, _, said = dunlin(node, "check")
        assert code == 0, said
        return said

    rooms = {"filter": "rooms/#"}
    for narrower in (
        [{"filter": "rooms/%u/#"}],
        [{**rooms, "allow": "publish"}],
        [rooms, {"filter": "rooms/staff", "deny": "subscribe"}],
    ):
        said = warnings("rooms/#", *narrower)
        assert 'topics.auto_subscribe.0.filter: every client receives "rooms/#"' in said
        assert 'the role "default"' in said
    assert warnings("rooms/+", rooms, {"filter": "rooms/staff", "deny": "publish"}) == ""
    for harmless in ("news", "inbox/%u/#", "$share/all/rooms/#"):
        assert warnings(harmless, rooms) == ""


def test_the_placeholder_of_an_example_is_no_password(make_node):
    code, said = check(make_node({}, start=False), users=[{"name": "ann", "password": "..."}])
    assert code == 2 and "access.users.0.password" in said and "placeholder" in said


def test_a_variable_is_no_secret(deploy, monkeypatch):
    node = deploy.single(CONFIG)
    node.api.key = ADMIN
    key = {"name": "ops", "role": "admin", "secret": "${BROKER_ADMIN_KEY}"}
    rewrite(node, http=node.config["http"] | {"keys": [*CONFIG["http"]["keys"], key]})
    assert reload(node)[0] == 422
    code, _, told = dunlin(node, "check")
    assert code == 2 and "DUNLIN_HTTP_KEYS_1_SECRET" in told and "secret_file" in told
    monkeypatch.setenv("DUNLIN_HTTP_KEYS_1_SECRET", "a-real-$ecret-{of}-100%")
    assert dunlin(node, "check")[0] == 0
