"""What RocketMQ's IDs, times, offsets and routes mean to a rule, with real brokers and tools."""

import json
import shutil
import subprocess
import time

import pytest

import kit.sites
from kit.java_clients import JavaClients
from kit.node import wait_until
from kit.rocketmq import JAVA
from kit.rocketmq4 import RocketMQ4
from kit.rules import FAST, await_rule, change_rule
from kit.sites import Site, inbound, numbered
from kit.wire import Wire

deploy_both = kit.sites.deploy_both
pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(600)]
KEY = {"name": "admin", "secret": "0123456789abcdef0123", "role": "admin"}
both_versions = pytest.mark.parametrize("backend", ["rocketmq4", "rocketmq"], indirect=True)
all_protocols = pytest.mark.parametrize(
    ("backend", "grpc"),
    [("rocketmq4", False), ("rocketmq", False), ("rocketmq", True)],
    indirect=["backend"],
)


@pytest.fixture
def backend(request):
    return request.getfixturevalue(request.param)


@all_protocols
def test_batched_and_delayed_commands_arrive(backend, grpc, deploy_both):
    topic = backend.topic(queues=1)
    sites = deploy_both(
        backend, lambda g: [inbound(topic, g, commands=True)], grpc, commands={"enabled": True}
    )
    lamp, bodies = {"mqttSecondTopic": "/p2p/lamp"}, ["on", "dim", "off", "on"]
    options = "--namesrv", f"127.0.0.1:{backend.name_server}", "--batch", "4"
    java5 = JavaClients(JAVA, backend.env, *backend.java.options, *options)
    try:
        java5.send(topic, [{"body": body, "properties": lamp} for body in bodies], "Remoting")
        ids = [line["sent"] for line in java5.senders["Remoting"].messages]
    finally:
        java5.close_senders()
    for site in sites:
        got = [site.device.take(90) for _ in bodies]
        by_id = [m for sent in ids for m in got if sent in str(m.props)]
        assert [m.payload.decode() for m in by_id] == bodies
        assert grpc or by_id == got  # the proxy keeps the order only in a FIFO topic

    backend.put_aged(topic, b"scheduled", 7200, DELAY="1", **lamp)
    assert [site.take(1) for site in sites] == [[b"scheduled"]] * 2
    backend.put_aged(topic, b"slow clock", 7200, mqtt5MsgExpireInterval="600")
    assert [site.take(1) for site in sites] == [[b"slow clock"]] * 2


def test_a_redelivery_or_a_retry_through_the_proxy_keeps_the_time(rocketmq, deploy):
    topic = rocketmq.topic(queues=1)
    rule = inbound(topic, rocketmq.group(), unroutable="dead_letter", dead_letters_max=1)
    (node,) = deploy({"rocketmq": rocketmq.config(), "rules": [rule]}, count=1)
    begin_ms = time.time() * 1000 - 1
    for name in ("a", "b"):
        rocketmq.put_aged(topic, b"x", 7200, UNIQ_KEY=name)
    end_ms = time.time() * 1000
    await_rule(node, "down", state="blocked", deadLetters=1)  # it has given the other one back
    change_rule(node, "down", dead_letters_max=10)
    assert node.api.call("POST", "/api/v1/rules/down/dead-letters/retry")[0] == 200
    wait_until(lambda: node.api.rule("down")["deadLetters"] >= 3, 120, "both come again")
    letters = node.api.dead_letters("down")
    assert letters and all(begin_ms <= letter["bornMs"] <= end_ms for letter in letters), letters


@both_versions
def test_a_rule_starts_at_its_creation(backend, deploy):
    topic, group = backend.topic(queues=1), f"GID_{time.time_ns()}"
    backend.put(topic, [b"older than the rule"])
    site = Site(deploy, group, {"rocketmq": backend.section(), "http": {"keys": [KEY]}})
    for node in site.nodes:
        node.api.key = KEY["secret"]

    def create(rule):
        assert site.nodes[0].api.call("PUT", f"/api/v1/rules/{rule['id']}", rule)[0] == 200

    create(inbound(topic, group))
    backend.put(topic, numbered("before the group ", 3))
    site.await_error("updateSubGroup")
    for node in site.nodes:
        node.stop()
    site.nodes[0].start()
    site.connect()
    backend.group(group)
    assert site.take(3) == numbered("before the group ", 3)

    create(inbound(topic, backend.group()))  # another group has another time
    backend.await_members(group, 0)
    backend.put(topic, [b"for the second group"])
    assert site.take(1) == [b"for the second group"]

    create(inbound(f"{topic}_later", group, "later"))
    backend.put(backend.topic(f"{topic}_later"), [b"the first of its topic"])
    assert site.take(1) == [b"the first of its topic"]

    offset, prepared = (1 if isinstance(backend, RocketMQ4) else 0), backend.group()
    backend.must(15, topic=topic, consumerGroup=prepared, queueId=0, commitOffset=offset)
    create(inbound(topic, prepared, "prepared"))
    assert site.take(1) == [[b"older than the rule", b"before the group 0"][offset]]


