"""Expired messages, deleted rules and catalog removals go away, and take nothing else with them."""

import contextlib
import json
import os
import time

import pytest

from kit.backends import BACKENDS
from kit.commands import Commands
from kit.deployment import DISK, NO_DATABASE, POSTGRESQL, deployments
from kit.leftovers import ADMIN, KEPT, await_at_most, call, gauges, offline, process_counts
from kit.leftovers import publish_many
from kit.mock_backends import MockBroker
from kit.node import await_equal, wait_until
from kit.rules import FAST, await_rule

pytestmark = pytest.mark.dunlin
API = {"http": {"keys": [ADMIN]}}
UP = {"type": "outbound", "connector": "remote", "topics": ["up"], **FAST}


def await_gauges(node, **limits):
    await_at_most(lambda: gauges(node), limits)


def test_expired_retained_messages_make_room(deploy):
    near, far = deploy.pair({"limits": {"retained_messages_max": 601}})
    c = near.client("c", 5)
    publish_many(c, [("kept", "old", 1), ("kept", "new", None)], retain=True)
    publish_many(c, [(f"a/b/{n}", "x", 2) for n in range(600)], retain=True)
    for node in (near, far):
        await_gauges(node, retained_messages=1)
    assert c.publish_acked("other", "x", retain=True) < 0x80
    c.subscribe("kept")
    assert c.take().payload == b"new"


@deployments(DISK)
def test_the_longest_expiry_outlasts_a_restart(deploy):
    node = deploy.single()
    offline(node, "device", "t")
    publish_many(node.client("c", 5), [("t", "lasts", 2**32 - 1), ("t", "expires", 2)])
    node.terminate()
    node.start()
    await_gauges(node, messages_queued=1)
    assert node.client("device", 5, **KEPT).take().payload == b"lasts"


def test_the_sweep_spares_messages_in_flight(deploy):
    node = deploy.single()
    device = node.client("device", 5, props={"receive_maximum": 1})
    device.subscribe("t", 1)
    messages = [("t", "sent", 3), ("t", "a", None), ("t", "unsent", 3), ("t", "b", 3600)]
    publish_many(node.client("c", 5), messages)
    first = device.expect("publish")
    await_equal(lambda: gauges(node)["messages_expired_total"], 1)
    assert gauges(node)["messages_queued"] == 3
    device.ack("puback", first.pid)
    assert [device.take().payload for _ in "ab"] == [b"a", b"b"]


@deployments(DISK)
@pytest.mark.parametrize("restart", [None, "terminate", "kill9"])
def test_expired_messages_leave_the_middle_of_a_long_queue(deploy, restart):
    node = deploy.single()
    offline(node, "device", "t")
    messages = [("t", str(n), n % 4 and 1 + n % 4) for n in range(1220)]
    publish_many(node.client("c", 5), messages)
    if restart:
        getattr(node, restart)()
        node.start()
    await_gauges(node, messages_queued=305, store_waiting_messages=305)
    device = node.client("device", 5, **KEPT)
    assert [int(device.take().payload) for _ in range(305)] == list(range(0, 1220, 4))


@deployments(DISK)
def test_a_few_lasting_messages_do_not_keep_the_space_of_expired_ones(deploy):
    node = deploy.single({"store": {"bytes_max": "16MiB"}})
    for n in range(40):
        offline(node, f"device{n}", f"t/{n}")
    c = node.client("c", 5)
    for _ in range(16):
        pairs = [((f"t/{n}", "x" * 20_000, 2), (f"t/{n}", "stays", None)) for n in range(40)]
        publish_many(c, [message for pair in pairs for message in pair])
    await_gauges(node, store_waiting_messages=640, store_bytes=9 << 20)
    device = node.client("device0", 5, **KEPT)
    assert [device.take().payload for _ in range(16)] == [b"stays"] * 16


