"""Rules that the HTTP API makes, changes, pauses, tries and removes."""

import json

import pytest
from kit.deployment import both_clusters
from kit.operator import dunlin, reload, rewrite
from kit.node import free_ports, wait_until
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
KEY = "the-key-of-an-administrator"
HTTP = {"keys": [{"name": "admin", "role": "admin", "secret": KEY}]}
OF_FILE = {"id": "file", "type": "inbound", "topic": "home", "queue": "down"}
UP = {"type": "outbound", "topic": "home", "queue": "up"}


@pytest.fixture
def node(make_node):
    return make_node({"http": HTTP, "rules": [OF_FILE]})


def call(node, method, path, body=None):
    node.api.key = KEY
    status, text = node.api.call(method, f"/api/v1/rules/{path}", body)
    return status, json.loads(text)


def publish(node, payload):
    assert Wire.open(node.port, "lamp", 5).publish_acked("home/lamp", payload) < 0x80


def taken(node, queue):
    return [m.body for m in node.api.queue_drain(queue, "g", bool)]


def test_the_life_of_a_rule(node):
    made = {**UP, "id": "test", "spoolBytesMax": 2**33}  # "test" is a route, too
    assert call(node, "PUT", "test", {**UP, "spool_bytes_max": 2**33}) == (200, made)
    assert call(node, "GET", "test/definition") == (200, made)
    assert {i: r["source"] for i, r in node.api.rules().items()} == {
        "file": "config",
        "test": "api",
    }
    publish(node, "first")
    assert taken(node, "up") == [b"first"]

    assert call(node, "POST", "test/pause")[1]["paused"] is True
    publish(node, "waits")
    node.kill9()
    node.start()
    assert call(node, "GET", "test")[1]["state"] == "paused"
    assert b"waits" not in [m.body for m in node.api.queue_get("up", "g", wait=0)]
    assert call(node, "POST", "test/resume")[0] == 200
    node.api.queue_drain("up", "g", lambda got: b"waits" in [m.body for m in got])

    assert call(node, "PUT", "test", {**made, "queue": "other"})[0] == 200
    rewrite(node, rules=[])
    assert reload(node)[0] == 200
    publish(node, "changed")
    assert taken(node, "other") == [b"changed"]

    assert call(node, "DELETE", "test")[0] == 200
    publish(node, "late")
    assert node.api.queue_get("other", "g", wait=1) == []
    assert call(node, "DELETE", "test")[0] == 404


def test_what_is_wrong_changes_nothing(node):
    for name, rule, status, words in [
        ("a", {**UP, "qeue": "x"}, 400, 'did you mean "queue"'),
        (
            "a",
            {"type": "outbound", "topic": "home"},
            400,
            "the rule: queue: an outbound rule needs",
        ),
        ("a", {**UP, "topic": "home/#"}, 400, "not a parent topic"),
        ("a", {**UP, "inFlightMax": 0}, 400, "in_flight_max"),
        ("a", {**UP, "queue": ["x"]}, 400, "single value"),
        ("a", {**UP, "queue": "down"}, 400, 'the rule "file": queue: makes a loop'),
        ("a", {**UP, "id": "b"}, 400, "id in the body"),
        ("a", [1], 400, "JSON object"),
        ("..%2Fa", UP, 400, "not an id"),
        ("file", UP, 409, node.config_path.name),
    ]:
        got, answer = call(node, "PUT", name, rule)
        assert got == status and words in answer["error"], answer
    assert call(node, "POST", "file/pause")[0] == call(node, "DELETE", "file")[0] == 409
    assert call(node, "POST", "a/pause")[0] == 404
    assert list(node.api.rules()) == ["file"]
    for n in range(100):
        assert call(node, "PUT", f"r{n}", UP)[0] == 200
    assert call(node, "PUT", "more", UP)[0] == 409
    assert call(node, "PUT", "r1", {**UP, "queue": "x"})[0] == 200
    assert call(node, "PUT", "r1", {**UP, "type": "inbound", "queue": "y"})[0] == 409


