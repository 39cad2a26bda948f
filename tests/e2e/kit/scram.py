"""Logs in with SCRAM-SHA-256, by AUTH packets."""

import base64
import hashlib
import hmac

from kit import wire
from kit.wire import Wire

METHOD = "SCRAM-SHA-256"


def sign(key, data):
    return hmac.new(key, data, hashlib.sha256).digest()


class Scram:
    """The client's side of RFC 5802 with SHA-256, in Python's own cryptography."""

    def __init__(self, user, password, nonce="rOprNGfwEbeRWgbNEkqO"):
        self.password, self.bare = password.encode(), f"n={user},r={nonce}"
        self.first = f"n,,{self.bare}".encode()

    def final(self, server_first):
        server_first = server_first.decode()
        parts = dict(p.split("=", 1) for p in server_first.split(","))
        salted = hashlib.pbkdf2_hmac(
            "sha256", self.password, base64.b64decode(parts["s"]), int(parts["i"])
        )
        without = f"c=biws,r={parts['r']}"
        whole = f"{self.bare},{server_first},{without}".encode()
        key = sign(salted, b"Client Key")
        proof = bytes(a ^ b for a, b in zip(key, sign(hashlib.sha256(key).digest(), whole)))
        self.server_final = b"v=" + base64.b64encode(sign(sign(salted, b"Server Key"), whole))
        return f"{without},p={base64.b64encode(proof).decode()}".encode()


def auth(reason, data):
    return wire.packet(
        "auth", 0, bytes([reason]) + wire.encode_props({"auth_method": METHOD, "auth_data": data})
    )


def log_in(port, client_id, scram):
    c = Wire(port, 5)
    c.send(wire.connect(client_id, 5, props={"auth_method": METHOD, "auth_data": scram.first}))
    challenge = c.expect("auth")
    assert challenge.reason == 0x18 and challenge.props["auth_method"] == METHOD
    c.send(auth(0x18, scram.final(challenge.props["auth_data"])))
    return c
