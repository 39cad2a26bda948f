"""What a product key may do with the certificate registry, and wills of revoked certificates."""

import copy
import socket

import pytest
from alibabacloud_onsmqtt20200420 import models
from alibabacloud_onsmqtt20200420.client import Client
from alibabacloud_tea_openapi.models import Config
from kit import wire
from kit.certificates import Authority, openssl
from kit.deployment import both_clusters
from kit.node import free_ports, wait_until
from kit.wire import Wire
from test_identities import registry_cluster, run  # noqa: F401
from test_permission_paths import (
    ADMIN,
    CONFIG,
    KEPT,
    KEY,
    SECRET,
    change,
    denied_wills,
    is_thrown_out_for_subscribing,
    signature_login,
    user,
    will_to,
)

pytestmark = pytest.mark.dunlin


def connect(node, ca, pair, client_id, **more):
    plain = socket.create_connection(("127.0.0.1", node.tls_port), 20)
    tls = ca.client_context(pair).wrap_socket(plain, server_hostname="localhost")
    c = Wire(version=5, sock=tls)
    c.send(wire.connect(client_id, 5, **more))
    return c, c.expect("connack").reason


def serial_of(pair):
    return openssl("x509", "-noout", "-serial", "-in", pair.certificate).strip().split("=")[1]


class Fleet:
    """A node with the CAs `own` (01), of the administrator, and `theirs` (02), of a product key."""

    def __init__(self, make_node, folder, access=CONFIG["access"], **tls):
        self.own, self.theirs = Authority(folder, "own", 1), Authority(folder, "theirs", 2)
        address = f"127.0.0.1:{free_ports(1)[0]}"
        config = {**CONFIG, "access": access, "product": {**CONFIG["product"], "address": address}}
        self.node = make_node(copy.deepcopy(config), start=False)
        self.node.api.key = ADMIN
        self.node.add_tls(self.own.server(), client_certificate="required", registry=True, **tls)
        self.node.start()
        self.sdk = Client(Config(KEY, SECRET, endpoint=address, protocol="http"))
        self.code = run(self.node, "ca", "code").strip()
        self.register_as_administrator(self.own)
        assert self.register_with_key(self.theirs)

    def may(self, action, **parameters):
        request = getattr(models, action.title().replace("_", "") + "Request")
        try:
            getattr(self.sdk, action)(request(mqtt_instance_id="i", **parameters))
        except Exception as e:
            assert "PermissionCheckFailed" in str(e)
            return False
        return True

    def register_as_administrator(self, ca):
        proof = ca.issue("proof", self.code)
        run(self.node, "ca", "register", "plant", ca.certificate, proof.certificate)

    def register_with_key(self, ca):
        return self.may(
            "register_ca_certificate",
            ca_name="fleet",
            ca_content=ca.certificate.read_text(),
            verification_content=ca.issue("proof", self.code).certificate.read_text(),
        )

    def connect(self, pair, client_id, **more):
        return connect(self.node, self.own, pair, client_id, **more)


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
def test_a_delayed_will_goes_with_its_certificate(registry_cluster):  # noqa: F811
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
