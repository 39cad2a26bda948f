"""The Kafka connector against a real Kafka. What all connectors promise is in
test_connectors_contract.py.
"""

import ctypes
import json
import time

import pytest
from kafka import KafkaConsumer, OffsetAndMetadata, TopicPartition
from kafka.partitioner.default import murmur2

from kit.clients import Paho, publish_properties
from kit.deployment import both_clusters
from kit.kafka import PARTITIONS, PASSWORD, USER
from kit.node import wait_until
from kit.rules import FAST, await_rule, change_rule, check, command, visible_text

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(300)]


def up(queue, **more):
    return {
        "id": "up",
        "type": "outbound",
        "connector": "remote",
        "topics": ["a/#"],
        "queue": queue,
        **FAST,
        **more,
    }


def down(queue, **more):
    return {
        "id": "down",
        "type": "inbound",
        "connector": "remote",
        "topic": "cmd",
        "queue": queue,
        "group": f"g.{queue}",
        **FAST,
        **more,
    }


def test_records_in_both_directions_and_status_events(make_node, kafka):
    out, back, events = kafka.topic(), kafka.topic(), kafka.topic()
    kafka.put(back, [b"before the group existed"])
    node = make_node(
        {
            "connectors": [kafka.connector()],
            "rules": [
                up(out),
                down(back),
                {
                    "id": "online",
                    "type": "status",
                    "connector": "remote",
                    "clients": ["*"],
                    "queue": events,
                },
            ],
        }
    )
    await_rule(node, "down", state="running")
    wait_until(lambda: kafka.has_positions(f"g.{back}"), 60, "committed start positions")
    with Paho(node.port, 'dé "1"', 5) as c:
        c.subscribe("cmd/#", 1)
        c.publish(
            "a/b c",
            b"\xff\x00",
            1,
            True,
            publish_properties(
                ResponseTopic="cmd/re",
                CorrelationData=b"\x00\x01",
                ContentType="x/y",
                UserProperty=[("k", 'v"\\')],
            ),
        )
        c.publish("a", b"", 0)
        await_rule(node, "up", sent=2)
        full, empty = sorted(kafka.records(out), key=lambda r: not r.value)
        headers = dict(full.headers)
        assert headers.pop("messageId") != dict(empty.headers)["messageId"]
        assert json.loads(headers.pop("mqtt5UserProperty")) == [{"key": "k", "value": 'v"\\'}]
        assert headers == {
            "topic": b"a/b c",
            "mqttSecondTopic": b"/b c",
            "clientId": 'dé "1"'.encode(),
            "qoslevel": b"1",
            "mqttRetain": b"true",
            "mqtt5ContentType": b"x/y",
            "mqtt5ResponseTopic": b"cmd/re",
            "mqtt5CorrelationData": b"\x00\x01",
        }
        assert (full.key, full.value, empty.value) == ('dé "1"'.encode(), b"\xff\x00", b"")
        assert full.partition == (murmur2(full.key) & 0x7FFFFFFF) % PARTITIONS

        kafka.put(back, [b"bad"], 0, mqttSecondTopic=b"/#", long=b"x" * 70_000)
        kafka.put(
            back,
            [b"reply"],
            0,
            mqttSecondTopic=b"/re",
            mqtt5CorrelationData=b"\x00\x01",
            mqtt5ResponseTopic=b"a/more",
        )
        m = c.get()
        assert (m.topic, m.payload, m.properties.CorrelationData, m.properties.ResponseTopic) == (
            "cmd/re",
            b"reply",
            b"\x00\x01",
            "a/more",
        )
    await_rule(node, "down", deadLetters=1, deadLettersKept=1)
    assert [
        (d["body"], "mqttSecondTopic" in d["reason"]) for d in node.api.dead_letters("down")
    ] == [("bad", True)]
    assert node.api.call("POST", "/api/v1/rules/down/dead-letters/retry")[0] == 200
    await_rule(node, "down", deadLetters=2, deadLettersKept=1)
    assert len(kafka.records(back)) == 3  # the retry has not written to Kafka
    await_rule(node, "online", sent=3)
    assert [
        (json.loads(r.value)["eventType"], dict(r.headers)["eventType"])
        for r in kafka.records(events)
    ] == [(kind, kind.encode()) for kind in ("connect", "disconnect", "tcpclean")]


