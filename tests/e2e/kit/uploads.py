"""Gateways that upload a backlog to a slow subscriber, beside devices that must not wait."""

import threading
import time
from contextlib import contextmanager, suppress

from kit import wire
from kit.node import wait_until
from kit.wire import Wire

SHORT_QUEUES = {"limits": {"queue_messages_max": 2000, "inflight_max": 200}}
BURST = b"".join(wire.publish("up/old", "x", 4, 1, n + 1) for n in range(1000))


def upload(client):
    client.send(BURST)
    for _ in range(1000):
        client.expect("puback")


@contextmanager
def repeating(step):
    stop = threading.Event()

    def run():
        while not stop.is_set():
            step()

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


class Backend:
    """Takes 1,300 messages per second."""

    def __init__(self, node, clean=False):
        self.wire = Wire.open(node.port, "backend", clean=clean)
        self.began, self.taken = time.monotonic(), 0

    def step(self):
        time.sleep(0.02)
        with suppress(wire.Nothing):
            while self.taken < 1300 * (time.monotonic() - self.began):
                self.wire.take(0.2)
                self.taken += 1


def waiting_at_gate(node, receiver):
    labels = ("kind", "subscriber"), ("receiver", receiver)
    return node.api.metrics().get(("dunlin_gate_waiting_publishers", labels), 0)


def fill_until_gated(gateway, node, receiver):
    """The subscriber takes nothing meanwhile, so its gate cannot end again."""

    def is_gated():
        gateway.send(BURST[: len(BURST) // 20])
        return waiting_at_gate(node, receiver) > 0

    gateway.send(BURST)
    wait_until(is_gated)


def check_that_devices_pass_the_uploads(far, door_nodes, gateway_nodes, topics="up/#"):
    """The subscriber is on `far`. Each entry of the two lists is the node of one client."""
    doors = [Wire.open(node.port, f"door{n}") for n, node in enumerate(door_nodes)]
    gateways = [Wire.open(node.port, f"gateway{n}") for n, node in enumerate(gateway_nodes)]
    backend = Backend(far, clean=True)
    backend.wire.subscribe(topics, 1)
    # Bursts that are routed before the gate exists would overfill the queue, and all would wait.
    gated = gateway_nodes[-1], topics if topics.startswith("$share/") else "backend"
    fill_until_gated(gateways[-1], *gated)
    for gateway in gateways:
        gateway.send(BURST)
    wait_until(lambda: waiting_at_gate(*gated) >= 60)
    backend.began = time.monotonic()
    with repeating(backend.step):
        for door in doors:
            assert door.publish_acked("up/state", "open") == 0
        assert backend.taken < 15_000, "they have waited behind the uploads"
    assert far.api.metrics()["dunlin_messages_dropped_total", (("reason", "queue_full"),)] == 0


def check_that_devices_of_both_nodes_pass_their_uploads(near, far):
    """For a `near` that does not name its publishers."""
    check_that_devices_pass_the_uploads(far, [near, far], [near] + 60 * [far])
