"""What the tests of connectors share."""

import json
import subprocess
from collections.abc import Sequence

from kit.node import Dunlin, wait_until
from kit.wire import Wire

FAST = {"retry_min_ms": 20, "retry_max_ms": 300}


def await_rule(node, rule_id, seconds=60, **fields):
    """Until the rule has these values; returns all of its fields."""

    def now():
        rule = node.api.rule(rule_id)
        return rule if fields.items() <= rule.items() else None

    return wait_until(now, seconds, lambda: f"{fields} in {node.api.rule(rule_id)}")


def publish_all(client: Wire, topic: str, payloads: Sequence[str | bytes]) -> None:
    """With QoS 1, a hundred at a time."""
    for at in range(0, len(payloads), 100):
        pids = [client.publish(topic, payload, 1) for payload in payloads[at : at + 100]]
        assert all(client.expect("puback", 60).reason < 0x80 for _ in pids)


def fill_spool(node: Dunlin, topic: str, payload: str = "old " + "x" * 300_000) -> int:
    """Publishes until a receiver is blocked. Returns the number of accepted messages."""
    filler = Wire.open(node.port, "filler", 5)
    for count in range(100):
        if filler.publish_acked(topic, payload) != 0:
            return count
    raise AssertionError(f"no receiver of {topic} is blocked")


def change_rule(node: Dunlin, rule_id: str, **keys: object) -> None:
    """In the node's configuration file, with a reload."""
    config = json.loads(node.config_path.read_text())
    for rules in (config["rules"], node.config["rules"]):
        next(r for r in rules if r["id"] == rule_id).update(keys)
    node.config_path.write_text(json.dumps(config))
    command(node, "reload")


def command(node, *words, code=0):
    """Runs `dunlin WORDS` against the node; returns all that it prints."""
    done = subprocess.run(
        [node.binary, *words, "--config", node.config_path],
        capture_output=True,
        text=True,
        timeout=60,
    )
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def check(binary, folder, config):
    (folder / "checked.yaml").write_text(json.dumps(config))
    return subprocess.run(
        [binary, "check", "--config", "checked.yaml"],
        cwd=folder,
        capture_output=True,
        text=True,
        timeout=60,
    )


def visible_text(node):
    """Where a secret must not appear."""
    return (
        node.api.get("/api/v1/rules")[1]
        + node.api.get("/api/v1/config")[1]
        + node.log()
        + command(node, "show-config")
    )
