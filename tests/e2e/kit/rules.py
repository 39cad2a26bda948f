"""What the tests of connectors share."""

import json
import subprocess

from kit.node import wait_until

FAST = {"retry_min_ms": 20, "retry_max_ms": 300}


def await_rule(node, rule_id, seconds=60, **fields):
    """Until the rule has these values; returns all of its fields."""

    def now():
        rule = node.api.rule(rule_id)
        return rule if fields.items() <= rule.items() else None

    return wait_until(now, seconds, lambda: f"{fields} in {node.api.rule(rule_id)}")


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