@both_versions
def test_mqadmin_resets_a_running_and_a_paused_rule_of_a_shared_group(backend, deploy):
    topic, other, group = backend.topic(queues=1), backend.topic(), backend.group()
    rules = [inbound(topic, group, messages_per_second_max=2), inbound(other, group, "other")]
    site = Site(deploy, group, {"rocketmq": backend.section(), "rules": rules})
    backend.await_members(group, 2 * len(site.nodes))
    for _ in range(5):  # more than the rule's window
        backend.put(topic, numbered("", 1000))
    site.wait("backlog", lambda messages: 4500 < messages <= 5000)

    def reset(to):
        return backend.mqadmin("resetOffsetByTime", "-g", group, "-t", topic, "-s", to)

    assert "5000" in reset("now")
    site.await_error("reset")
    backend.put(topic, [b"new"])
    assert any(site.take(1) == [b"new"] for _ in range(500))

    site.change(paused=True)
    backend.await_members(group, len(site.nodes))
    reset("1")
    wait_until(lambda: backend.committed(topic, group) == 0, 60, "the reset")
    site.connect()
    site.change(paused=False)
    assert site.take(1) == [b"0"]


def test_a_rule_through_the_proxy_reports_its_age(rocketmq, deploy_both):
    topic = rocketmq.topic(queues=1)
    sites = deploy_both(
        rocketmq,
        lambda g: [inbound(topic, g, messages_per_second_max=2), inbound("absent", g, "lost")],
        grpc=True,
    )
    rocketmq.put(topic, numbered("", 1000))
    for site in sites:
        for rule in ("down", "lost"):
            site.wait("oldestMs", lambda age: age > 2000, rule)


def test_a_second_broker_lacks_the_group_dies_and_loses_messages(rocketmq4, deploy_both, tmp_path):
    second, store = RocketMQ4(tmp_path / "second", rocketmq4), tmp_path / "second" / "store"
    try:
        second.start()
        topic, refilled = second.topic(rocketmq4.topic(queues=1), queues=1), second.topic(queues=1)
        slow = {"retry_min_ms": 600_000, "retry_max_ms": 600_000}  # a back-off would be a hang
        sites = deploy_both(
            rocketmq4,
            lambda g: [inbound(topic, g, commands=True, **slow), inbound(refilled, g, "refilled")],
            commands={"enabled": True},
        )

        def arrive(server, to, bodies, **properties):
            server.put(to, bodies, **properties)
            assert [site.take(len(bodies)) for site in sites] == [bodies] * 2

        for site in sites:
            site.await_error("updateSubGroup")
        arrive(rocketmq4, topic, [b"on"], mqttSecondTopic="/p2p/lamp")
        for site in sites:
            second.await_members(second.group(site.group), 2 * len(site.nodes))
        arrive(second, topic, [b"off"], mqttSecondTopic="/p2p/lamp")  # no ID, and the same offset

        for to in (topic, refilled):
            arrive(second, to, numbered("history ", 50))
        subprocess.run(["cp", "-a", store, tmp_path / "flushed"], check=True)
        for to in (topic, refilled):
            arrive(second, to, [b"not flushed"])
        for site in sites:
            wait_until(lambda s=site: second.committed(refilled, s.group) == 51, 60, "the commit")
            site.change("refilled", paused=True)
        second.kill()
        for site in sites:
            site.wait("oldestMs", lambda age: age > 4000)  # by then the route has lost the broker
        arrive(rocketmq4, topic, [b"from the first"])

        # With one node, the queue cannot move before its position is committed again.
        for node in sites[1].nodes[1:]:
            node.stop()
        del sites[1].nodes[1:]
        shutil.rmtree(store)
        (tmp_path / "flushed").rename(store)
        offsets = {
            f"{to}@{site.group}": {0: offset, 1024: 1}
            for site in sites
            for to, offset in ((topic, 52), (refilled, 51))
        }
        (store / "config" / "consumerOffset.json").write_text(json.dumps({"offsetTable": offsets}))
        second.start()
        for site in sites:
            site.nodes[0].await_log("is beyond the end")
        arrive(second, topic, [b"new"])
        second.put(refilled, numbered("at a used offset ", 3))
        for site in sites:
            site.change("refilled", paused=False)
            assert site.take(3) == numbered("at a used offset ", 3)
            await_rule(site.nodes[0], "down", oldestMs=0, backlog=0)
    finally:
        second.stop()


def test_a_quiet_rule_follows_the_route(rocketmq4, make_node):
    quiet, busy, names = rocketmq4.topic(), rocketmq4.topic(), rocketmq4.name_server
    rules = [{"id": q, "type": "outbound", "topic": q, "queue": q, **FAST} for q in (quiet, busy)]
    node = make_node({"rocketmq": rocketmq4.section(), "rules": rules})
    device = Wire.open(node.port, "sensor", 5)
    for topic in (quiet, busy):
        device.publish_acked(topic, "before")
        await_rule(node, topic, sent=1)
        rocketmq4.topic(topic, perm=4)
        wait_until(lambda t=topic: b'"perm":4' in rocketmq4.call(105, b"", names, topic=t)[2])

    def busy_rule_knows():
        device.publish_acked(busy, "meanwhile")
        return node.api.rule(busy)["state"] == "misconfigured"

    wait_until(busy_rule_knows, every=0.5)
    device.publish_acked(quiet, "after")
    await_rule(node, quiet, state="misconfigured", sent=1, lag=1)
