"""Rules with rocketmq.name_servers, against RocketMQ 4.9.7 and against RocketMQ 5's broker."""

import signal
import time

import pytest

from kit import scenarios
from kit.certificates import Authority
from kit.deployment import both_clusters
from kit.java_clients import Backend
from kit.node import MANY_REACTORS, free_ports, wait_until
from kit.operator import reload, rewrite
from kit.proxy import Proxy
from kit.rocketmq4 import ADMIN, MESSAGE_BYTES_MAX, STRANGER, RocketMQ4
from kit.rules import FAST, await_rule, check, command, visible_text
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(600)]


def outbound(queue, **more):
    return {"id": "up", "type": "outbound", "topic": "up", "queue": queue, **FAST, **more}


def inbound(queue, group, **more):
    keys = {"id": "down", "type": "inbound", "topic": "down", "queue": queue, "group": group}
    return {**keys, **FAST, **more}


def subscriber(node):
    device = Wire.open(node.port, "subscriber", 5)
    device.subscribe("down/#", 1)
    return device


def take(device, count):
    return [device.take(90).payload for _ in range(count)]


def take_all(device, expected):
    """Duplicates are allowed, and nothing else."""
    got = set()
    while got != set(expected):
        got.add(device.take(90).payload)
        assert got <= set(expected)


def numbered(prefix, count):
    return [f"{prefix}{n}".encode() for n in range(count)]


def await_error(node, rule, state, text):
    wait_until(
        lambda: (r := node.api.rule(rule))["state"] == state and text in r["lastError"],
        90,
        lambda: f"{state} and {text} in {node.api.rule(rule)}",
    )


def apply(node, **sections):
    rewrite(node, **sections)
    status, answer = reload(node)
    assert status == 200, answer


class Reading:
    """A node whose rule `down` reads a topic with one queue, and a subscriber."""

    def __init__(self, server, make_node, before=()):
        self.server, self.topic, self.group = server, server.topic(queues=1), server.group()
        if before:
            self.put(before)
        self.node = make_node(
            {"rocketmq": server.section(), "rules": [inbound(self.topic, self.group)]}
        )
        self.device = subscriber(self.node)
        server.await_members(self.group, 1)

    def put(self, bodies):
        self.server.put(self.topic, bodies)

    def passes(self, bodies):
        self.put(bodies)
        assert take(self.device, len(bodies)) == bodies
        await_rule(self.node, "down", lag=0)

    def pause(self, paused=True):
        apply(self.node, rules=[inbound(self.topic, self.group, paused=paused)])
        self.server.await_members(self.group, 0 if paused else 1)


def test_a_backend_on_the_official_client_needs_no_change(rocketmq4, make_node, uid):
    up, down, group = rocketmq4.topic(), rocketmq4.topic(), rocketmq4.group()
    rules = [
        outbound(up),
        outbound(up, id="packed", topic="packed", format="envelope"),
        {"id": "presence", "type": "status", "group": "GID_presence", "queue": up},
        inbound(down, group),
    ]
    node = make_node({"rocketmq": rocketmq4.section(), "rules": rules})
    backend = Backend(rocketmq4, "Remoting")
    try:
        rocketmq4.await_members(group, 1)
        scenarios.outbound_message(node, backend, uid, "up", up)
        scenarios.outbound_envelope(node, backend, uid, "packed", up)
        scenarios.status(node, backend, uid, "GID_presence", up)
        scenarios.inbound(node, backend, uid, "down", down)
        scenarios.inbound_p2p(node, backend, uid, "down", down)
        device, large = subscriber(node), b"the client compresses this " * 1000
        backend.send(down, large, {})
        assert take(device, 1) == [large]
        assert max(len(m.body) for m in rocketmq4.messages(down)) < 1000
        scenarios.request_and_response(node, backend, uid, "up", up, "down", down)
    finally:
        backend.close()


