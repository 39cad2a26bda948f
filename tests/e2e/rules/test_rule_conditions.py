"""rules[].condition: which messages a rule forwards, and what publishers and operators see."""

import json

import pytest

import kit.backends
from kit.backends import start_node
from kit.deployment import DISK, both_clusters, deployments
from kit.mock_backends import MockWebhook
from kit.node import await_equal, wait_until
from kit.rules import FAST, await_rule, change_rule, check, command

pytestmark = pytest.mark.dunlin
backend = kit.backends.backend
QUOTA_EXCEEDED = 0x97
HOT = '{"temp": [{"numeric": [">", 80]}]}'
COLD = '{"temp": [{"numeric": ["<", 0]}]}'
UP = FAST | {"id": "up", "type": "outbound", "topic": "up", "connector": "remote", "condition": HOT}
KEY = "the-key-of-an-administrator"
HTTP = {"keys": [{"name": "admin", "role": "admin", "secret": KEY}]}


@pytest.fixture
def hook():
    with MockWebhook() as server:
        yield server


def report(temp, padding=0):
    return json.dumps({"temp": temp}) + " " * padding


def filtered(node, rule="up"):
    return {
        dict(labels)["reason"]: count
        for (name, labels), count in node.api.metrics().items()
        if name == "dunlin_rule_filtered_total" and ("rule", rule) in labels
    }


def test_a_rule_forwards_what_matches_and_counts_the_rest(deploy, hook):
    node = deploy.single({"connectors": [hook.connector()], "rules": [UP | {"order": "device"}]})
    assert filtered(node) == {"no_match": 0, "not_json": 0, "too_large": 0}
    watcher, device = node.client("watcher"), node.client("device", 5)
    watcher.subscribe("up/#", 1)
    matching = [report(81), "\ufeff" + report(82), report(83) + "\0"]
    others = ["secret", "", "[1]", report(80), report("85"), report(99, 256 << 10)]
    for payload in others + matching:
        assert device.publish_acked("up/7", payload) == 0
        assert watcher.take().payload == payload.encode()

    await_equal(hook.payloads, matching)
    await_rule(node, "up", condition=HOT, taken=3, filtered=6, unreadable=4, refused=0)
    assert filtered(node) == {"no_match": 2, "not_json": 3, "too_large": 1}
    head, row = command(node, "rules").splitlines()
    assert row[head.index("filtered") :].split()[:2] == ["6", "4"]
    node.await_log("rule_payload_unreadable rule=up client_id=device topic=up/7")
    assert "skipped unreadable payloads" in node.api.get("/api/v1/troubles")[1]
    assert node.log().count("rule_payload_unreadable") == 1 and "secret" not in node.log()


@pytest.mark.parametrize("backend", ["embedded", "mosquitto", "kafka", "rocketmq4"], indirect=True)
@deployments(DISK)
def test_every_connector_has_conditions(backend, deploy):
    backend.node_config["rules"][0]["condition"] = HOT
    device = start_node(backend, deploy).client("device", 5)
    assert [device.publish_acked("up/7", report(t)) for t in (20, 90)] == [0, 0]
    received = wait_until(backend.received, 180, "a message in the backend", every=0.3)
    assert {payload for _, _, payload in received} == {report(90).encode()}


def test_each_rule_of_a_topic_applies_its_own_condition(deploy, hook):
    plain = {key: value for key, value in UP.items() if key != "condition"}
    rules = [UP, plain | {"id": "all"}, UP | {"id": "cold", "condition": COLD}]
    node = deploy.single({"connectors": [hook.connector()], "rules": rules})
    device = node.client("device", 5)
    pids = [device.publish("up", report(t), 1) for t in [90, 20, -5, 91] * 25]
    assert [device.expect("puback").reason for _ in pids] == [0] * 100
    await_rule(node, "up", taken=50, filtered=50)
    await_rule(node, "cold", taken=25, filtered=75)
    await_rule(node, "all", taken=100, filtered=0)
    assert filtered(node, "all") == {}


def test_wills_delayed_messages_and_each_qos_are_evaluated(deploy, hook):
    node = deploy.single({"connectors": [hook.connector()], "rules": [UP]})
    device = node.client("device", 5)
    for temp in (20, 90):
        device.publish("up/0", report(temp), 0)
        device.publish_acked("up/2", report(temp), 2)
        device.publish_acked("$delayed/1/up/delayed", report(temp))
        node.client(f"lost-{temp}", will={"topic": "up/will", "payload": report(temp)}).close()
    await_rule(node, "up", taken=4, sent=4, filtered=4)
    assert {m["topic"]: m["payload"] for m in hook.accepted} == {
        f"up/{how}": report(90) for how in ("0", "2", "delayed", "will")
    }


def test_a_changed_condition_does_not_apply_to_the_spool(deploy, hook):
    node = deploy.single({"connectors": [hook.connector()], "rules": [UP | {"paused": True}]})
    device = node.client("device", 5)
    for temp in (-1, 81):
        device.publish_acked("up", report(temp))
    change_rule(node, "up", condition=COLD, paused=False)
    for temp in (82, -2):
        device.publish_acked("up", report(temp))
    await_rule(node, "up", condition=COLD, sent=2, filtered=2)
    assert set(hook.payloads()) == {report(81), report(-2)}


