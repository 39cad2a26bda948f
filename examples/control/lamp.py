"""A lamp that takes commands: MQTT_PASSWORD=... lamp.py HOST:PORT LAMP"""

import json
import os
import sys
from typing import Any

import paho.mqtt.client as mqtt
from paho.mqtt.enums import CallbackAPIVersion
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

address, lamp = sys.argv[1:]
state = {"online": True, "brightness": 0}


def publish_state(client: mqtt.Client, *_: Any) -> None:
    client.publish(f"lamps/{lamp}/state", json.dumps(state), qos=1, retain=True)


def on_connect(client: mqtt.Client, _data: Any, _flags: Any, reason: Any, _more: Any) -> None:
    if reason.is_failure:
        print(f"{lamp}: cannot connect: {reason}", file=sys.stderr)
    else:
        client.subscribe(f"lamps/{lamp}/set/+", qos=1)


def execute(payload: bytes | bytearray) -> dict[str, Any]:
    try:
        brightness = json.loads(payload)["brightness"]
    except (ValueError, TypeError, KeyError):
        brightness = None
    if type(brightness) is not int or not 0 <= brightness <= 100:
        return {"error": "brightness must be an integer from 0 to 100"}
    state["brightness"] = brightness
    return {"brightness": brightness}


def on_message(client: mqtt.Client, _data: Any, command: mqtt.MQTTMessage) -> None:
    user = command.topic.rpartition("/")[2]  # from the topic, which the ACL checks
    result = execute(command.payload)
    print(f"{lamp}: command from {user}: {result}")
    publish_state(client)
    # An arbitrary Response Topic would let the sender publish with the lamp's permissions.
    reply_topic = f"lamps/{lamp}/reply/{user}"
    if getattr(command.properties, "ResponseTopic", None) == reply_topic:
        reply = Properties(PacketTypes.PUBLISH)
        reply.CorrelationData = getattr(command.properties, "CorrelationData", b"")
        client.publish(reply_topic, json.dumps(result), qos=1, properties=reply)


client = mqtt.Client(CallbackAPIVersion.VERSION2, lamp, protocol=mqtt.MQTTv5)
client.username_pw_set(lamp, os.environ["MQTT_PASSWORD"])
client.will_set(f"lamps/{lamp}/state", json.dumps({"online": False}), qos=1, retain=True)
client.on_connect, client.on_message = on_connect, on_message
client.on_subscribe = publish_state  # the lamp is online once it can receive commands
host, _, port = address.rpartition(":")
client.connect_async(host, int(port), keepalive=30, clean_start=True)
client.loop_forever(retry_first_connection=True)
