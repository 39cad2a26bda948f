"""What a node logs, counts and delivers for the clients of a listener."""

import re
import urllib.request

from kit.node import wait_until
from kit.slow import WAIT_S


def line_of(node, client_id):
    """The client_connected line of the log."""
    return wait_until(
        lambda: next(
            (
                x
                for x in node.log().splitlines()
                if "client_connected" in x and f"client_id={client_id} " in x
            ),
            None,
        ),
        what=lambda: node.log_tail(),
    )


def metric(node, name, **labels):
    return sum(v for n, found, v in samples(node) if n == name and labels.items() <= found.items())


def samples(node):
    text = (
        urllib.request.urlopen(f"http://127.0.0.1:{node.http_port}/metrics", timeout=WAIT_S)
        .read()
        .decode()
    )
    for x in text.splitlines():
        if m := re.match(r"(\w+)(?:\{(.*)\})? (\S+)$", x):
            yield m[1], dict(re.findall(r'(\w+)="([^"]*)"', m[2] or "")), float(m[3])


def exchange(a, b, uid, payload):
    """From a to b with every QoS, in order."""
    assert b.subscribe(f"{uid}/#", 2) == 2
    for qos in (0, 1, 2):
        if qos:
            assert a.publish_acked(f"{uid}/{qos}", payload, qos) == 0
        else:
            a.publish(f"{uid}/0", payload)
    got = {p.topic: (p.qos, p.payload) for p in (b.take() for _ in range(3))}
    b.ping()  # the rest of the QoS 2 exchange is over
    assert got == {f"{uid}/{q}": (q, payload) for q in (0, 1, 2)}
