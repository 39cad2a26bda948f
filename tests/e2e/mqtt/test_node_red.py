"""Real Node-RED on MQTT 5, with two filters that match the same topic."""

import json
import subprocess
from pathlib import Path

import pytest

from kit.node import free_ports, wait_until

pytestmark = pytest.mark.dunlin
FETCH = Path(__file__).parents[1] / "clients/fetch.sh"
FILTERS = {"flow": "home/door/state", "debug": "home/#"}


def flows(port):
    """Each filter's node publishes what it gets to seen/NAME."""
    server = {"broker": "127.0.0.1", "port": port, "clientid": "nodered", "protocolVersion": 5}
    nodes = [{"id": "tab", "type": "tab"}, {"id": "server", "type": "mqtt-broker", **server}]
    for name, topic_filter in FILTERS.items():
        common = {"z": "tab", "broker": "server", "qos": 1}
        wires = [[f"{name}-out"]]
        nodes.append(
            {"id": name, "type": "mqtt in", "topic": topic_filter, "wires": wires} | common
        )
        nodes.append({"id": f"{name}-out", "type": "mqtt out", "topic": f"seen/{name}"} | common)
    return nodes


def test_both_nodes_get_each_message_once(deploy, tmp_path):
    node = deploy.single(start=False)
    node.config["listeners"][0]["subscription_identifiers"] = False
    watcher, door = node.start().client("watcher"), node.client("door")
    watcher.subscribe("seen/#", 1)
    (tmp_path / "flows.json").write_text(json.dumps(flows(node.port)))
    folder = subprocess.check_output([FETCH, "--path", "nodered"], text=True).strip()
    words = ["node", f"{folder}/node_modules/node-red/red.js", "--userDir", str(tmp_path)]
    words += ["--no-telemetry", "-D", "uiHost=127.0.0.1", "--port", str(free_ports(1)[0])]
    with subprocess.Popen([*words, "flows.json"], cwd=tmp_path) as red:
        try:
            wait_until(lambda: node.api.metrics()["dunlin_subscriptions", ()] == 3, 90)
            for n in range(20):
                door.publish_acked("home/door/state", str(n))
            seen = sorted((p.topic, int(p.payload)) for p in (watcher.take() for _ in range(40)))
            assert seen == sorted((f"seen/{name}", n) for name in FILTERS for n in range(20))
            watcher.expect_nothing()
        finally:
            red.kill()
