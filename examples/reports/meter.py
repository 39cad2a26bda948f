"""A meter that reports five times a second: MQTT_PASSWORD=... meter.py HOST:PORT METER"""

import json
import os
import random
import sys
import time
from typing import Any

import paho.mqtt.client as mqtt
from paho.mqtt.enums import CallbackAPIVersion

BUFFERED_MAX = 10_000  # readings that wait for a connection; further ones are dropped
address, meter = sys.argv[1:]


def report_failure(_client: mqtt.Client, _data: Any, _id: Any, reason: Any, _more: Any) -> None:
    if reason.is_failure:
        print(f"{meter}: rejected by the broker: {reason}", file=sys.stderr)


client = mqtt.Client(CallbackAPIVersion.VERSION2, meter, protocol=mqtt.MQTTv5)
client.username_pw_set(meter, os.environ["MQTT_PASSWORD"])
client.max_queued_messages_set(BUFFERED_MAX)
client.on_connect = client.on_publish = report_failure
host, _, port = address.rpartition(":")
client.connect_async(host, int(port))
client.loop_start()
while True:
    reading = {"time_ms": time.time_ns() // 1_000_000, "watts": random.randint(200, 3000)}
    sent = client.publish("meters/reading", json.dumps(reading), qos=1)
    if sent.rc == mqtt.MQTT_ERR_QUEUE_SIZE:
        print(f"{meter}: the buffer is full; a reading was dropped", file=sys.stderr)
    time.sleep(0.2)
