"""The configuration and the MQTT 5 client of the scripts that fill and open stored data."""

import base64
import hashlib
import hmac
import socket
import struct

import kit
from kit import _str, _varint

ADMIN = "an-admin-of-this-test-0123456789"
KEY, SECRET = "LTAI5tOfThisTest", "a-product-secret-of-this-test"
YEARS = 4_000_000_000  # seconds: what lasts so long has not ended, however old the archive is
DELAY_MAX = 4_294_967  # 49.7 days


def config():
    return kit.base_config(
        http={
            "address": f"127.0.0.1:{kit.HTTP}",
            "keys": [{"name": "admin", "role": "admin", "secret": ADMIN}],
        },
        access={
            "anonymous": False,
            "users": [
                {"name": name, "password": "of " + name, "role": role}
                for name, role in (("ops", "backend"), ("other", "backend"), ("of-ops", "default"))
            ],
            "roles": [
                {"name": "default", "topics": [{"filter": "+/%u/#"}]},
                {"name": "backend", "client_id": "any", "topics": [{"filter": "#"}]},
            ],
        },
        product={"keys": [{"id": KEY, "secret": SECRET}], "topics": ["prod"], "device_role": ""},
        limits={"session_expiry_max_s": YEARS},
        embedded_queue={"retention_s": YEARS},
    )


def api(method, path, body=None):
    return kit.call(
        method,
        "/api/v1/" + path,
        body,
        headers={"Authorization": "Bearer " + ADMIN, "Accept": "*/*"},
    )


def sign(secret, text):
    return base64.b64encode(
        hmac.new(secret.encode(), text.encode(), hashlib.sha1).digest()
    ).decode()


def seconds(kind, n):
    """A property of four bytes. 0x02: message expiry, 0x11: session expiry, 0x18: will delay."""
    return bytes([kind]) + struct.pack(">I", n)


def _number(b, at):
    n = shift = 0
    while True:
        n, shift, at = n | (b[at] & 127) << shift, shift + 7, at + 1
        if b[at - 1] < 128:
            return n, at


def _properties(b):
    out, at = {}, 0
    names = {3: "content_type", 8: "response_topic", 9: "correlation"}

    def text():
        nonlocal at
        begin, at = at + 2, at + 2 + struct.unpack_from(">H", b, at)[0]
        return b[begin:at].decode("latin-1")

    while at < len(b):
        kind, at = b[at], at + 1
        if kind == 1:
            out["utf8"], at = b[at], at + 1
        elif kind == 2:
            out["expiry"], at = struct.unpack_from(">I", b, at)[0], at + 4
        elif kind == 11:
            out["id"], at = _number(b, at)
        elif kind == 38:
            out.setdefault("user", []).append([text(), text()])
        else:
            out[names[kind]] = text()
    return out


def seen(topic, payload, qos=1, retain=False, properties=b"", **more):
    """A message as expected.json has it. Payloads that are long or no ASCII stand there as their
    digest."""
    payload = payload if isinstance(payload, bytes) else payload.encode()
    body = (
        payload.decode()
        if payload.isascii() and len(payload) < 60
        else "sha256:" + hashlib.sha256(payload).hexdigest()
    )
    return {
        "topic": topic,
        "body": body,
        "qos": qos,
        **({"retain": True} if retain else {}),
        **_properties(properties),
        **more,
    }


class Five(kit.Client):
    """`expiry`: of the session, which it resumes. `will`: topic, payload, QoS, retain,
    properties."""

    def __init__(
        self, client_id, expiry=0, user="ops", password=None, will=None, properties=b"", port=None
    ):
        self.version, self.next_id, self.box, self.acknowledges = 5, 0, [], float("inf")
        self.s = socket.create_connection(("127.0.0.1", port or kit.MQTT), timeout=20)
        flags, rest = 0xC0 | (0 if expiry else 2), _str(client_id)
        if will:
            flags |= 4 | will[2] << 3 | will[3] << 5
            rest += _varint(len(will[4])) + will[4] + _str(will[0]) + _str(will[1])
        properties += seconds(0x11, expiry)
        self._send(
            0x10,
            _str("MQTT")
            + bytes([5, flags, 0, 0])
            + _varint(len(properties))
            + properties
            + rest
            + _str(user)
            + _str("of " + user if password is None else password),
        )
        self.session_present, code = self._read()[1][:2]
        if code:
            self.s.close()
            raise kit.Refused(code)

    def _message(self, kind, body):
        qos, end = kind >> 1 & 3, 2 + struct.unpack_from(">H", body)[0]
        size, at = _number(body, end + (2 if qos else 0))
        self.box.append(
            seen(body[2:end].decode(), body[at + size :], qos, kind & 1, body[at : at + size])
        )
        if qos and self.acknowledges > 0:
            self.acknowledges -= 1
            self._send(0x40 if qos == 1 else 0x50, body[end : end + 2])

    def follow(self, topics, qos=1, no_local=False, as_published=False, handling=0, identifier=0):
        """Subscribes, and returns the subscription as the HTTP API shows it."""
        n, properties = self._id(), b"\x0b" + _varint(identifier) if identifier else b""
        self._send(
            0x82,
            struct.pack(">H", n)
            + _varint(len(properties))
            + properties
            + _str(topics)
            + bytes([qos | no_local << 2 | as_published << 3 | handling << 4]),
        )
        code = self._until(9, n)[-1]
        assert code == qos, f"SUBACK {code:#x} for {topics}"
        return {
            "filter": topics,
            "qos": qos,
            "noLocal": no_local,
            "retainAsPublished": as_published,
            "retainHandling": handling,
            "id": identifier,
        }

    def leave(self, topics):
        n = self._id()
        self._send(0xA2, struct.pack(">H", n) + b"\0" + _str(topics))
        self._until(11, n)

    def all(self, count=0, seconds=15, quiet=0.3):
        """Waits for `count` messages, and then until no more come."""
        got = []
        while (m := self.take(seconds if len(got) < count else quiet)) is not None:
            got.append(m)
        self.s.settimeout(20)
        return got
