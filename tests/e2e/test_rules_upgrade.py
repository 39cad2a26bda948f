"""Stored rules with the keys of 0.8 beside a node of 0.7, which RELEASED_PROGRAM names."""

import os
import subprocess

import pytest

from kit.deployment import both_clusters
from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.rules import command

RELEASED = os.environ.get("RELEASED_PROGRAM")
pytestmark = [
    pytest.mark.dunlin,
    pytest.mark.skipif(not RELEASED, reason="RELEASED_PROGRAM is not set"),
]
HTTP = {"keys": [{"name": "admin", "role": "admin", "secret": "the-key-of-an-administrator"}]}


@pytest.fixture
def hook():
    with MockWebhook() as server:
        yield server


@both_clusters
@pytest.mark.parametrize(
    "key, first, second",
    [("when_blocked", "drop", "wait"), ("condition", '{"a": [1]}', '{"a": [2]}')],
    ids=["when_blocked", "condition"],
)
def test_an_older_node_that_joins_later_is_named_and_the_key_can_be_removed(
    deploy, hook, tmp_path, key, first, second
):
    if " 0.7" not in subprocess.check_output([RELEASED, "--version"], text=True):
        pytest.skip("RELEASED_PROGRAM is not version 0.7")
    new, other = deploy({"http": HTTP, "connectors": [hook.connector()]})
    keys = ["type=outbound", "topic=up", "connector=remote", f"{key}={first}"]
    saved = str(tmp_path / "catalog")
    command(new, "rules", "create", "up", *keys)
    command(new, "catalog", "save", saved)
    assert key not in command(new, "cluster", "status")
    other.stop()
    other.binary = RELEASED
    other.start()

    def hints():
        return command(new, "cluster", "status")

    wait_until(lambda: key in hints(), what=hints)
    for words in (["rules", "change", "up", f"{key}={second}"], ["catalog", "load", saved]):
        assert "older than 0.8" in command(new, *words, code=1)
    command(new, "rules", "pause", "up")
    command(new, "rules", "change", "up", f"{key}=")
    assert key not in hints()
    wait_until(lambda: "paused" in command(other, "rules", "--this-node"), what="the rule")
