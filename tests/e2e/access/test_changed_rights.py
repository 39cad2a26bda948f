"""Rights that change while clients are connected, away, or on their way to another node."""

import json
import subprocess

import pytest

from kit import wire
from kit.deployment import both_clusters
from kit.permissions import access
from kit.slow import WAIT_S
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
STAYS = {"session_expiry": 3600}


def reload(node, new):
    node.config["access"] = new
    node.config_path.write_text(json.dumps(node.config))
    return subprocess.run(
        [node.binary, "reload", "--config", str(node.config_path)],
        capture_output=True,
        text=True,
        timeout=WAIT_S,
    )


def connect(node, client_id, user):
    """A client whose session stays, and whether it was there."""
    c = Wire(node.port, 5)
    c.send(wire.connect(client_id, 5, user=user, password="pw", clean=False, props=STAYS))
    answer = c.expect("connack")
    assert answer.reason == 0
    return c, answer.session_present


def leave_waiting(node, client_id):
    """A session of u1 for which two messages wait: "secret" and "mine"."""
    c, _ = connect(node, client_id, "u1")
    c.subscribe("t", 1)
    c.subscribe("keep", 1)
    c.disconnect()
    p, _ = connect(node, "publisher", "u2")
    p.publish_acked("t", "secret")
    p.publish_acked("keep", "mine")
    p.disconnect()


def expect_only_mine(node, client_id):
    c, present = connect(node, client_id, "u1")
    assert present, "its other subscription is only suspended"
    assert c.take().payload == b"mine"
    c.expect_nothing()
    assert c.subscribe("t") == 0x87
    c.disconnect()


def test_roles_come_into_force_for_connected_clients(make_node):
    node = make_node()
    reads_all, reads_own = (
        Wire.open(node.port, "a", 5, user="u1", password="pw"),
        Wire.open(node.port, "b", 5),
    )
    assert (reads_all.subscribe("#"), reads_own.subscribe("open")) == (0, 0)
    only_open = [{"name": "anonymous", "client_id": "any", "topics": [{"filter": "open"}]}]
    assert reload(node, {"anonymous": True, "roles": only_open, "enforce": False}).returncode == 0
    assert reads_own.publish_acked("closed") < 0x80, "roles are not enforced"
    node.await_log("would_be_forbidden client_id=b")
    assert reload(node, {"anonymous": True, "roles": only_open}).returncode == 0
    node.await_log("messages_withheld client_id=a")
    assert reads_own.publish_acked("closed") == 0x87


def test_a_user_who_is_removed_is_disconnected(make_node):
    node = make_node({"access": access("#")})
    gone, _ = connect(node, "a", "u1")
    stays, _ = connect(node, "b", "u2")
    assert reload(node, access("#", users=["u2"])).returncode == 0
    assert gone.expect_closed()[-1].reason == 0x87
    assert stays.publish_acked("t") < 0x80


def test_a_file_that_lacks_the_roles_does_not_open_the_node(make_node):
    node = make_node({"access": access("t")})
    without = {"users": [{"name": "u1", "password": "pw"}]}
    refused = reload(node, without)
    assert refused.returncode != 0 and "access.roles" in refused.stdout + refused.stderr
    assert reload(node, {**without, "roles": []}).returncode == 0


@pytest.mark.parametrize("sessions", ["memory", "disk"])
def test_the_session_of_a_removed_user_passes_to_nobody(make_node, sessions):
    node = make_node({"access": access("#"), "store": {"sessions": sessions}})
    leave_waiting(node, "x")
    assert reload(node, access("#", users=["u2"])).returncode == 0
    if sessions == "disk":
        node.kill9()
        node.start()
    other, present = connect(node, "x", "u2")
    assert not present
    other.expect_nothing()


def test_a_right_that_went_while_the_node_was_down(make_node):
    node = make_node({"access": access("#"), "store": {"sessions": "disk"}})
    leave_waiting(node, "x")
    node.kill9()
    node.config["access"] = access("keep")
    node.start()
    expect_only_mine(node, "x")


@both_clusters
def test_rights_and_users_follow_a_session_to_another_node(deploy):
    n1, n2 = deploy(
        {
            "access": {
                **access("#"),
                "anonymous": True,
                "roles": access("#")["roles"]
                + [{"name": "anonymous", "client_id": "any", "topics": [{"filter": "#"}]}],
            }
        },
    )
    leave_waiting(n1, "x")
    leave_waiting(n1, "y")
    other, present = connect(n2, "x", "u2")  # of the same role
    assert present
    assert {other.take().payload for _ in range(2)} == {b"secret", b"mine"}
    for node in (n1, n2):
        assert reload(node, access("keep")).returncode == 0
    expect_only_mine(n2, "y")
