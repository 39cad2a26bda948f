"""Many numbered messages at once, and the clients that receive them."""

import contextlib
import itertools

from kit.node import wait_until
from kit.wire import Nothing, Wire, publish


def burst(client, messages, qos=1, retain=False):
    """Publishes (topic, payload) pairs, and awaits their PUBACKs."""
    messages = iter(messages)
    while part := list(itertools.islice(messages, 500)):
        client.send(
            b"".join(publish(t, p, 5, qos, client.next_pid(), retain=retain) for t, p in part)
        )
        assert all(client.expect("puback").reason < 0x80 for _ in part)


def numbered(topic, count):
    return ((topic, str(n)) for n in range(count))


def messages(client):
    """Yields what the client gets, and acknowledges QoS 1."""
    while True:
        if (p := client.recv()).kind == "publish":
            if p.qos == 1:
                client.ack("puback", p.pid)
            yield p


def before_end(client):
    return list(itertools.takewhile(lambda p: p.payload != b"end", messages(client)))


def windowed(node, client_id, window, expiry=600):
    properties = {"session_expiry": expiry, "receive_maximum": window}
    return Wire.open(node.port, client_id, 5, timeout=30, clean=False, props=properties)


def take_from_all(members, count):
    """The messages that each member gets, until they have `count` together."""
    got = [[] for _ in members]

    def have_all():
        for member, messages in zip(members, got, strict=True):
            with contextlib.suppress(Nothing):
                while True:
                    messages.append(member.take(0.05))
        return sum(map(len, got)) >= count

    wait_until(have_all, what=lambda: f"{count} messages, not {list(map(len, got))}")
    return got
