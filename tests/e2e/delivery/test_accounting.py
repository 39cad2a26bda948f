"""Every copy of a message is counted once, also while its receivers come and go."""

import random
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from kit import wire
from kit.accounting import identity
from kit.node import wait_until
from kit.seed import SEED
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
FILTERS = ["a/#", "a/1", "$share/g/a/#", "$share/h/a/2"]
SECONDS = 2


def publish(port, until):
    c = Wire.open(port, "publisher", 5)
    while time.monotonic() < until:
        c.send(b"".join(wire.publish(f"a/{n % 3}", b"x", 5, n % 2, n) for n in range(100)))
        for _ in range(50):
            c.expect("puback")


def come_and_go(port, seed, until):
    chance = random.Random(SEED + seed)
    while time.monotonic() < until:
        props = {"session_expiry": chance.choice([0, 0, 60])}
        c = Wire.open(port, f"GID_a@@@{seed}", 5, clean=chance.random() < 0.5, props=props)
        filters = chance.sample(FILTERS, 2)
        c.send(wire.subscribe(1, [(f, chance.randrange(2)) for f in filters], 5))
        time.sleep(chance.random() / 50)
        if chance.random() < 0.3:
            c.send(wire.unsubscribe(2, filters, 5))
        chance.choice([c.close, c.reset])()


@pytest.mark.parametrize("sessions", ["memory", "disk"])
def test_the_counters_add_up_after_clients_came_and_went(make_node, sessions):
    rule = {"id": "presence", "type": "status", "group": "GID_a", "queue": "presence"}
    node = make_node({"store": {"sessions": sessions}, "rules": [rule]})
    until = time.monotonic() + SECONDS
    with ThreadPoolExecutor(11) as pool:
        clients = [pool.submit(come_and_go, node.port, seed, until) for seed in range(10)]
        for client in [pool.submit(publish, node.port, until), *clients]:
            client.result()

    def counted():
        return identity(node.api.metrics())

    wait_until(lambda: len(set(counted())) == 1, what=lambda: f"equal sums: {counted()}")
    assert counted()[0] > 0