def test_the_file_wins_and_is_not_read_for_a_rule(node):
    node.config_path.write_text("rules: [{")
    assert call(node, "PUT", "up", UP)[0] == 200
    rewrite(node, rules=[{**OF_FILE, "queue": "up"}])  # the two would make a loop
    assert reload(node)[0] == 200
    assert node.api.rule("up")["state"] == "misconfigured"
    assert "makes a loop" in node.api.get("/api/v1/troubles")[1]
    rewrite(node, rules=[{**UP, "id": "up", "queue": "mine"}])
    assert reload(node)[0] == 200
    assert call(node, "DELETE", "up")[0] == 200
    publish(node, "x")
    assert taken(node, "mine") == [b"x"]


def test_a_trial_tells_what_the_rule_then_does(node):
    def effects(**trial):
        status, answer = call(node, "POST", "test", trial)
        assert status == 200, answer
        return answer["effects"]

    message = {"topic": "home/lamp", "clientId": "lamp", "qos": 1, "payload": "x"}
    (told,) = effects(rule=UP, **message)
    assert effects(**message) == effects(rule=UP, topic="home/p2p/lamp") == []
    assert effects(rule=UP, topic="homes") == []
    call(node, "PUT", "up", UP)
    assert effects(**message) == [{**told, "rule": "up"}]
    publish(node, "x")
    (real,) = node.api.queue_drain(told["queue"], "g", bool)
    assert (real.tag, real.properties) == (told["tag"], told["properties"])
    assert effects(queue="down", properties={"mqttSecondTopic": "/a"})[0]["topic"] == "home/a"
    assert effects(queue="down", properties={"mqttSecondTopic": "/#"})[0]["deadLetter"]
    for wrong in ({}, {"topic": "a/#"}, {"topic": "a", "rule": {"type": "up"}}):
        assert call(node, "POST", "test", wrong)[0] == 400


@both_clusters
def test_every_node_runs_it_and_one_that_was_away_from_its_first_client_on(deploy):
    # RocketMQ is away, so the messages wait in the spools.
    config = {"http": HTTP, "rocketmq": {"endpoint": f"127.0.0.1:{free_ports(1)[0]}"}}
    n1, n2, n3 = deploy(config, count=3)
    n3.stop()
    assert call(n1, "PUT", "up", {**UP, "paused": True})[0] == 200
    wait_until(lambda: call(n2, "GET", "up")[0] == 200, what="n2 runs the rule")
    n3.start()
    for one in (n3, n2, n1):
        publish(one, "x")
        assert call(one, "GET", "up")[1]["taken"] == 1
    assert call(n2, "DELETE", "up")[0] == 200
    wait_until(lambda: call(n3, "GET", "up/definition")[0] == 404, what="n3 knows it")


@both_clusters
def test_a_node_with_only_a_connector_runs_the_rules_of_others(deploy):
    hook = {"name": "hook", "webhook": {"url": f"http://127.0.0.1:{free_ports(1)[0]}/"}}
    n1, n2 = deploy({"http": HTTP, "connectors": [hook]})
    n2.stop()
    n2.config["http"]["keys"] = [{"name": "reader", "role": "viewer", "secret": KEY}]
    n2.start()
    rule = {"type": "outbound", "topic": "home", "connector": "hook"}
    assert call(n1, "PUT", "up", rule)[0] == 200
    wait_until(lambda: call(n2, "GET", "up")[0] == 200, what="n2 runs the rule")


@both_clusters
def test_a_cluster_without_rocketmq_takes_no_rule(deploy):
    status, answer = call(deploy({"http": HTTP})[0], "PUT", "up", UP)
    assert status == 400 and "rocketmq.endpoint" in answer["error"]


def test_check_names_what_rocketmq_needs(make_node):
    node = make_node({"rules": [OF_FILE], "rocketmq": {"endpoint": "127.0.0.1:1"}}, start=False)
    rewrite(node)
    told = dunlin(node, "check")[1]
    assert "DefaultCluster -t down\n" in told and "DefaultCluster -g DUNLIN_file\n" in told
