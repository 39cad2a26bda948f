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


def waiting_uploads(nodes):
    """Bursts that wait for admission, or in the queue if they were routed before it had a gate."""
    metrics = [node.api.metrics() for node in {node.port: node for node in nodes}.values()]
    return sum(
        m["dunlin_publishers_waiting", ()] + m["dunlin_messages_queued", ()] / 1000 for m in metrics
    )


def check_that_devices_pass_the_uploads(far, door_nodes, gateway_nodes, topics="up/#"):
    """The subscriber is on `far`. Each entry of the two lists is the node of one client."""
    doors = [Wire.open(node.port, f"door{n}") for n, node in enumerate(door_nodes)]
    gateways = [Wire.open(node.port, f"gateway{n}") for n, node in enumerate(gateway_nodes)]
    backend = Backend(far, clean=True)
    backend.wire.subscribe(topics, 1)
    with repeating(backend.step):
        for _ in range(3):
            upload(gateways[-1])
        for gateway in gateways:
            gateway.send(BURST)
        wait_until(lambda: waiting_uploads([far, *gateway_nodes]) > 25)
        before = backend.taken
        for door in doors:
            assert door.publish_acked("up/state", "open") == 0
        assert backend.taken - before < 15_000, "they have waited behind the uploads"
    assert far.api.metrics()["dunlin_messages_dropped_total", (("reason", "queue_full"),)] == 0


def check_that_devices_of_both_nodes_pass_their_uploads(near, far):
    """For a `near` that does not name its publishers."""
    check_that_devices_pass_the_uploads(far, [near, far], [near] + 60 * [far])
