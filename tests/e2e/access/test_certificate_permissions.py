"""What a product key may do with the certificate registry, and wills of revoked certificates."""

import pytest

import kit.identities
import kit.permissions
from kit.client_certificates import Fleet, connect, serial_of
from kit.deployment import both_clusters
from kit.identities import run
from kit.node import wait_until
from kit.permissions import (
    KEPT,
    change,
    denied_wills,
    is_thrown_out_for_subscribing,
    signature_login,
    user,
    will_to,
)
from kit.wire import Wire

registry_cluster = kit.identities.registry_cluster
CONFIG = kit.permissions.CONFIG
pytestmark = pytest.mark.dunlin


def test_a_ca_of_a_product_key_gives_no_more_than_the_key_has(make_node, tmp_path):
    f = Fleet(make_node, tmp_path, user_name_from="cn")
    run(f.node, "users", "add", "reports", "--role", "backend")
    for name in ("back", "reports"):
        assert f.connect(f.theirs.issue(name, name), "free")[1] == 0x87
        c, reason = f.connect(f.own.issue(name, name), "free")
        assert (reason, c.subscribe("#", 1)) == (0, 1)
    lamp = f.theirs.issue("lamp", "lamp")
    assert [f.connect(lamp, taken)[1] for taken in ("ann", "G@@@reports")] == [0x87, 0x87]
    assert f.connect(lamp, "lamp", will=will_to("news/w"))[1] == 0x87

    f.register_as_administrator(f.theirs)  # a renewal
    f.node.stop()
    back = user(f.node.start(), "back")
    back.subscribe("prod/w", 1)
    c, reason = f.connect(lamp, "lamp", will=will_to("prod/w"))
    assert (reason, c.subscribe("prod2/a", 1)) == (0, 1)
    change(f.node, "product", topics=["prod", "prod2", "prod3"])
    c.ping()
    c.close()
    assert back.take().topic == "prod/w"
    assert is_thrown_out_for_subscribing(f.connect(lamp, "lamp")[0], "news/a")


def test_a_ca_of_a_product_key_does_not_open_a_listener_to_other_logins(make_node, tmp_path):
    f = Fleet(make_node, tmp_path, access={"users": [{"name": "ann", "password": "pw"}]})
    own, theirs = f.own.issue("lamp", "lamp"), f.theirs.issue("lamp", "lamp")
    assert f.connect(own, "lamp")[0].subscribe("#", 1) == 1
    c, reason = f.connect(theirs, "lamp")
    assert (reason, c.subscribe("prod/a", 1)) == (0, 1)
    assert is_thrown_out_for_subscribing(c, "#")
    assert f.connect(theirs, "G@@@1", **signature_login("G@@@1"))[1] == 0
    assert [f.connect(p, "c", user="ann", password="pw")[1] for p in (own, theirs)] == [0, 0x87]


def test_a_product_key_cannot_lift_the_lock_out_of_an_administrator(make_node, tmp_path):
    f = Fleet(make_node, tmp_path, user_name_from="cn")
    lamp = f.theirs.issue("lamp", "lamp")
    device = {"ca_sn": "02", "device_sn": serial_of(lamp)}
    assert f.connect(lamp, "lamp")[1] == 0
    wait_until(lambda: "lamp" in run(f.node, "certificates", "list"), what="registered")
    assert f.may("inactivate_device_certificate", **device)
    run(f.node, "certificates", "lock", "02", serial_of(lamp))
    assert not f.may("inactivate_device_certificate", **device)
    assert f.may("delete_device_certificate", **device)
    assert not f.may("active_device_certificate", **device)
    assert f.connect(lamp, "lamp")[1] == 0x87
    run(f.node, "certificates", "unlock", "02", serial_of(lamp))
    assert f.connect(lamp, "lamp")[1] == 0


def test_a_product_key_cannot_undo_what_an_administrator_did_to_a_ca(make_node, tmp_path):
    f = Fleet(make_node, tmp_path, user_name_from="cn")
    assert not f.may("delete_ca_certificate", sn="01") and not f.register_with_key(f.own)
    assert f.may("inactivate_ca_certificate", sn="01") and f.may("active_ca_certificate", sn="01")
    assert f.may("inactivate_ca_certificate", sn="02")
    run(f.node, "ca", "suspend", "02")
    assert not f.register_with_key(f.theirs)
    for action in ("inactivate", "active", "delete"):
        assert not f.may(f"{action}_ca_certificate", sn="02")
    assert f.connect(f.theirs.issue("lamp", "lamp"), "lamp")[1] == 0x87
    run(f.node, "ca", "resume", "02")
    assert f.register_with_key(f.theirs) and f.may("delete_ca_certificate", sn="02")


@pytest.mark.parametrize("command", ["suspend", "delete"])
def test_a_stored_will_goes_with_its_ca(make_node, tmp_path, command):
    f = Fleet(make_node, tmp_path, user_name_from="cn")
    clients = [
        f.connect(ca.issue(name, name), name, will=will_to(f"prod/{name}/w", 3), **KEPT)[0]
        for ca, name in ((f.own, "lamp"), (f.theirs, "fan"))
    ]
    clients[-1].subscribe("prod/x", 1)  # its SUBACK waits for the disk, so the wills are there
    f.node.kill9()
    back = user(f.node.start(), "back")
    back.subscribe("#", 1)
    run(f.node, "ca", command, "01")
    assert back.take().topic == "prod/fan/w"
    wait_until(lambda: denied_wills(f.node), what="the will of lamp is denied")
    back.expect_nothing()


@both_clusters
def test_a_delayed_will_goes_with_its_certificate(registry_cluster):
    ca, (first, second) = registry_cluster
    watcher = Wire.open(second.port, "watcher", 5)
    watcher.subscribe("plant/#", 1)
    pairs = {name: ca.issue(name, name) for name in ("lamp", "fan")}
    for name, pair in pairs.items():
        connect(first, ca, pair, name, will=will_to(f"plant/{name}", 3), **KEPT)[0].close()
    wait_until(lambda: first.api.metrics()["dunlin_connections", ()] == 0, what="both are offline")
    run(second, "certificates", "lock", "01", serial_of(pairs["lamp"]), "--unregistered")
    assert watcher.take().topic == "plant/fan"
    wait_until(lambda: denied_wills(first) or denied_wills(second), what="lamp's will is denied")
    watcher.expect_nothing()
