"""A valve that executes commands: MQTT_PASSWORD=... valve.py HOST:PORT VALVE"""

import os
import sys
from typing import Any

import paho.mqtt.client as mqtt
from paho.mqtt.enums import CallbackAPIVersion
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

address, valve = sys.argv[1:]
state = {"position": "closed", "last_command": ""}


def on_connect(_client: mqtt.Client, _data: Any, _flags: Any, reason: Any, _more: Any) -> None:
    if reason.is_failure:
        print(f"{valve}: cannot connect: {reason}", file=sys.stderr)


def on_message(client: mqtt.Client, _data: Any, command: mqtt.MQTTMessage) -> None:
    """Paho sends the PUBACK when this returns, so here it also means that the valve has moved."""
    command_id = dict(getattr(command.properties, "UserProperty", [])).get("dunlinCommandId", "")
    # Commands come one at a time and in order, so only the last one can come again.
    if command.topic.endswith("/set") and command_id != state["last_command"]:
        state["position"] = command.payload.decode(errors="replace")
    state["last_command"] = command_id
    if reply_topic := getattr(command.properties, "ResponseTopic", None):
        reply = Properties(PacketTypes.PUBLISH)
        reply.CorrelationData = getattr(command.properties, "CorrelationData", b"")
        client.publish(reply_topic, state["position"], qos=1, properties=reply)


client = mqtt.Client(CallbackAPIVersion.VERSION2, valve, protocol=mqtt.MQTTv5)
client.username_pw_set(valve, os.environ["MQTT_PASSWORD"])
client.on_connect, client.on_message = on_connect, on_message
host, _, port = address.rpartition(":")
client.connect_async(host, int(port), keepalive=30, clean_start=True)
client.loop_forever(retry_first_connection=True)
