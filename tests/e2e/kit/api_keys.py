"""API keys of each role, and commands that use them."""

import subprocess

VIEWER, OPERATOR, ADMIN = "v" * 32, "o" * 32, "a" * 32


def with_keys(node_config=None):
    keys = [
        {"name": "dashboard", "secret": VIEWER},
        {"name": "ops", "role": "operator", "secret": OPERATOR},
    ]
    return {"http": {"keys": keys, **(node_config or {})}}


def command(node, *arguments):
    done = subprocess.run(
        [node.binary, *arguments], cwd=node.folder, capture_output=True, text=True, timeout=60
    )
    return done.returncode, done.stdout, done.stderr