def check_batches_and_order(server, node, topic):
    """A backlog of several devices, so that it is sent in batches."""
    devices = {f"device{n}": numbered(f"{n}:", 30) for n in range(12)}
    for name, payloads in devices.items():
        device = Wire.open(node.port, name, 5)
        for n, payload in enumerate(payloads):
            device.publish(f"up/{n % 3}/{name}", payload, 1)
        for _ in payloads:
            device.expect("puback")
    apply(node, rules=[{**rule, "paused": False} for rule in node.config["rules"]])
    await_rule(node, "up", sent=360, deadLetters=0)
    wait_until(lambda: len(server.messages(topic)) >= 360, 60, "the broker's index")
    stored = server.messages(topic)
    assert len({m.properties["UNIQ_KEY"] for m in stored}) == 360
    assert len({m.queue for m in stored}) > 1
    for name, payloads in devices.items():
        own = [m for m in stored if m.properties["clientId"] == name]
        assert [m.body for m in own] == payloads
        assert len({m.queue for m in own}) == 1
        names = ("KEYS", "__SHARDINGKEY", "topic", "TAGS")
        assert {tuple(m.properties[n] for n in names) for m in own} == {
            (name, name, f"up/{n}/{name}", "MQTT_COMMON") for n in range(3)
        }


def test_batches_keep_each_messages_properties_and_each_devices_order(rocketmq4, make_node):
    topic = rocketmq4.topic()
    rule = outbound(topic, order="device", paused=True, in_flight_max=2)
    node = make_node(MANY_REACTORS | {"rocketmq": rocketmq4.section(), "rules": [rule]})
    check_batches_and_order(rocketmq4, node, topic)


def test_a_busy_queue_does_not_starve_an_older_backlog(rocketmq4, make_node):
    topic, group = rocketmq4.topic(queues=2), rocketmq4.group()
    config = {"rocketmq": rocketmq4.section(), "limits": {"queue_messages_max": 64}}
    node = make_node(config | {"rules": [inbound(topic, group)]})
    rocketmq4.await_members(group, 1)
    apply(node, rules=[inbound(topic, group, paused=True)])
    rocketmq4.await_members(group, 0)
    for queue, body in [(1, b"older")] * 6 + [(0, b"newer")] * 6:
        rocketmq4.put(topic, [body] * 1000, queue)
    device = subscriber(node)
    apply(node, rules=[inbound(topic, group, messages_per_second_max=1000)])
    # The queues compete only after the rule's window of 4,096 messages has filled.
    assert take(device, 6000)[5000:].count(b"older") > 300


def test_a_body_that_cannot_be_decompressed_stays_a_dead_letter(rocketmq4, make_node):
    reading = Reading(rocketmq4, make_node)
    header = {"a": "test", "b": reading.topic, "c": "TBW102", "d": 4, "e": 0, "g": 1, "h": 0}
    rocketmq4.must(310, b"marked as compressed", **header, f=1, i="WAIT\x01true")
    await_rule(reading.node, "down", deadLetters=1, deadLettersKept=1)
    assert '"count":1' in reading.node.api.call("POST", "/api/v1/rules/down/dead-letters/retry")[1]
    reading.passes([b"next"])
    await_rule(reading.node, "down", deadLetters=2, deadLettersKept=1)
    assert "compressed body" in reading.node.api.dead_letters("down")[0]["reason"]


def test_rocketmq_5_works_without_its_proxy(rocketmq, make_node):
    server = rocketmq
    up, down, group = server.topic(), server.topic(queues=1), f"GID_{time.time_ns()}"
    server.put(down, [b"older than the rule"])
    section = {"name_servers": [f"127.0.0.1:{server.name_server}"], "request_timeout_ms": 30_000}
    rules = [outbound(up, order="device", paused=True, in_flight_max=2), inbound(down, group)]
    node = make_node({"rocketmq": section, "rules": rules})
    device = subscriber(node)
    await_error(node, "down", "misconfigured", "updateSubGroup")
    server.await_members(server.group(group), 1)
    server.put(down, numbered("command", 100))
    assert take(device, 100) == numbered("command", 100)
    wait_until(lambda: server.committed(down, group) == 101, 60, "the commit")
    check_batches_and_order(server, node, up)


