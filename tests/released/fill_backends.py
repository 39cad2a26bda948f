"""Stored from 0.6 on: options of commands, positions of inbound rules, and dead_letters_full."""

import time

import remoting
from additions import HOOK, wait_for
from fill_commands import settle, submit
from fill_sessions import make, send
from stored import YEARS, Five, api

SETTINGS = {
    "connectors": [
        {"name": "hook", "webhook": {"url": f"http://127.0.0.1:{HOOK}/"}},
        {"name": "mq", "rocketmq": {"name_servers": [remoting.ADDRESS]}},
    ]
}
SHOWN = ("rules/evicting/definition", "rules/evicting/dead-letters", "rules/unborn/definition")


def evicting_letters():
    return [
        letter["topic"]
        for letter in api("GET", "rules/evicting/dead-letters")[1].get("deadLetters", [])
    ]


def fill_eviction(hook, p):
    """Of five dead letters, the last three stay. Before any other rule uses the endpoint."""
    make(
        "rules/evicting",
        {
            "type": "outbound",
            "connector": "hook",
            "topics": ["evict/#"],
            "dead_letters_max": 3,
            "dead_letters_full": "drop_oldest",
        },
        "PUT",
    )
    time.sleep(2)  # it starts a moment later
    hook.status = 400
    for n in range(5):
        send(p, f"evict/{n}", "rejected")
        wait_for(lambda n=n: f"evict/{n}" in evicting_letters(), "a dead letter", 60)
    assert evicting_letters() == ["evict/2", "evict/3", "evict/4"]


def fill_positions(e):
    """The topic of the rule "unborn" does not exist yet. The rule "begun" has committed two
    messages. Both end up paused."""
    before = time.time_ns() // 10**6 - 1
    with remoting.RocketMQ({"begun": [[before, "too old"]]}) as mq:
        for name in ("unborn", "begun"):
            make(
                "rules/" + name,
                {"type": "inbound", "connector": "mq", "queue": name, "topic": name},
                "PUT",
            )
        wait_for(
            lambda: mq.readers and api("GET", "rules/unborn")[1].get("state") == "misconfigured",
            "both rules have started",
            60,
        )
        after = time.time_ns() // 10**6
        mq.topics["begun"] += [[after, "delivered"]] * 2
        wait_for(lambda: mq.offsets.get(("begun", "0")) == 3, "two messages are committed", 60)
        for name in ("unborn", "begun"):
            make(f"rules/{name}/pause", None)
        time.sleep(2)
    e["topics"] = {
        "unborn": [[before, "too old"], [after, "due"]],
        "begun": [*mq.topics["begun"], [after, "due"]],
    }


def fill_attempts(e, port):
    """Returns the clients, which stay connected."""
    clients = {
        name: Five("valve-" + name, YEARS, port=port)
        for name in ("once", "twice", "spent", "asked")
    }
    for name, most in (("once", 1), ("twice", 2), ("spent", 1)):
        submit(e, name + "/limited", attemptsMax=most)
        clients[name]._read()
        settle(e, name + "/limited", "sent")
    Five("valve-spent", YEARS).all(quiet=3)
    settle(e, "spent/limited", "unconfirmed", "attempts_max")
    submit(e, "named/private", user="other", requires="nothing")
    settle(e, "named/private", "queued")
    for name, topic in (("first", "answers"), ("second", "answers"), ("plain", "answer")):
        submit(e, "asked/" + name, responseTopic=topic)
        assert clients["asked"].take(20)
        settle(e, "asked/" + name, "awaiting_reply")
    return list(clients.values())
