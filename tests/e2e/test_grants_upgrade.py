"""External grants beside a node of 0.7, which RELEASED_PROGRAM names."""

import os
import subprocess

import kit.grants
import pytest
from kit.deployment import both_clusters
from kit.grants import (
    MUTE,
    ROOM,
    becomes,
    expect_no_new_grants_beside,
    grant,
    may_publish,
    phone,
    without_the_key,
)
from kit.identities import run

service = kit.grants.service
start = kit.grants.start
RELEASED = os.environ.get("RELEASED_PROGRAM")
pytestmark = [
    pytest.mark.dunlin,
    pytest.mark.skipif(not RELEASED, reason="RELEASED_PROGRAM is not set"),
]


@both_clusters
def test_an_older_node_is_named_and_keeps_the_grants_that_it_ignores(start, tmp_path):
    if " 0.7" not in subprocess.check_output([RELEASED, "--version"], text=True):
        pytest.skip("RELEASED_PROGRAM is not version 0.7")
    node, other = start(external_grants=True)
    grant(node, "bob", ROOM, MUTE)
    run(node, "catalog", "save", tmp_path / "catalog")
    other.stop()
    other.config["access"] = without_the_key(other)
    other.binary = RELEASED
    other.start()
    expect_no_new_grants_beside(node, other, tmp_path / "catalog")
    assert may_publish(phone(other, "bob", "pw"), "lobby/a")  # the item locks nobody out
    other.stop()
    other.binary = node.binary
    other.config["access"]["external_grants"] = True
    other.start()
    becomes(phone(other, "bob"), "lobby/a", False)
