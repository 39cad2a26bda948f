"""Configuration, rules and outcomes for the tests of commands and their receipts."""

import json
import subprocess

from kit.node import await_equal, merge, wait_until

DONE = ("acknowledged", "", 1)
REPLIED = ("replied", "", 1)
ON = {"commands": {"enabled": True}}
RECEIPTS = {"id": "receipts", "type": "outbound", "queue": "r", "topics": ["$SYS/receipts/#"]}
DOWN = {"id": "down", "type": "inbound", "queue": "down", "topic": "home", "commands": True}


def run_cli(node, *words):
    command = [node.binary, *map(str, words), "--config", node.config_path]
    return subprocess.run(command, capture_output=True, text=True, timeout=120, input="")


def await_state(commands, name, state):
    await_equal(lambda: commands.get(name)["state"], state)


def await_withheld(node, client_id, count=1):
    def logged():
        return sum("command_withheld" in n and client_id in n for n in node.log().splitlines())

    wait_until(lambda: logged() >= count, what="the log event")


def reload(node, change):
    node.config = merge(node.config, change)
    node.config_path.write_text(json.dumps(node.config))
    assert node.api.call("POST", "/api/v1/reload")[0] == 200


def enqueue(node, name, body=None, **properties):
    given = {"mqttSecondTopic": "/p2p/lamp", "dunlinCommandId": name} | properties
    node.api.queue_put("down", body or name, {k: v for k, v in given.items() if v})
