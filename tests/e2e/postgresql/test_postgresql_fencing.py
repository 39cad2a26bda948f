"""What a node cannot commit is not confirmed, reaches no peer and does not survive its process."""

import contextlib

import pytest

from kit.identities import ADMIN, BASE, ROLES
from kit.postgresql_nodes import await_exit_after_expulsion, await_live_peers, get
from kit.sessions import clean, wipe

pytestmark = pytest.mark.dunlin


def assert_times_out(node, method, path, body=None):
    with pytest.raises(TimeoutError):
        node.api.call(method, f"/api/v1/{path}", body, timeout=0.7)


def test_users_and_bans_of_a_node_without_the_database(database, make_cluster):
    roles = [*ROLES, {"name": "anonymous", "client_id": "any", "topics": [{"filter": "#"}]}]
    config = BASE | database.config() | {"access": {"anonymous": True, "roles": roles}}
    nodes = isolated, other = make_cluster(2, config).nodes
    isolated.api.key = other.api.key = ADMIN
    records = {"users": {"name": "ann", "secret": "of-ann"}, "bans": {"userName": "eve"}}
    for path, body in records.items():
        assert other.api.call("POST", f"/api/v1/{path}", body)[0] < 300
    with contextlib.closing(database.link()) as link:
        isolated.stop()
        isolated.config |= link.config()
        isolated.start()
        await_live_peers(nodes, [1, 1])
        link.cut()
        assert_times_out(isolated, "DELETE", "users/ann")
        assert_times_out(isolated, "DELETE", "bans/userName/eve")
        await_exit_after_expulsion(isolated)
    isolated.config |= database.config()
    isolated.start()  # with its data directory
    for node in nodes:
        assert [u["name"] for u in get(node, "users")["users"]] == ["ann"]
        assert [b["userName"] for b in get(node, "bans")["bans"]] == ["eve"]


def test_the_api_confirms_the_deletion_of_retained_messages_after_its_commit(database, make_node):
    with contextlib.closing(database.link()) as link:
        node = make_node(link.config())
        for topic in "abc":
            clean(node, topic).publish_acked(topic, "x", retain=True)
        link.cut()
        assert_times_out(node, "DELETE", "retained?filter=a")
        link.heal()
        assert node.api.call("DELETE", "/api/v1/retained?filter=b")[0] == 200
        wipe(node)
        assert [m["topic"] for m in get(node.start(), "retained")["messages"]] == ["c"]
        node.stop()
