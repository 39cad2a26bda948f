"""A denial that MQTT 3.x cannot report is not silent."""

import pytest

from kit.operator import dunlin
from kit.permissions import ADMIN, BACKEND, CONFIG, call, change, user
from kit.wire import Wire

pytestmark = pytest.mark.dunlin


def roles(topic_filter, **more):
    return [{"name": "default", "topics": [{"filter": topic_filter}], **more}, BACKEND]


def start(deploy, **more):
    access = CONFIG["access"] | {"roles": roles("meters/%u", **more)}
    node = deploy.single({"http": CONFIG["http"], "access": access})
    node.api.key = ADMIN
    return node


def meter(node, name="ann", version=4):
    return Wire.open(node.port, name, version, user=name, password="pw", clean=False)


def reported(node):
    return [dict(labels) for name, labels in node.api.metrics() if name == "dunlin_newly_denied"]


def test_a_role_can_disconnect_instead_of_acknowledging(deploy):
    node = start(deploy, denied="disconnect")
    assert [r.get("denied") for r in call(node, "GET", "/roles")["roles"]] == ["disconnect", None]
    backend = user(node, "back")
    backend.subscribe("meters/#", 1)
    for version, qos in ((3, 1), (4, 1), (4, 2)):
        client = meter(node, version=version)
        change(node, "access", roles=roles("meter/%u", denied="disconnect"))
        reading = f"{version} {qos}".encode()
        client.publish("meters/ann", reading, qos, pid=7)
        assert not client.expect_closed()
        modern = user(node, "bob")
        assert modern.publish_acked("meters/bob") == 0x87
        modern.ping()

        change(node, "access", roles=roles("meters/%u", denied="disconnect"))
        meter(node, version=version).publish_acked("meters/ann", reading, qos, dup=True, pid=7)
        assert backend.take().payload == reading


def test_only_denials_that_begin_after_a_change_are_reported(deploy):
    node = start(deploy)
    call(node, "POST", "/users", {"name": "eve", "secret": "pw"})
    client = meter(node, "eve")
    client.publish_acked("debug/eve")
    change(node, "access", roles=roles("meter/%u"))
    change(node, "access", roles=[*roles("meter/%u"), {"name": "unrelated"}])
    client.publish_acked("debug/eve")
    assert not reported(node) and "change of the roles" not in dunlin(node, "status")[1]

    client.publish_acked("meters/eve")
    meter(node).publish_acked("meters/ann")
    assert reported(node) == [{"role": "default", "client_id": "eve", "topic": "meters/eve"}]
    assert "client eve to meters/eve" in dunlin(node, "status")[1]


def test_another_role_for_a_user_is_such_a_change(deploy):
    node = start(deploy)
    change(node, "access", users=[{"name": "back", "password": "pw"}])
    meter(node, "back").publish_acked("orders/7")
    assert reported(node) == [{"role": "default", "client_id": "back", "topic": "orders/7"}]
