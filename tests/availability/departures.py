"""Clients that leave sessions and messages behind, which only the nodes can clean up."""

import itertools
import threading

from kit.wire import Wire

ABANDONED = 20  # of each kind
PAUSE_S = 0.2  # between two departures
TIMEOUT_S = 60


class Departures:
    def __init__(self, ports: list[int], expiry_s: int) -> None:
        self.ports, self.expiry_s = itertools.cycle(ports), expiry_s
        self.stopped = threading.Event()

    def run(self) -> int:
        """Until `stopped` is set. Returns the number of expiring sessions."""
        # Sessions that outlive the run: one kind fills up, and the other's messages expire.
        for topic, n in itertools.product(("kept", "expiring"), range(ABANDONED)):
            client = self._connect(f"{topic}{n}", props={"session_expiry": 7 * 86400})
            assert client.subscribe(f"all/{topic}", 1) == 1
            client.close()
        backend, count = self._connect("backend"), 0
        expiring = {"message_expiry": self.expiry_s}
        while not self.stopped.wait(PAUSE_S):
            count += 1
            self._depart(backend, count)
            assert backend.publish_acked("all/kept", b"k" * 100) == 0
            size = 20_000 if count % 10 == 0 else 100  # a large broadcast is stored once
            assert backend.publish_acked("all/expiring", b"e" * size, props=expiring) == 0
        return count

    def _connect(self, client_id: str, **options: object) -> Wire:
        return Wire.open(next(self.ports), client_id, 5, TIMEOUT_S, **options)

    def _depart(self, backend: Wire, number: int) -> None:
        """Leaves a subscription, a message in flight, a queued one, and an open QoS 2 exchange."""
        name = f"device{number}"
        will = {"topic": "all/kept", "qos": 1, "props": {"will_delay": self.expiry_s // 2}}
        device = self._connect(name, props={"session_expiry": self.expiry_s}, will=will)
        group = f"$share/{name}/" if number % 5 == 0 else ""
        assert device.subscribe(f"{group}devices/{name}/#", 1) == 1
        device.publish("all/kept", qos=2)
        device.expect("pubrec")
        assert backend.publish_acked(f"devices/{name}/sent") == 0
        device.expect("publish")
        if number % 2:
            device.disconnect()
        else:
            device.close()
        assert backend.publish_acked(f"devices/{name}/queued") == 0