def test_a_rejected_message_is_a_dead_letter_with_the_brokers_reason(rocketmq4, make_node):
    topic = rocketmq4.topic()
    node = make_node(
        {
            "rocketmq": rocketmq4.section(),
            "rules": [outbound(topic, order="device", linger_ms=500)],
            "limits": {"packet_bytes_max": 4 * MESSAGE_BYTES_MAX},
        }
    )
    device = Wire.open(node.port, "device", 5)
    for payload in (b"first", b"x" * (MESSAGE_BYTES_MAX + 1), b"", b"last"):
        assert device.publish_acked("up", payload) == 0
    await_rule(node, "up", sent=2, deadLetters=2, deadLettersKept=2, lag=0)
    reasons = " ".join(letter["reason"] for letter in node.api.dead_letters("up"))
    assert "code 13: the message is illegal" in reasons and "empty payload" in reasons
    wait_until(lambda: len(rocketmq4.messages(topic)) >= 2, 60, "the broker's index")
    assert [m.body for m in rocketmq4.messages(topic)] == [b"first", b"last"]


def test_wrong_credentials_and_certificates_name_their_key(rocketmq4, make_node, tmp_path):
    topic, group = rocketmq4.topic(), rocketmq4.group()
    secret = tmp_path / "secret"
    secret.write_text("not-the-secret\n")
    own, other = rocketmq4.authority, Authority(tmp_path, "other")
    good, bad = own.issue("node", "node"), other.issue("node", "node")
    tls = {"ca": str(own.certificate), "certificate": str(good.certificate), "key": str(good.key)}

    def connectors(**more):
        return [{"name": "mq", "rocketmq": rocketmq4.section(**more)}]

    rules = [outbound(topic, connector="mq"), inbound(topic, group, connector="mq")]
    node = make_node({"connectors": connectors(access_key="nobody-key"), "rules": rules})
    device = subscriber(node)
    assert Wire.open(node.port, "device", 5).publish_acked("up", "waits") == 0
    from_file = {"secret_key": "", "secret_key_file": str(secret), "tls": tls}
    for keys, named in [
        ({"access_key": "nobody-key"}, "check rocketmq.access_key"),
        ({"access_key": "", "secret_key": ""}, "set rocketmq.access_key"),
        ({"tls": {**tls, "ca": str(other.certificate)}}, "rocketmq.tls.ca"),
        ({"tls": {"ca": tls["ca"]}}, "rocketmq.tls.certificate"),
        ({"tls": {**tls, "server_name": "other.test"}}, "rocketmq.tls.server_name"),
        (
            {"tls": {**tls, "certificate": str(bad.certificate), "key": str(bad.key)}},
            "rocketmq.tls.certificate",
        ),
        ({"access_key": STRANGER[0], "secret_key": STRANGER[1]}, "permission denied"),
        (from_file, "rocketmq.secret_key_file"),
    ]:
        apply(node, connectors=connectors(**keys))
        for rule in ("up", "down"):
            await_error(node, rule, "misconfigured", named)
    assert "rocketmq.secret_key" in command(node, "rules", "test-connector", "mq", code=1)

    secret.write_text(ADMIN[1] + "\n")
    apply(node)
    command(node, "rules", "test-connector", "mq")
    await_rule(node, "up", state="running", sent=1, deadLetters=0)
    rocketmq4.await_members(group, 1)
    rocketmq4.put(topic, [b"over TLS"])
    while take(device, 1) != [b"over TLS"]:
        pass
    assert ADMIN[1] not in visible_text(node)


def test_a_namespace_prefixes_topics_and_groups_that_are_created_later(rocketmq4, make_node):
    name = f"t{time.time_ns()}"
    section = rocketmq4.section(namespace="MQ_INST_1_a")
    node = make_node({"rocketmq": section, "rules": [outbound(name), inbound(name, "GID_a")]})
    device = subscriber(node)
    await_error(node, "down", "misconfigured", f"-t MQ_INST_1_a%{name}")
    rocketmq4.topic(f"MQ_INST_1_a%{name}")
    await_error(node, "down", "misconfigured", "-g MQ_INST_1_a%GID_a")
    rocketmq4.await_members(rocketmq4.group("MQ_INST_1_a%GID_a"), 1)
    assert Wire.open(node.port, "device", 5).publish_acked("up/x", "there and back") == 0
    assert take(device, 1) == [b"there and back"]


