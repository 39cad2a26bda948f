"""Commands that a script for one small node relies on stay truthful for a fleet and a cluster."""

import json

import pytest

from kit.deployment import both_clusters
from kit.operator import dunlin

pytestmark = pytest.mark.dunlin
KEY = "a" * 32
CONFIG = {
    "http": {"keys": [{"name": "admin", "role": "admin", "secret": KEY}]},
    "access": {
        "roles": [
            {"name": r, "client_id": "any", "topics": [{"filter": "lamps/1"}]}
            for r in ("default", "anonymous")
        ]
    },
}


def test_a_list_of_many_pages_is_one_json_document(make_node):
    node = make_node(CONFIG)
    node.api.key = KEY
    assert json.loads(dunlin(node, "users", "list", "--json")[1])["users"] == []
    names = [f"meter-{n}" for n in range(1200)]
    users = [{"name": name, "secret": f"password-{name}"} for name in names]
    assert node.api.call("POST", "/api/v1/import/users", {"users": users})[0] == 200
    assert json.loads(node.api.get("/api/v1/users")[1])["next"], "the users fit in one page"
    listed = json.loads(dunlin(node, "users", "list", "--json")[1])
    assert sorted(user["name"] for user in listed["users"]) == sorted(names)
    assert listed["next"] == ""


@both_clusters
def test_queue_put_warns_only_in_a_cluster(make_node, deploy):
    code, _, errors = dunlin(make_node(), "queue", "put", "jobs", "paint")
    assert (code, errors) == (0, "")
    code, output, errors = dunlin(deploy()[0], "queue", "put", "jobs", "a", "--json")
    assert code == 0 and json.loads(output)["messageIds"]
    assert "warning: only this node has the queue" in errors