@deployments(DISK)
def test_messages_on_their_way_to_an_ending_session_leave_the_store(deploy):
    node = deploy.single()
    c = node.client("c", 5)
    for n in range(20):
        device = node.client(f"device{n}", 5, **KEPT)
        device.subscribe(f"t/{n}", 1)
        for count in range(40):
            c.publish(f"t/{n}", "x", 1)
            if count == 20:
                device.disconnect(0, {"session_expiry": 0})
        for _ in range(40):
            c.expect("puback")
        node.client(f"device{n}", 5)  # in case a reset has overtaken the DISCONNECT
    await_gauges(node, store_waiting_messages=0, store_bytes=0)


@deployments(NO_DATABASE)
def test_one_prefix_can_use_all_retained_removals_of_a_node(deploy):
    stays, returns = deploy(start=False)
    stays.config["node"]["reactors"] = 32
    deploy.start()
    c, topics = stays.client("c", 5), [f"a/b/{n}" for n in range(3300)]
    publish_many(c, [(topic, "x", None) for topic in topics[:10]], retain=True)
    await_equal(lambda: gauges(returns)["retained_messages"], 10)
    assert returns.terminate() == 0
    publish_many(c, [(topic, "", None) for topic in topics], retain=True)
    await_gauges(returns.start(), retained_messages=0)


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "backend",
    ["kafka", "webhook", "mosquitto", "rocketmq4"] + ["rocketmq"] * ("CHURN_SECONDS" in os.environ),
)
def test_deleted_rules_end_their_threads_and_connections(request, backend, deploy):
    with contextlib.closing(BACKENDS[backend](request)) as remote:
        idle = {"id": "idle", "type": "outbound", "topic": "idle", "queue": "idle"}
        remote.node = node = deploy.single(remote.node_config | API | {"rules": [idle]})
        device = node.client("device", 5)
        if deploy.database:  # the audit log connects with its first entry
            call(node, "POST", "/bans", {"clientId": "nobody"})
            wait_until(lambda: deploy.database.sql("SELECT 1 FROM dunlin.audit").strip())
        before = process_counts(node)
        if backend == "rocketmq":  # gRPC keeps one pool of threads for the process
            before = {"sockets": before["sockets"]}
        for rule in remote.node_config["rules"]:
            call(node, "PUT", f"/rules/{rule['id']}", rule)
        device.subscribe("down")
        remote.await_reader()
        node.client("publisher", 5).publish_acked("up/1", "x")
        node.clients.pop().close()
        for rule in remote.node_config["rules"]:
            call(node, "DELETE", f"/rules/{rule['id']}")
        wait_until(remote.received)
        await_equal(lambda: node.log().count("rule_ended"), len(remote.node_config["rules"]))
        await_at_most(lambda: process_counts(node), before)


def test_a_deleted_rule_settles_its_spool_and_keeps_its_dead_letters(deploy):
    def await_disconnection():
        wait_until(lambda: remote.connections[-1].fileno() < 0)

    with MockBroker() as remote:
        node = deploy.single(API | {"connectors": [remote.connector()]})
        call(node, "PUT", "/rules/up", UP)
        remote.answer = lambda publish: 0x97
        c = node.client("c", 5)
        publish_many(c, [("up", "good", None), ("up", "bad", None)])
        call(node, "DELETE", "/rules/up")
        call(node, "PUT", "/rules/empty", UP)
        call(node, "DELETE", "/rules/empty")
        node.await_log("rule_ended")
        await_rule(node, "up", lag=2)

        remote.answer = lambda publish: 0x99 if publish.payload == b"bad" else 0
        await_rule(node, "up", state="removed", deadLettersKept=1)
        await_disconnection()
        remote.answer = lambda publish: 0
        call(node, "POST", "/rules/up/dead-letters/retry", {})
        await_equal(lambda: node.log().count("rule_ended"), 2)
        await_disconnection()

        call(node, "PUT", "/rules/up", UP)
        c.publish_acked("up", "again")
        await_equal(remote.payloads, ["good", "bad", "again"])


