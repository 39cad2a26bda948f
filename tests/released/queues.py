#!/usr/bin/env python3
"""Stored from 0.8 on: the queues of groups, a long queue, and a rule with a condition.

    queues.py fill PROGRAM ARCHIVE    stores them on a stopped node, a killed node and PostgreSQL
    queues.py open PROGRAM ARCHIVE    exit code 1: something is missing, repeated or out of order
"""

import archive
from fill_sessions import make
from stored import YEARS, Five

SETTINGS = {
    "topics": {
        "shared_groups": [{"group": "declared", "strategy": "round_robin", "filters": ["jobs/#"]}]
    }
}
RULE = {
    "type": "outbound",
    "connector": "hook",
    "topics": ["alarms/#"],
    "condition": '{"temp": [{"numeric": [">", 80]}]}',
    "when_blocked": "wait",
}
COUNT, SHORT = 3000, 100


def payloads(count):
    return [f"message {n}" for n in range(count)]


def store(_node):
    subscribers = {
        "worker-0": "$share/pool/jobs/#",
        "worker-1": "$share/pool/jobs/#",
        "backend": "jobs/#",
    }
    for name, topics in (subscribers | {f"short-{n}": f"jobs/{n}" for n in range(SHORT)}).items():
        c = Five(name, YEARS)
        c.follow(topics)
        c.close()
    publisher = Five("publisher")
    for n, payload in enumerate(payloads(COUNT)):
        publisher.publish(f"jobs/{n % SHORT}", payload, 1)
    make("rules/hot", RULE, "PUT")


def bodies(client, count):
    return [m["body"] for m in client.all(count, quiet=0.05 if count < COUNT else 1)]


def faults(_node):
    everything = payloads(COUNT)
    if bodies(Five("backend", YEARS), COUNT) != everything:
        yield "the long queue"
    if any(
        bodies(Five(f"short-{n}", YEARS), COUNT // SHORT) != everything[n::SHORT]
        for n in range(SHORT)
    ):
        yield "the short queues"
    worker = Five("new-worker")
    worker.follow("$share/declared/jobs/#")
    if sorted(bodies(worker, COUNT)) != sorted(everything):
        yield "the declared group"
    # The absent member's messages return to the group after topics.shared_return_after_ms.
    if sorted(m["body"] for m in Five("worker-0", YEARS).all(COUNT, seconds=40)) != sorted(
        everything
    ):
        yield "the pool"
    rule = make("rules/hot/definition", None, "GET")
    if "numeric" not in str(rule) or "wait" not in str(rule):
        yield f"the rule: {rule}"


if __name__ == "__main__":
    archive.main(__doc__, store, faults, SETTINGS)
