"""Listing, searching, retrying and deleting dead letters, also those of a removed rule."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from kit.api_keys import OPERATOR, VIEWER, with_keys
from kit.deployment import POSTGRESQL, both_clusters, deployments
from kit.mock_backends import MockWebhook
from kit.node import await_equal, wait_until
from kit.receipts import reload
from kit.rules import FAST, await_rule, command, publish_all
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
UP = {"id": "up", "type": "outbound", "connector": "remote", "topics": ["up/#"], **FAST}
DOWN = {"id": "down", "type": "inbound", "queue": "down", "topic": "home"}
LETTERS = "/api/v1/rules/up/dead-letters"


@pytest.fixture
def hook():
    with MockWebhook() as server:
        yield server


def start(deploy, hook):
    return deploy({"connectors": [hook.connector()], "rules": [UP]})


def make_letters(nodes, hook, payloads):
    hook.answer = lambda payloads: 400
    publish_all(Wire.open(nodes[0].port, "lock", 5), "up/x", payloads)
    for node in nodes:
        await_rule(node, "up", deadLettersKept=len(payloads), lag=0)
    hook.answer = lambda payloads: 200


def test_a_viewer_reads_no_payload_that_a_webhook_echoes(deploy, hook):
    node = deploy.single(with_keys() | {"connectors": [hook.connector()], "rules": [UP]})
    node.api.key = OPERATOR
    hook.explanation = b"cannot parse pin-1234"
    make_letters([node], hook, ["pin-1234"])
    for path in (LETTERS, "/api/v1/rules", "/api/v1/rules/up?cluster=true"):
        node.api.key = OPERATOR
        assert "cannot parse pin-1234" in node.api.get(path)[1]
        node.api.key = VIEWER
        seen = node.api.get(path)[1]
        assert "HTTP 400" in seen and "pin-1234" not in seen
    assert json.loads(node.api.get(LETTERS + "?contains=pin-12")[1])["deadLetters"] == []
    assert len(json.loads(node.api.get(LETTERS + "?contains=up/x")[1])["deadLetters"]) == 1


def test_concurrent_retries_deliver_each_once(deploy, hook):
    nodes = start(deploy, hook)
    callers, sent = (nodes * 6)[:6], []
    for turn in range(3):
        payloads = [f"{turn}-{n}" for n in range(5)]
        make_letters(nodes, hook, payloads)
        with ThreadPoolExecutor(len(callers)) as pool:
            said = list(pool.map(lambda n: n.api.call("POST", LETTERS + "/retry?max=2"), callers))
        assert sorted(json.loads(text)["count"] for _, text in said) == [0, 0, 0, 1, 2, 2]
        for node in nodes:
            await_rule(node, "up", deadLettersKept=0, lag=0)
        sent += payloads
        assert sorted(hook.payloads()) == sent


@deployments(POSTGRESQL)
def test_a_retry_waits_for_that_of_another_node_until_it_is_expelled(deploy, hook):
    first, second = nodes = start(deploy, hook)
    make_letters(nodes, hook, ["1"])
    deploy.database.sql(
        "INSERT INTO dunlin.dead_letter_retry"
        f" SELECT 'up', id FROM dunlin.node WHERE name = '{first.config['node']['name']}'"
    )
    status, text = second.api.call("POST", LETTERS + "/retry", timeout=60)
    assert status == 503 and "another retry" in text
    first.kill9()
    wait_until(lambda: second.api.call("POST", LETTERS + "/retry", timeout=60)[0] == 200, 60)
    await_equal(hook.payloads, ["1"])


@both_clusters
def test_the_command_line_counts_the_letters_of_all_nodes(deploy, hook):
    nodes = start(deploy, hook)
    make_letters(nodes[:1], hook, ["a", "b"])
    for node in nodes:
        await_equal(lambda n=node: command(n, "dead-letters", "list").split()[-1], "2")


def test_the_command_line_lists_searches_retries_and_deletes(deploy):
    node = deploy.single(with_keys() | {"rules": [DOWN | {"unroutable": "dead_letter"}]})
    node.api.key = OPERATOR
    assert command(node, "dead-letters", "list") == "there are no dead letters\n"
    bodies = [f"body-{n}." for n in range(1100)]  # more than a page
    node.api.queue_put_many("down", bodies, {"mqttSecondTopic": "/all"})
    await_rule(node, "down", deadLettersKept=1100, lag=0)
    node.api.queue_put("down", "pin-1234", {"mqttSecondTopic": "/door", "qoslevel": "9"})
    await_rule(node, "down", deadLettersKept=1101, lag=0)

    def found(*words):
        text = command(node, "dead-letters", "list", "down", "--json", "--max", "2000", *words)
        return [letter["body"] for letter in json.loads(text)["deadLetters"]]

    assert command(node, "dead-letters", "list").split()[-3:] == ["down", "running", "1101"]
    assert sorted(found()) == sorted([*bodies, "pin-1234"])
    for text in ("/DOOR", "not 0, 1 or 2", "pin-12"):
        assert found("--contains", text) == ["pin-1234"]
    assert len(found("--contains", "no device")) == 1100 and found("--contains", "absent") == []
    shown = command(node, "dead-letters", "list", "down", "--contains", "door")
    assert "mqttSecondTopic=/door" in shown and "qoslevel is not" in shown
    assert "raise --max" in command(node, "dead-letters", "list", "down", "--max", "1")
    assert "no rule" in command(node, "dead-letters", "list", "other", code=1)

    node.api.key = VIEWER
    assert node.api.get("/api/v1/rules/down/dead-letters?from=x")[0] == 400
    last = "/api/v1/rules/down/dead-letters?from=1050&contains="
    seen = node.api.get(last + "down")[1]
    assert '"qoslevel is not 0, 1 or 2"' in seen and "door" not in seen
    for hidden in ("pin-12", "door"):
        assert json.loads(node.api.get(last + hidden)[1]) == {"deadLetters": [], "next": ""}

    assert command(node, "dead-letters", "retry", "down", "--max", "150") == "retried 150\n"
    await_rule(node, "down", deadLetters=1251, deadLettersKept=1101, lag=0)
    assert command(node, "dead-letters", "retry", "down") == "retried 1101\n"  # all fail again
    await_rule(node, "down", deadLetters=2352, deadLettersKept=1101, lag=0)
    assert command(node, "dead-letters", "delete", "down") == "deleted 1101\n"
    assert found() == []


@pytest.mark.parametrize("end", ["retry", "delete"])
def test_the_dead_letters_of_a_removed_rule_outlast_a_restart(deploy, hook, end):
    nodes = start(deploy, hook)
    make_letters(nodes, hook, ["1", "2"])
    for node in nodes:
        reload(node, {"rules": []})
        await_rule(node, "up", state="removed", deadLettersKept=2)
    node = nodes[-1]
    node.terminate()
    node.start()
    wait_until(lambda: "up" in node.api.rules(), what="the removed rule")
    (rule,) = json.loads(node.api.get("/api/v1/rules?cluster=true")[1])["rules"]
    assert (rule["state"], rule["deadLettersKept"]) == ("removed", 2)
    assert command(node, "rules").split()[-2] == "2"
    about_it = [t["what"] for t in node.api.troubles() if t["subject"] == "rule up"]
    assert about_it == ["rule up has dead letters: 2"]
    assert sorted(letter["body"] for letter in node.api.dead_letters("up")) == ["1", "2"]
    assert "add it again" in command(node, "dead-letters", "retry", "up", code=1)

    if end == "retry":
        reload(node, {"rules": [UP]})
        assert command(node, "dead-letters", "retry", "up") == "retried 2\n"
        await_equal(lambda: sorted(hook.payloads()), ["1", "2"])
    else:
        assert command(node, "dead-letters", "delete", "up") == "deleted 2\n"
        await_equal(lambda: [n.api.rules() for n in nodes], [{}] * len(nodes))
        assert node.api.get(LETTERS)[0] == 404