@deployments(DISK)
def test_the_file_is_watched_while_a_deleted_rule_drains(deploy):
    with MockBroker() as remote:
        remote.answer = lambda publish: 0x97
        node = deploy.single(API | {"connectors": [remote.connector()]}, start=False)
        node.config_path.write_text(json.dumps(node.config))
        node.launch([node.binary, "serve", "--watch", "--config", str(node.config_path)])
        c = node.await_ready().client("c")
        call(node, "PUT", "/rules/up", UP)
        c.publish_acked("up", "x")
        call(node, "DELETE", "/rules/up")
        node.config_path.write_text(json.dumps(node.config | {"limits": {"topic_levels_max": 2}}))
        await_equal(lambda: c.subscribe("a/b/c"), 0x80)


def test_a_deleted_rule_returns_the_commands_that_it_holds(deploy):
    commands = {"enabled": True, "open_max": 1, "subscribe_wait_ms": 0}
    node = deploy.single(API | {"commands": commands, "limits": {"receiver_stall_ms": 60_000}})
    rule = {"type": "inbound", "queue": "down", "topic": "down", "commands": True, **FAST}
    call(node, "PUT", "/rules/down", rule | {"in_flight_max": 1})
    lamp = node.client("lamp", 5)
    Commands(node.api, "lamp").put("first")
    first = lamp.expect("publish")
    node.api.queue_put("down", "second", {"mqttSecondTopic": "/p2p/lamp"})
    await_rule(node, "down", lag=1)
    call(node, "DELETE", "/rules/down")
    node.await_log("rule_ended")
    lamp.ack("puback", first.pid)
    call(node, "PUT", "/rules/down", rule)
    assert lamp.take().payload == b"second"


@deployments(POSTGRESQL)
def test_catalog_removals_expire_and_revocations_stay(deploy):
    product = {"keys": [{"id": "key", "secret": "s" * 30}], "topics": ["home"], "device_role": ""}
    roles = [{"name": "default", "topics": [{"filter": "#"}]}]
    node = deploy.single(API | {"product": product, "access": {"anonymous": False, "roles": roles}})
    sql = deploy.database.sql

    def days_left():
        days = "round((expires_ms / 1000 - extract(epoch FROM now())) / 86400)"
        catalog = "dunlin.item WHERE family = 1"
        return sql(f"SELECT coalesce({days}, 0) FROM {catalog} ORDER BY version").split()

    def restart():
        assert node.terminate() == 0
        node.start()

    wanted = {"filters": ["home/#"], "publish": True, "untilMs": int(time.time() + 600) * 1000}
    token = {"key": "key", "token": call(node, "POST", "/tokens", wanted | {"key": "key"})["token"]}
    call(node, "POST", "/tokens/revoke", token)
    for name in ("gone", "back"):
        call(node, "POST", "/users", {"name": name, "secret": "s" * 20})
        call(node, "DELETE", f"/users/{name}")
    call(node, "POST", "/users", {"name": "back", "secret": "s" * 20})
    assert days_left() == ["0", "30", "0"]

    sql("UPDATE dunlin.item SET expires_ms = NULL")  # as version 0.6 leaves it
    restart()
    await_equal(days_left, ["0", "30", "0"])

    # A node that cannot write its cache postpones the expiry of what it has not read.
    expire = "UPDATE dunlin.item SET expires_ms = 1 WHERE expires_ms IS NOT NULL"
    sql(
        f"{expire}; UPDATE dunlin.item_version SET version = 101;"
        "UPDATE dunlin.item SET version = 100 WHERE expires_ms = 1;"
        "INSERT INTO dunlin.item VALUES (1, gen_random_uuid(), 101, 1, NULL, '\\xff')"
    )
    await_equal(days_left, ["0", "0", "30", "0"])
    sql("DELETE FROM dunlin.item WHERE version = 101")
    restart()

    sql(expire)
    call(node, "POST", "/users", {"name": "back", "secret": "t" * 20})
    assert days_left() == ["0", "0"]
    restart()
    assert [user["name"] for user in call(node, "GET", "/users")["users"]] == ["back"]
    assert call(node, "POST", "/tokens/check", token)["state"] == "revoked"