def fill_spool(node):
    filler = node.client("filler", 5)
    for exponent in (17, 14, 11, 8, 0):
        while filler.publish_acked("up", report(90, 2**exponent)) != QUOTA_EXCEEDED:
            pass


@pytest.mark.parametrize("when_blocked", ["refuse", "wait"])
def test_a_full_spool_does_not_affect_filtered_messages(deploy, hook, when_blocked):
    rule = UP | {"paused": True, "spool_bytes_max": "1MiB", "when_blocked": when_blocked}
    node = deploy.single({"connectors": [hook.connector()], "rules": [rule]})
    fill_spool(node)
    assert node.client("modern", 5).publish_acked("up", report(20)) == 0
    device = node.client("device")

    def gates():
        return [n for (name, _), n in node.api.metrics().items() if "gate_waiting_pub" in name]

    wait_until(gates, what="the rule's gate")
    for payload in (report(20), "no JSON"):
        device.publish_acked("up", payload)
    pids = [device.publish("up", report(t), 1) for t in (21, 95, 22)]
    assert device.expect("puback").pid == pids[0]
    await_equal(gates, [1])
    device.expect_nothing()

    change_rule(node, "up", paused=False)
    assert [device.expect("puback").pid for _ in pids[1:]] == pids[1:]
    wait_until(lambda: report(95) in hook.payloads(), what="the message that has waited")
    await_rule(node, "up", filtered=5)


@both_clusters
def test_a_stored_condition_applies_on_all_nodes(deploy, hook):
    near, far = deploy({"http": HTTP, "connectors": [hook.connector()]})
    keys = ["type=outbound", "topic=up", "connector=remote", f"condition={HOT}"]
    command(near, "rules", "create", "up", *keys)
    far.api.key = KEY
    wait_until(far.api.rules, what="the rule on the other node")
    for node in (near, far):
        device = node.client("device", 5)
        assert [device.publish_acked("up", p) for p in ("x", report(20), report(90))] == [0] * 3

    def counts():
        (rule,) = json.loads(command(near, "rules", "--json"))["rules"]
        return rule["taken"], rule["filtered"], rule["unreadable"]

    await_equal(counts, (2, 4, 2))

    command(far, "rules", "change", "up", "condition=")
    device.publish_acked("up", "anything")
    await_equal(lambda: sorted(hook.payloads()), ["anything", report(90), report(90)])


def test_rules_test_explains_a_condition(deploy, hook):
    node = deploy.single({"http": HTTP, "connectors": [hook.connector()], "rules": [UP]})
    stored = ["type=outbound", "topic=up", "connector=remote", f"condition={COLD}"]
    command(node, "rules", "create", "cold", *stored)

    def test(payload, *more):
        return command(node, "rules", "test", "--topic", "up", "--payload", payload, *more)

    result = json.loads(test(report(90), "--json"))
    assert [e["rule"] for e in result["effects"]] == ["up"]
    assert result["filtered"] == [{"rule": "cold", "reason": "no_match", "detail": "temp is 90"}]
    assert "filtered (not_json): the payload is not valid JSON" in test("hot")
    assert "filtered (no_match): temp is missing" in test("{}", *stored)
    assert "no rule matches" in command(node, "rules", "test", "--topic", "other")


WRONG = [
    (UP | {"condition": '{"a": {"b": [1, {"regex": "x"}]}}'}, "a.b[1].regex is not an operator"),
    (UP | {"condition": '{"a": [1}'}, "is not valid JSON at byte 9"),
    (UP | {"condition": json.loads(HOT)}, "must be a string that contains JSON"),
    (
        {"id": "up", "type": "status", "group": "G", "connector": "remote", "condition": HOT},
        "has no meaning for a status rule",
    ),
    (
        {"id": "up", "type": "inbound", "topic": "a", "queue": "a", "condition": HOT},
        "has no meaning for an inbound rule",
    ),
    (
        {"id": "up", "type": "outbound", "topics": ["$SYS/receipts/#"], "queue": "a"}
        | {"condition": HOT},
        "does not apply to receipts",
    ),
]


def test_a_wrong_condition_is_rejected_with_its_place(make_node, dunlin_bin, hook, tmp_path):
    config = {"connectors": [hook.connector()], "commands": {"enabled": True}}
    node = make_node(config | {"http": HTTP})
    node.api.key = KEY
    for rule, error in WRONG:
        done = check(dunlin_bin, tmp_path, config | {"rules": [rule]})
        assert done.returncode == 2 and f"rules.0.condition: {error}" in done.stderr, done.stderr
        status, body = node.api.call("PUT", "/api/v1/rules/up", rule)
        assert status == 400 and f"condition: {error}" in json.loads(body)["error"]

    several_lines = UP | {"condition": json.dumps(json.loads(HOT), indent="\t") + "\n"}
    assert check(dunlin_bin, tmp_path, config | {"rules": [several_lines]}).returncode == 0