def test_only_the_refused_records_become_dead_letters(make_node, kafka):
    topic = kafka.topic(max_message_bytes="5000")
    node = make_node({"connectors": [kafka.connector()], "rules": [up(topic, linger_ms=200)]})
    payloads = [b"x" * 6000 if n in (7, 30) else b"%d" % n for n in range(60)]
    with Paho(node.port, "d", 5) as c:
        for payload in payloads:
            c.publish_soon("a/x", payload, 1)
        await_rule(node, "up", sent=58, deadLetters=2, lag=0)
    assert sorted(r.value for r in kafka.records(topic)) == sorted(
        p for p in payloads if len(p) < 6000
    )
    assert "too large" in node.api.dead_letters("up")[0]["reason"]


def test_a_wrong_password_and_a_missing_topic_are_reported_and_lose_nothing(
    make_node, kafka, tmp_path
):
    (tmp_path / "password").write_text("not-the-password\n")
    connector = kafka.connector(
        bootstrap_servers=kafka.tls_address,
        tls={"ca": str(kafka.authority.certificate)},
        sasl={"username": USER, "password_file": str(tmp_path / "password")},
    )
    untrusted = {
        **kafka.connector(bootstrap_servers=kafka.tls_address, tls={}),
        "name": "untrusted",
    }
    node = make_node(
        {
            "connectors": [connector, untrusted],
            "rules": [up("late"), down(kafka.topic())],
            "log": {"level": "debug"},
        }
    )
    with Paho(node.port, "d", 5) as c:
        c.publish("a/x", "kept", 1)
    for rule in ("up", "down"):
        assert "kafka.sasl.password" in await_rule(node, rule, state="misconfigured")["lastError"]
    assert "kafka.tls" in command(node, "rules", "test-connector", "untrusted", code=1)
    assert "not-the-password" not in visible_text(node)
    (tmp_path / "password").write_text(PASSWORD + "\n")
    command(node, "reload")
    wait_until(
        lambda: "create the topic" in node.api.rule("up")["lastError"], 60, "the missing topic"
    )
    assert 'topic "late"' in command(node, "rules", "test-connector", "remote", code=1)
    kafka.topic("late")
    await_rule(node, "up", sent=1, state="running")
    await_rule(node, "down", state="running")
    assert command(node, "rules", "test-connector", "remote") == "ok\n"
    assert [r.value for r in kafka.records("late")] == [b"kept"]


def test_missing_tls_or_sasl_names_the_key(make_node, kafka):
    trusted = {"tls": {"ca": str(kafka.authority.certificate)}}
    connectors = [
        kafka.connector(bootstrap_servers=kafka.tls_address, **more) | {"name": name}
        for name, more in [("tls", {}), ("sasl", trusted)]
    ]
    topic = kafka.topic()
    rules = [up(topic, id=name, connector=name) for name in ("tls", "sasl")]
    node = make_node({"connectors": connectors, "rules": rules})
    with Paho(node.port, "d", 5) as c:
        c.publish("a/x", "kept", 1)
    for name in ("tls", "sasl"):
        assert f"kafka.{name}" in await_rule(node, name, state="misconfigured")["lastError"]


def test_a_paused_rule_gives_up_its_partitions_and_a_backlog_keeps_its_order(make_node, kafka):
    topic = kafka.topic()
    config = {
        "connectors": [kafka.connector()],
        "rules": [down(topic)],
        "limits": {"queue_messages_max": 10_000},
    }
    first = make_node(config)
    wait_until(lambda: kafka.has_positions(f"g.{topic}"), 60, "committed start positions")
    first.config["rules"] = [down(topic, paused=True)]
    first.config_path.write_text(json.dumps(first.config))
    command(first, "reload")
    backlog = [b"%d" % n for n in range(5000)]  # more than the window holds
    kafka.put(topic, backlog, 1)
    second = make_node({**config, "rules": [down(topic, paused=True)]})
    with Paho(second.port, "d", 5) as c:
        c.subscribe("cmd", 1)
        second.config["rules"] = [down(topic)]
        second.config_path.write_text(json.dumps(second.config))
        command(second, "reload")
        assert [m.payload for m in c.get_many(len(backlog), 60)] == backlog


def test_an_added_partition_is_read_from_its_beginning(make_node, kafka):
    topic = kafka.topic()
    kafka.put(topic, [b"before the group existed"], 0)
    node = make_node({"connectors": [kafka.connector()], "rules": [down(topic)]})
    wait_until(lambda: kafka.has_positions(f"g.{topic}"), 60, "committed start positions")

    def set_paused(paused):
        node.config["rules"] = [down(topic, paused=paused)]
        node.config_path.write_text(json.dumps(node.config))
        command(node, "reload")

    set_paused(True)  # so that the record certainly precedes the assignment
    wait_until(lambda: kafka.group_state(f"g.{topic}") == "Empty", 60, "an empty group")
    kafka.admin().create_partitions({topic: PARTITIONS + 1})
    kafka.producer.close()  # it has cached the number of partitions
    kafka.producer = None
    kafka.put(topic, [b"early"], PARTITIONS)
    with Paho(node.port, "d", 5) as c:
        c.subscribe("cmd", 1)
        set_paused(False)
        assert c.get(30).payload == b"early"
    await_rule(node, "down", taken=1, sent=1)