def test_a_new_rule_starts_at_the_end_and_a_restarted_one_does_not(rocketmq4, make_node):
    Reading(rocketmq4, make_node, [b"older than the rule"]).passes([b"new"])

    # The offset is 0, as that of a group that has never run. The next node has no record of it.
    empty = Reading(rocketmq4, make_node)
    empty.node.kill9()
    empty.put([b"while the node was down"])
    node = make_node(
        {"rocketmq": rocketmq4.section(), "rules": [inbound(empty.topic, empty.group, paused=True)]}
    )
    device = subscriber(node)
    apply(node, rules=[inbound(empty.topic, empty.group)])
    assert take(device, 1) == [b"while the node was down"]


def test_a_recreated_topic_is_read_from_its_start(rocketmq4, make_node):
    reading = Reading(rocketmq4, make_node)
    reading.passes(numbered("old", 10))
    reading.pause()
    assert rocketmq4.committed(reading.topic, reading.group) == 10
    rocketmq4.must(215, topic=reading.topic)
    rocketmq4.topic(reading.topic, queues=1)
    reading.put(numbered("new", 3))
    reading.pause(False)
    assert take(reading.device, 3) == numbered("new", 3)
    reading.node.await_log("beyond the end")
    wait_until(lambda: rocketmq4.committed(reading.topic, reading.group) == 3, 60, "the commit")


def test_a_rule_whose_offsets_are_gone_resumes_after_its_last_message(rocketmq4, make_node):
    reading = Reading(rocketmq4, make_node, [b"older than the rule"])

    def loses_offsets(then, recreates_topic=False):
        reading.pause()
        reading.node.stop()
        if recreates_topic:
            rocketmq4.must(215, topic=reading.topic)
            rocketmq4.topic(reading.topic, queues=1)
        reading.put(then)
        rocketmq4.forget_offsets(reading.group)
        warnings = reading.node.log().count("are gone")
        device = subscriber(reading.node.start())
        reading.pause(False)
        assert take(device, len(then)) == then
        await_rule(reading.node, "down", lag=0, taken=len(then))
        wait_until(lambda: reading.node.log().count("are gone") > warnings, 60, "the warning")

    loses_offsets(numbered("before any commit ", 3))
    loses_offsets(numbered("after a commit ", 3))
    loses_offsets(numbered("more than the old topic had ", 20), recreates_topic=True)


@both_clusters
def test_two_nodes_share_the_queues_and_one_takes_over(rocketmq4, deploy):
    topic, other_topic, group = rocketmq4.topic(), rocketmq4.topic(), rocketmq4.group()
    rules = [inbound(topic, group), inbound(other_topic, group, id="same_group")]
    stays, dies = deploy({"rocketmq": rocketmq4.section(), "rules": rules})
    device = subscriber(stays)
    rocketmq4.await_members(group, 4)

    def round_trip(to):
        bodies = numbered(f"{time.time_ns()}:", 4)
        for queue, body in enumerate(bodies):
            rocketmq4.put(to, [body], queue)
        missing = set(bodies)
        while missing:
            missing.discard(device.take(90).payload)

    def each_takes_half():
        before = [node.api.rule("down")["taken"] for node in (stays, dies)]
        round_trip(topic)
        return [node.api.rule("down")["taken"] - 2 for node in (stays, dies)] == before

    wait_until(each_takes_half, 90, "each node reads two queues")
    round_trip(other_topic)
    dies.kill9()
    round_trip(topic)
    round_trip(other_topic)


