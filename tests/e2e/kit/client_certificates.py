"""A node whose clients log in with the certificates of two CAs."""

import copy
import socket

from alibabacloud_onsmqtt20200420 import models
from alibabacloud_onsmqtt20200420.client import Client
from alibabacloud_tea_openapi.models import Config

from kit import wire
from kit.certificates import Authority, openssl
from kit.identities import run
from kit.node import free_ports
from kit.permissions import ADMIN, CONFIG, KEY, SECRET
from kit.wire import Wire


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
