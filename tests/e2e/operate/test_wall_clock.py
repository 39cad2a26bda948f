"""A wall clock that is set back prolongs no wait of a node."""

import pytest
from kit.commands import Commands
from kit.deployment import POSTGRESQL, deployments
from kit.node import wait_until
from kit.preload import preload

pytestmark = pytest.mark.dunlin


@pytest.fixture(autouse=True)
def clock_set_back(tmp_path, monkeypatch):
    preload("clock_set_back", tmp_path, monkeypatch)


def test_the_wait_for_a_command_ends(deploy):
    node = deploy.single({"commands": {"enabled": True}})
    node.client("absent", clean=False).go_offline()
    assert Commands(node.api, "absent").put("1", wait="200ms")["state"] == "queued"


@deployments(POSTGRESQL)
def test_the_heartbeat_goes_on(deploy):
    deploy.single()

    def beats():
        return int(deploy.database.sql("SELECT beat FROM dunlin.node"))

    first = beats()
    wait_until(lambda: beats() >= first + 5)
