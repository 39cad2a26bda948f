"""A webhook that checks signatures, and a rule that sends to it."""

import base64
import hashlib
import hmac
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from kit.node import wait_until

KEY = b"0123456789abcdef0123456789abcdef"
SECRET = "whsec_" + base64.b64encode(KEY).decode()
FAST = {"retry_min_ms": 10, "retry_max_ms": 100}


class Receiver(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        signed = (
            f"{self.headers['webhook-id']}.{self.headers['webhook-timestamp']}.".encode() + body
        )
        signature = "v1," + base64.b64encode(hmac.digest(KEY, signed, hashlib.sha256)).decode()
        batch = json.loads(body)
        items = batch.get("messages") or batch.get("events", [])
        known = (
            self.headers["webhook-signature"] == signature
            and self.headers["Authorization"] == "Bearer token-1"
        )
        status = self.server.status_for(items) if known else 401
        if status == 200:
            self.server.accepted.setdefault(batch["rule"], []).extend(items)
        self.send_response(status)
        if status == 429:
            self.send_header("Retry-After", "1")
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture
def hook():
    server = ThreadingHTTPServer(("127.0.0.1", 0), Receiver)
    server.accepted, server.status_for = {}, lambda items: 200
    server.connector = {
        "name": "hook",
        "webhook": {
            "url": f"http://127.0.0.1:{server.server_port}/hidden-path",
            "secret": SECRET,
            "headers": ["Authorization: Bearer token-1"],
        },
    }
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    yield server
    server.shutdown()
    server.server_close()


def accepted(hook, rule, count):
    wait_until(
        lambda: len(hook.accepted.get(rule, [])) >= count, what=f"{count} items of rule {rule}"
    )
    return hook.accepted[rule]


def rule(**more):
    return {
        "id": "up",
        "type": "outbound",
        "connector": "hook",
        "topics": ["a/#"],
        "order": "device",
        **FAST,
        **more,
    }
