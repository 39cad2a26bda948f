"""Nodes that identify clients by a registered certificate or by a JWT."""

import json
import socket
import time
from http.server import BaseHTTPRequestHandler

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from kit import wire
from kit.certificates import Authority
from kit.node import wait_until
from kit.operator import dunlin
from kit.outside_logins import base64url
from kit.wire import Wire

ADMIN = "the-key-of-an-administrator"
ROLES = [
    {"name": "default", "client_id": "any", "topics": [{"filter": "plant/#"}]},
    {"name": "reader", "client_id": "any", "topics": [{"filter": "news", "allow": "subscribe"}]},
]
BASE = {
    "http": {"keys": [{"name": "admin", "role": "admin", "secret": ADMIN}]},
    "access": {"anonymous": False, "roles": ROLES},
}


def run(node, *arguments):
    code, out, errors = dunlin(node, *map(str, arguments))
    assert code == 0, errors
    return out


def connect(node, context, session=None, client_id="GID_a@@@lamp"):
    plain = socket.create_connection(("127.0.0.1", node.tls_port), 20)
    c = Wire(
        version=5, sock=context.wrap_socket(plain, server_hostname="localhost", session=session)
    )
    c.send(wire.connect(client_id, 5))
    return c, c.expect("connack").reason


def add_registry(node, ca):
    node.api.key = ADMIN
    return node.add_tls(
        ca.server(), client_certificate="required", user_name_from="cn", registry=True
    )


@pytest.fixture
def registry_cluster(deploy, tmp_path):
    """-> a CA with the serial number 01, and two nodes that know it. For @both_clusters."""
    ca = Authority(tmp_path, serial=1)
    probes = {"name": "anonymous", "client_id": "any", "topics": [{"filter": "#"}]}
    config = {**BASE, "access": {"roles": [*ROLES, probes]}}
    first, second = nodes = [add_registry(node, ca) for node in deploy(config, start=False)]
    deploy.start()
    proof = ca.issue("proof", run(first, "ca", "code").strip())
    run(first, "ca", "register", "plant", ca.certificate, proof.certificate)
    wait_until(lambda: "plant" in run(second, "ca", "list"), what="the CA on the other node")
    return ca, nodes


class Signer:
    def __init__(self, name):
        self.name, self.key = name, Ed25519PrivateKey.generate()
        x = base64url(self.key.public_key().public_bytes_raw())
        self.keys = json.dumps({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": name, "x": x}]})

    def token(self, seconds=600):
        claims = {"iss": "id", "client_id": "mqtt", "exp": time.time() + seconds, "big": 2**70}
        claims |= {"name": "ann", "realm": {"roles": ["offline", "reader", "default"]}}
        parts = (json.dumps(p, indent=1) for p in ({"alg": "EdDSA", "kid": self.name}, claims))
        text = ".".join(base64url(p.encode()) for p in parts)
        return f"{text}.{base64url(self.key.sign(text.encode()))}"


class Provider(BaseHTTPRequestHandler):
    def do_GET(self):  # noqa: N802
        self.server.fetches += 1
        self.send_response(200 if self.server.keys else 503)
        self.end_headers()
        self.wfile.write(self.server.keys.encode())


def with_jwt(make_node, **jwt):
    jwt |= {"issuer": "id", "audience": "mqtt", "user_claim": "name", "role_claim": "realm.roles"}
    return make_node({"access": {**BASE["access"], "jwt": jwt}})