@both_clusters
def test_a_new_group_of_several_nodes_reads_no_old_records(deploy, kafka):
    topic = kafka.topic()
    for partition in range(PARTITIONS):
        kafka.put(topic, [b"old"], partition)
    nodes = deploy({"connectors": [kafka.connector()], "rules": [down(topic)]})
    wait_until(lambda: kafka.has_positions(f"g.{topic}"), 60, "committed start positions")
    with Paho(nodes[0].port, "d", 5) as c:
        c.subscribe("cmd", 1)
        for partition in range(PARTITIONS):
            kafka.put(topic, [b"new"], partition)
        assert [m.payload for m in c.get_many(PARTITIONS, 60)] == [b"new"] * PARTITIONS


def test_a_rule_resumes_and_warns_when_its_offsets_are_gone_or_out_of_range(deploy, kafka):
    topic = kafka.topic()
    group, config = f"g.{topic}", {"connectors": [kafka.connector()], "rules": [down(topic)]}
    kafka.put(topic, [b"before the rule"], 1)
    (node,) = deploy(config, count=1)
    wait_until(lambda: kafka.has_positions(group), 60, "committed start positions")

    def pause():
        change_rule(node, "down", paused=True)
        wait_until(lambda: kafka.group_state(group) == "Empty", 60, "an empty group")

    with Paho(node.port, "d", 5) as c:
        c.subscribe("cmd", 1)
        kafka.put(topic, [b"read"], 0)
        assert c.get(60).payload == b"read"
        await_rule(node, "down", sent=1, lag=0)
        pause()
        for partition in range(PARTITIONS):
            kafka.put(topic, [b"unread"], partition)
        kafka.admin().delete_groups([group])
        change_rule(node, "down", paused=False)
        assert [m.payload for m in c.get_many(PARTITIONS, 60)] == [b"unread"] * PARTITIONS
        assert "are gone" in await_rule(node, "down", sent=1 + PARTITIONS, lag=0)["lastError"]
        pause()
        other = KafkaConsumer(bootstrap_servers=kafka.address, group_id=group)
        other.commit({TopicPartition(topic, 0): OffsetAndMetadata(1000, "", -1)})
        other.close(autocommit=False)
        change_rule(node, "down", paused=False)
        assert [m.payload for m in c.get_many(2, 60)] == [b"read", b"unread"]
    wait_until(lambda: "out of range" in node.log(), what="a warning")

    def committed():
        return kafka.admin().list_group_offsets(group)[group][TopicPartition(topic, 0)].offset

    wait_until(lambda: committed() == 2, what="a commit of the lower offset")


def test_the_key_is_chosen_idempotence_is_optional_and_a_stale_record_blocks_nothing(
    make_node, kafka
):
    topic = kafka.topic(message_timestamp_before_max_ms="4000")
    connector = kafka.connector(properties=["enable.idempotence=false"])
    node = make_node(
        {"connectors": [connector], "rules": [up(topic, record_key="topic", paused=True)]}
    )
    with Paho(node.port, "d", 5) as c:
        c.publish("a/b", "stale", 1)
        time.sleep(4.1)
        change_rule(node, "up", paused=False)
        await_rule(node, "up", deadLetters=1)
        c.publish("a/b", "fresh", 1)
    await_rule(node, "up", sent=1, lag=0)
    assert [(r.key, r.value) for r in kafka.records(topic)] == [(b"a/b", b"fresh")]


@pytest.fixture
def mock_kafka():
    """librdkafka's mock cluster, which can fail single requests: its address, and
    fail_once(API key, error code).
    """
    library, pointer = ctypes.CDLL("librdkafka.so.1"), ctypes.c_void_p
    library.rd_kafka_new.restype = library.rd_kafka_mock_cluster_new.restype = pointer
    library.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p
    client = pointer(library.rd_kafka_new(0, None, None, ctypes.c_size_t(0)))
    cluster = pointer(library.rd_kafka_mock_cluster_new(client, 1))
    library.rd_kafka_mock_topic_create(cluster, b"t", PARTITIONS, 1)
    yield (
        library.rd_kafka_mock_cluster_bootstraps(cluster).decode(),
        lambda key, code: library.rd_kafka_mock_push_request_errors(
            cluster, key, ctypes.c_size_t(1), code
        ),
    )
    library.rd_kafka_mock_cluster_destroy(cluster)
    library.rd_kafka_destroy(client)


