"""The members of a shared subscription, and what a node reports about them."""

import json
from collections.abc import Iterable

from kit.cluster import Node
from kit.operator import dunlin
from kit.slow import HANG_S
from kit.wire import Wire, publish

JOBS = "$share/g/t/#"
SOON = {"topics": {"shared_return_after_ms": 300}}


def connect(node: Node, name: str, persistent: bool = True) -> Wire:
    properties = {"session_expiry": 600 if persistent else 0}
    return Wire.open(node.port, name, 5, timeout=HANG_S, clean=not persistent, props=properties)


def worker(node: Node, name: str, persistent: bool = True) -> Wire:
    client = connect(node, name, persistent)
    assert client.subscribe(JOBS, 1) == 1
    return client


def send(node: Node, numbers: Iterable[int], topics: int = 1) -> None:
    """Publishes each number to the topic `t/{number % topics}`."""
    publisher, left = connect(node, "publisher", False), list(numbers)
    while part := left[:500]:
        del left[:500]
        publisher.send(
            b"".join(publish(f"t/{n % topics}", str(n), 5, 1, publisher.next_pid()) for n in part)
        )
        assert all(publisher.expect("puback").reason == 0 for _ in part)


def hold(client: Wire, count: int) -> list[int]:
    return [int(client.expect("publish").payload) for _ in range(count)]


def work(client: Wire, count: int) -> list[int]:
    return [int(client.take().payload) for _ in range(count)]


def figures(node, name="g"):
    """From the metrics: queued, held, connected."""
    found = node.api.metrics()
    names = "queued_messages", "held_messages", "connected_members"
    return tuple(found.get((f"dunlin_share_{n}", (("share", name),))) for n in names)


def shares(node, *arguments):
    code, out, errors = dunlin(node, "shares", *arguments, "--json")
    assert code == 0, errors
    return json.loads(out)["shares"]


def holdings(node, name="g"):
    members = shares(node, "show", name)[0]["members"]
    return {m["clientId"]: (m["heldMessages"], m["inFlight"]) for m in members}