def test_rules_follow_routes_and_outlive_a_broker_and_a_name_server(rocketmq4, make_node, tmp_path):
    up, down, group = rocketmq4.topic(), rocketmq4.topic(queues=1), rocketmq4.group()
    link, second = Proxy(rocketmq4.name_server), RocketMQ4(tmp_path / "second", rocketmq4)
    ports = [*free_ports(1), link.port]
    servers = [f"127.0.0.1:{port}" for port in ports] + [f"localhost:{rocketmq4.name_server}"]
    rules = [outbound(up, linger_ms=0), inbound(down, group)]
    node = make_node({"rocketmq": rocketmq4.section(name_servers=servers), "rules": rules})
    device, sender, sent = subscriber(node), Wire.open(node.port, "sender", 5), []

    def publish():
        sent.append(b"%d" % len(sent))
        assert sender.publish_acked("up", sent[-1]) == 0

    try:
        publish()
        await_rule(node, "up", sent=1)
        rocketmq4.await_members(group, 1)
        link.close()
        second.start()
        second.group(group)
        second.topic(up)
        second.put(second.topic(down, queues=1), [b"on a new broker"])
        rocketmq4.put(rocketmq4.topic(down, queues=2), [b"in a new queue"], 1)
        take_all(device, [b"on a new broker", b"in a new queue"])
        wait_until(lambda: publish() or second.messages(up), 90, "the new broker is used", 0.3)
        await_rule(node, "up", lag=0)

        second.kill()
        sent.clear()
        earlier = len(rocketmq4.messages(up))
        for _ in range(20):
            publish()
            await_rule(node, "up", lag=0)
        wait_until(lambda: len(rocketmq4.messages(up)) == earlier + 20, 60, "the first has them")
        rocketmq4.put(down, [b"from the first"])
        while take(device, 1) != [b"from the first"]:
            pass
        await_rule(node, "down", state="running")
    finally:
        link.close()
        second.stop()


def test_an_offset_that_retention_has_passed_continues_at_the_oldest(rocketmq4, make_node):
    reading = Reading(rocketmq4, make_node)
    reading.pause()
    reading.put(numbered("deleted", 5))
    filler = rocketmq4.topic()
    for _ in range(5):  # begins another file of the commit log
        rocketmq4.put(filler, [bytes(MESSAGE_BYTES_MAX // 2)])
    reading.put(numbered("kept", 5))
    rocketmq4.configure(fileReservedTime=0, deleteWhen=";".join(map(str, range(24))))
    try:  # a broker begins to delete a minute after its start
        wait_until(
            lambda: rocketmq4.must(31, topic=reading.topic, queueId=0)["offset"] == "5",
            180,
            "retention",
            every=0.5,
        )
    finally:
        rocketmq4.configure(fileReservedTime=72)
    reading.pause(False)
    assert take(reading.device, 5) == numbered("kept", 5)
    reading.node.await_log("retention has deleted 5 unread messages")


def test_a_node_that_was_cut_off_does_not_repeat_what_another_has_read(rocketmq4, make_node):
    reading = Reading(rocketmq4, make_node)
    reading.passes([b"first"])
    wait_until(lambda: rocketmq4.committed(reading.topic, reading.group) == 1, 60, "the commit")
    reading.node.process.send_signal(signal.SIGSTOP)
    try:
        rocketmq4.kill()
        rocketmq4.start()
        reading.put(numbered("read elsewhere", 5))
        where = {"topic": reading.topic, "consumerGroup": reading.group, "queueId": 0}
        rocketmq4.must(15, **where, commitOffset=6)
    finally:
        reading.node.process.send_signal(signal.SIGCONT)
    reading.passes([b"next"])


@pytest.mark.parametrize(
    ("section", "code", "text"),
    [
        ({"name_servers": ["http://MQ_INST_1_a.mq.invalid:80"]}, 0, "-t MQ_INST_1_a%reports\n"),
        ({"name_servers": ["a:9876", "b:9876"]}, 0, "RocketMQ at a:9876, b:9876"),
        ({"name_servers": ["a:9876;b:9876"]}, 2, "one name server in each entry"),
        ({"name_servers": ["a:9876"], "endpoint": "a:8081"}, 2, "cannot be combined"),
        ({"endpoint": "a:8081", "access_key": "k", "secret_key_file": "secret"}, 0, "ok"),
        (
            {"endpoint": "a:8081", "access_key": "k", "secret_key_file": "none"},
            2,
            "secret_key_file",
        ),
        ({"name_servers": ["a:9876"], "secret_key_file": "secret"}, 2, "must be set together"),
    ],
    ids=["hosted", "two", "list", "both", "file", "no_file", "no_key"],
)
def test_the_configuration_check(dunlin_bin, tmp_path, section, code, text):
    (tmp_path / "secret").write_text("secret\n")
    rules = [outbound("reports", order="device")]
    config = {"access": {"anonymous": True}, "rocketmq": section, "rules": rules}
    done = check(dunlin_bin, tmp_path, config)
    assert done.returncode == code and text in done.stdout + done.stderr, done
