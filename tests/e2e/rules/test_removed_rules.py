"""The unsent messages of a removed rule: viewing, discarding, and a new rule with its ID."""

import pytest
from kit.client_history import get
from kit.console import KEYS, SECRET
from kit.mock_backends import MockWebhook
from kit.node import await_equal
from kit.rules import FAST, command, publish_all
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
UP = {"type": "outbound", "connector": "old", "topics": ["up/#"], **FAST}
ELSEWHERE = UP | {"connector": "new"}
RULE = "/api/v1/rules/up"


@pytest.mark.parametrize("restarts", [False, True])
def test_messages_go_only_where_the_operator_wants_them(deploy, restarts):
    with MockWebhook() as old, MockWebhook() as new:
        connectors = [old.connector() | {"name": "old"}, new.connector() | {"name": "new"}]
        nodes = deploy(KEYS | {"connectors": connectors})
        near, far = nodes[0], nodes[-1]
        for node in nodes:
            node.api.key = SECRET

        def waiting():
            all_rules = get(near, "rules", cluster="true")["rules"]
            return [(r["removed"], r["source"], r["lag"]) for r in all_rules if r["lag"]]

        def leave(payloads):
            old.answer = lambda _: 503
            assert far.api.call("PUT", RULE, UP)[0] == 200
            publish_all(Wire.open(far.port, "meter", 5), "up/x", payloads)
            assert far.api.call("DELETE", f"{RULE}/spool")[0] == 409
            assert far.api.call("DELETE", RULE)[0] == 200
            if restarts:
                far.terminate()
                far.start()
            await_equal(waiting, [(True, "", len(payloads))])

        leave(["1", "2", "3"])
        assert [m["body"] for m in get(near, "rules", "up", "spool", max=2)["messages"]] == [*"12"]
        status, text = near.api.call("PUT", RULE, ELSEWHERE)
        assert status == 409 and "has left messages (3)" in text
        assert command(near, "rules", "discard", "up") == "discarded\n"
        assert waiting() == []
        await_equal(lambda: get(near, "rules", "up", "spool")["messages"], [])

        leave(["4"])
        old.answer = lambda _: 200 if near.api.get(f"{RULE}/definition")[0] == 200 else 503
        assert near.api.call("PUT", RULE, UP)[0] == 200, "the same destination"
        await_equal(old.payloads, ["4"])
        await_equal(waiting, [])

        leave(["5"])
        assert near.api.call("PUT", f"{RULE}?adopt=true", ELSEWHERE)[0] == 200
        await_equal(new.payloads, ["5"])