@pytest.mark.parametrize("api_key", [9, 2, 8], ids=["OffsetFetch", "ListOffsets", "OffsetCommit"])
def test_a_failure_to_set_the_start_offsets_is_reported_and_retried(make_node, mock_kafka, api_key):
    address, fail_once = mock_kafka
    fail_once(api_key, 29)  # TOPIC_AUTHORIZATION_FAILED, which librdkafka does not retry
    section = {"bootstrap_servers": address, "properties": ["session.timeout.ms=6000"]}
    node = make_node({"connectors": [{"name": "remote", "kafka": section}], "rules": [down("t")]})
    assert "start offsets" in await_rule(node, "down", state="misconfigured")["lastError"]
    await_rule(node, "down", state="running")


def test_a_refused_producer_id_is_a_misconfiguration(make_node, mock_kafka):
    address, fail_once = mock_kafka
    for _ in range(100):
        fail_once(22, 31)  # InitProducerId: CLUSTER_AUTHORIZATION_FAILED
    connector = {"name": "remote", "kafka": {"bootstrap_servers": address}}
    node = make_node({"connectors": [connector], "rules": [up("t")]})
    with Paho(node.port, "d", 5) as c:
        c.publish("a/x", "kept", 1)
    assert "enable.idempotence" in await_rule(node, "up", state="misconfigured")["lastError"]
    node.config["connectors"][0]["kafka"]["properties"] = ["enable.idempotence=false"]
    node.config_path.write_text(json.dumps(node.config))
    command(node, "reload")
    await_rule(node, "up", sent=1)


def test_a_node_stops_between_joining_the_group_and_its_first_assignment(make_node, mock_kafka):
    address, fail_once = mock_kafka
    for _ in range(100):
        fail_once(14, 27)  # SyncGroup: REBALANCE_IN_PROGRESS
    section = {"bootstrap_servers": address, "properties": ["debug=protocol"]}
    connector = {"name": "remote", "kafka": section}
    node = make_node({"log": {"level": "debug"}, "connectors": [connector], "rules": [down("t")]})
    wait_until(lambda: "SyncGroupResponse" in node.log(), what="a failed assignment")
    assert node.terminate() == 0


@pytest.mark.parametrize(
    "section, rule, key",
    [
        ({"bootstrap_servers": "kafka"}, {}, "connectors.0.kafka.bootstrap_servers"),
        ({"properties": ["topic.acks=1"]}, {}, "connectors.0.kafka.properties"),
        ({"properties": ["plugin.library.paths=hidden"]}, {}, "connectors.0.kafka.properties"),
        ({"properties": ["linger.ms=hidden"]}, {}, "connectors.0.kafka.properties"),
        ({"sasl": {"username": "u"}}, {}, "connectors.0.kafka.sasl.password"),
        ({}, {"record_key": "topic", "order": "device"}, "rules.0.record_key"),
        ({}, {"queue": "^.*"}, "rules.0.queue"),
        ({}, {"format": "envelope"}, "rules.0.format"),
    ],
)
def test_check_names_the_wrong_key(dunlin_bin, tmp_path, section, rule, key):
    connector = {
        "name": "remote",
        "kafka": {"bootstrap_servers": "127.0.0.1:1, 127.0.0.1:2", **section},
    }
    done = check(
        dunlin_bin, tmp_path, {"connectors": [connector], "rules": [{**up("a.b"), **rule}]}
    )
    assert done.returncode == 2 and key + ":" in done.stderr and "hidden" not in done.stderr, (
        done.stderr
    )


def test_check_warns_of_scram_with_an_old_librdkafka(dunlin_bin, tmp_path):
    sasl = {"mechanism": "scram_sha_256", "username": "u", "password": "p"}
    done = check(
        dunlin_bin,
        tmp_path,
        {
            "connectors": [
                {"name": "k", "kafka": {"bootstrap_servers": "127.0.0.1:1", "sasl": sasl}}
            ]
        },
    )
    is_old = ctypes.CDLL("librdkafka.so.1").rd_kafka_version() < 0x02060100
    assert done.returncode == 0 and ("2.6.1" in done.stdout + done.stderr) == is_old, done
