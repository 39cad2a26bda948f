"""Sets a lamp's brightness: MQTT_PASSWORD=... app.py HOST:PORT USER LAMP BRIGHTNESS"""

import json
import os
import queue
import secrets
import sys
import threading
from typing import Any

import paho.mqtt.client as mqtt
from paho.mqtt.enums import CallbackAPIVersion
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

TIMEOUT_S = 20
address, user, lamp, brightness = sys.argv[1:]
state_topic, reply_topic = f"lamps/{lamp}/state", f"lamps/{lamp}/reply/{user}"
request_id = secrets.token_bytes(8)
sent = threading.Event()
results: queue.Queue[dict[str, Any]] = queue.Queue()


def on_connect(client: mqtt.Client, _data: Any, _flags: Any, reason: Any, _more: Any) -> None:
    if reason.is_failure:
        results.put({"error": f"cannot connect: {reason}"})
    else:
        client.subscribe([(reply_topic, 1), (state_topic, 1)])


def on_subscribe(_client: mqtt.Client, _data: Any, _id: int, reasons: Any, _more: Any) -> None:
    if any(reason.is_failure for reason in reasons):
        results.put({"error": f"{user} may not control this lamp"})


def send_command(client: mqtt.Client) -> None:
    request = Properties(PacketTypes.PUBLISH)
    request.ResponseTopic, request.CorrelationData = reply_topic, request_id
    request.MessageExpiryInterval = TIMEOUT_S  # a late command would surprise the user
    command = json.dumps({"brightness": int(brightness)})
    client.publish(f"lamps/{lamp}/set/{user}", command, qos=1, properties=request)
    sent.set()


def on_message(client: mqtt.Client, _data: Any, message: mqtt.MQTTMessage) -> None:
    if message.topic == state_topic:
        if json.loads(message.payload)["online"] and not sent.is_set():
            send_command(client)
    elif getattr(message.properties, "CorrelationData", None) == request_id:
        results.put(json.loads(message.payload))


# A user's client IDs must have the form DEVICE@@@USER.
client_id = f"{secrets.token_hex(4)}@@@{user}"
client = mqtt.Client(CallbackAPIVersion.VERSION2, client_id, protocol=mqtt.MQTTv5)
client.username_pw_set(user, os.environ["MQTT_PASSWORD"])
client.on_connect, client.on_subscribe, client.on_message = on_connect, on_subscribe, on_message
host, _, port = address.rpartition(":")
client.connect(host, int(port))
client.loop_start()
try:
    result = results.get(timeout=TIMEOUT_S)
except queue.Empty:
    result = {
        "error": "no reply; the command may have been executed" if sent.is_set() else "offline"
    }
client.disconnect()
if "error" in result:
    sys.exit(f"app: {lamp}: {result['error']}")
print(f"app: {lamp} confirmed brightness {result['brightness']}")
