"""Impatient devices offer ten times what their backend takes: ./test.sh --long overload

The window, the timeout and the queue are half of the usual 20, 10 s and 100,000 messages, which
halves the test's duration. A window takes 13 s at the backend's rate, so every device times out.
"""

import contextlib
import multiprocessing
import os
import resource
import sys
import time
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parents[1] / "released/comparison"))

from clients import Client, Loop  # noqa: E402
from kit.deployment import DEPLOYMENTS, Deployment  # noqa: E402
from kit.node import wait_until  # noqa: E402
from kit.slow import WAIT_S  # noqa: E402
from ledger import Ledger, Publishers  # noqa: E402

FORK = multiprocessing.get_context("fork")
DEVICES, WINDOW, PATIENCE_S, QUEUE_MAX = 2000, 10, 5, 50_000
CAPACITY, OVERLOAD, USUAL = 1500, 15_000, 150  # messages per second
# The first timeouts fill the queue from half to three quarters with messages that are then
# repeated. The repeats have been admitted after 20 s, and delivered 25 s later.
FIRST_BURST_S, MEASURED_S = 50, 30
RECOVERY_S = 1.5 * (QUEUE_MAX + DEVICES * WINDOW) / (CAPACITY - USUAL) + 5


class Backend:
    """A subscriber in a process of its own, so that the devices' reconnects do not slow it."""

    filter, disconnects = "up/#", 0

    def __init__(self, port, clean):
        self.arrivals = FORK.RawArray("d", 10**6)  # of each message's first copy, by its number
        self.handled, self.stall = FORK.RawValue("i"), FORK.RawValue("d")
        self.is_ready = FORK.RawValue("b")
        self.process = FORK.Process(target=self._work, args=(port, clean), daemon=True)
        self.process.start()

    def receive(self, number, now):
        self.handled.value += 1
        self.arrivals[number] = self.arrivals[number] or now

    def close(self):
        self.process.kill()
        self.process.join()

    def _work(self, port, clean):
        loop = Loop()
        client = Client(loop, port, "backend", receivers=self, clean=clean, rate=CAPACITY)
        while not self.disconnects:
            loop.run(0.1)
            self.is_ready.value, self.stall.value = client.is_ready, loop.stall


class Fleet:
    """Devices that reconnect and retransmit when a PUBACK is late. They are spread over `nodes`."""

    def __init__(self, nodes, clean):
        self.loop, self.party = Loop(), Publishers(Ledger())
        options = {"clean": clean, "window": WINDOW, "patience": PATIENCE_S}
        self.devices = [
            Client(self.loop, nodes[n % len(nodes)].port, f"device{n}", self.party, **options)
            for n in range(DEVICES)
        ]
        self.loop.tasks[:] = [self._tick]
        self.turns, self.offered = 0, 0
        self.offer(0)

    def offer(self, rate):
        """From now on. The devices discard the messages that they have not sent yet."""
        self.rate, self.since, self.offered_before = rate, time.monotonic(), self.offered
        for device in self.devices:
            device.unsent.clear()

    def close(self):
        for device in self.devices:
            device.leave(politely=False)

    def _tick(self, now):
        """The devices take turns, so that each looks at its timers five times a second."""
        while self.offered < self.offered_before + self.rate * (now - self.since):
            self.devices[self.offered % DEVICES].publish("up/report")
            self.offered += 1
        due = int(5 * DEVICES * now)
        for turn in range(max(self.turns, due - DEVICES), due):
            self.devices[turn % DEVICES].tick(now)
        self.turns = due


def measure(fleet, backend, seconds):
    """Returns the PUBACKs and the new deliveries, as shares of the backend's capacity."""
    began, handled = time.monotonic(), backend.handled.value
    fleet.loop.run(seconds)
    ended, sent = time.monotonic(), fleet.party.sent
    pubacks = sum(m.is_acknowledged and m.answered_at >= began for m in sent)
    new = sum(began <= at <= ended for at in backend.arrivals[: len(sent)])
    print(
        f"{ended - began:.0f} s: {pubacks} PUBACKs, {new} new of "
        f"{backend.handled.value - handled} deliveries; {fleet.party.disconnects} reconnects so far"
    )
    return pubacks / (CAPACITY * (ended - began)), new / (CAPACITY * (ended - began))


def await_recovery(fleet, backend):
    """Until every message that is older than 2 s is acknowledged, and has reached the backend."""
    began = time.monotonic()
    while True:
        fleet.loop.run(1)
        now = time.monotonic()
        due = [m for m in fleet.party.sent if m.sent_at < now - 2]
        waiting = sum(not m.is_acknowledged for m in due)
        missing = sum(m.is_acknowledged and not backend.arrivals[m.number] for m in due)
        if not waiting and not missing:
            print(f"recovered after {now - began:.0f} s")
            return
        assert now < began + RECOVERY_S, f"{waiting} have no PUBACK; {missing} have not arrived"


@pytest.mark.timeout(400)
@pytest.mark.parametrize("clean", ["devices", "backend", "both"])
@pytest.mark.parametrize("kind", DEPLOYMENTS)
def test_an_impatient_fleet_gets_the_rate_of_its_backend_and_recovers(kind, clean, tmp_path):
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with contextlib.ExitStack() as stack:
        deploy = stack.enter_context(Deployment(kind, os.environ["E2E_BINARY"], tmp_path))
        nodes = deploy({"limits": {"queue_messages_max": QUEUE_MAX}})
        backend = Backend(nodes[-1].port, clean != "devices")
        stack.callback(backend.close)
        wait_until(lambda: backend.is_ready.value, what="the backend subscribes")
        fleet = Fleet(nodes, clean != "backend")
        stack.callback(fleet.close)
        assert fleet.loop.run(WAIT_S, lambda: all(device.is_ready for device in fleet.devices))

        fleet.offer(OVERLOAD)
        for _ in range(FIRST_BURST_S // 10):
            measure(fleet, backend, 10)
        pubacks, new = measure(fleet, backend, MEASURED_S)
        assert backend.process.is_alive(), "the backend was disconnected"
        assert backend.stall.value < 1, "the machine is too busy: the backend has stalled"
        assert fleet.party.disconnects > DEVICES, "too few timeouts, so the test shows nothing"
        assert pubacks >= 0.75 and new >= 0.75

        fleet.offer(USUAL)
        await_recovery(fleet, backend)
