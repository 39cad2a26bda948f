"""A device as an application on Paho: it records what its callbacks saw."""

import paho.mqtt.client as paho

from kit.clients import connect_properties, publish_properties
from kit.node import wait_until
from kit.slow import HANG_S


class Device:
    """Has a persistent session, publishes to sensors/NAME, and subscribes to home/NAME."""

    def __init__(self, name, version):
        self.name, self.version, self.node = name, version, None
        self.handled, self.session_present = [], []
        self.reports, self.pubacks, self.subscribed = {}, {}, False
        self.client = paho.Client(
            paho.CallbackAPIVersion.VERSION2,
            name,
            clean_session=None if version == 5 else False,
            protocol=version,
            reconnect_on_failure=False,
        )
        self.client.on_connect, self.client.on_subscribe = self._on_connect, self._on_subscribe
        self.client.on_message, self.client.on_publish = self._on_message, self._on_publish

    def _on_connect(self, client, _data, flags, _reason, _properties):
        if not flags.session_present:
            client.subscribe(f"home/{self.name}", 1)
        self.session_present.append(flags.session_present)

    def _on_subscribe(self, *_):
        self.subscribed = True

    def _on_publish(self, _client, _data, mid, reason, _properties):
        self.pubacks[mid] = reason

    def _on_message(self, client, _data, message):
        self.handled.append(message.payload.decode())
        if topic := getattr(message.properties, "ResponseTopic", None):
            reply = publish_properties(CorrelationData=message.properties.CorrelationData)
            client.publish(topic, b"done " + message.payload, 1, properties=reply)

    def connect(self, node):
        """Paho repeats the reports that the last node has not acknowledged."""
        self.client.loop_stop()
        self.node, before, options = node, len(self.session_present), {}
        if self.version == 5:
            expiry = connect_properties(SessionExpiryInterval=3600)
            options = {"clean_start": False, "properties": expiry}
        self.client.connect("127.0.0.1", node.port, 600, **options)
        self.client.loop_start()
        wait_until(
            lambda: len(self.session_present) > before and self.subscribed,
            HANG_S,
            f"{self.name} is connected and subscribed",
        )

    def is_connected(self):
        """Paho's own function stays true after a DISCONNECT from the server."""
        return self.client.socket() is not None

    def stall(self):
        """Keeps the connection, but reads nothing more from it."""
        self.client.loop_stop()

    def disconnect(self):
        self.client.disconnect()
        self.client.loop_stop()

    def report(self, count):
        """Does not wait for the acknowledgements."""
        for _ in range(count):
            payload = f"{self.name} report {len(self.reports)}"
            self.reports[payload] = self.client.publish(f"sensors/{self.name}", payload, 1).mid

    def await_acknowledgements(self):
        wait_until(
            lambda: all(mid in self.pubacks for mid in self.reports.values()),
            HANG_S,
            f"the PUBACKs of {self.name}",
        )
        assert not [reason for reason in list(self.pubacks.values()) if reason.is_failure]
