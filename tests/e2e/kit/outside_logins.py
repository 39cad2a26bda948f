"""A login service over HTTP, and the tokens of an identity provider."""

import base64
import hashlib
import hmac
import json
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from kit import wire
from kit.wire import Wire

ROLES = [
    {"name": "default", "client_id": "any", "topics": [{"filter": "+/%u/#"}]},
    {"name": "backend", "client_id": "any", "topics": [{"filter": "#"}]},
]
SECRET = b"a secret of the identity provider, 32 bytes and more"


def log_in(node, user, password, version=5, client_id="c1"):
    c = Wire(node.port, version)
    c.send(wire.connect(client_id, version, user=user, password=password))
    return c, c.expect("connack").reason


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def token(algorithm="HS256", secret=SECRET, seconds=60, **claims):
    claims = {"sub": "ann", "exp": int(time.time()) + seconds, **claims}
    text = ".".join(base64url(json.dumps(p).encode()) for p in ({"alg": algorithm}, claims))
    return f"{text}.{base64url(hmac.new(secret, text.encode(), hashlib.sha256).digest())}"


class Service(ThreadingHTTPServer):
    """Answers with `answer`, after `delay` seconds."""

    request_queue_size = 128

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.answer, self.status, self.delay, self.asked = {"allow": True}, 200, 0, []
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):  # noqa: N802
        question = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.asked.append(question)
        time.sleep(self.server.delay)
        answer = self.server.answer
        body = answer if isinstance(answer, bytes) else json.dumps(answer).encode()
        try:
            self.send_response(self.server.status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)
        except OSError:
            pass

    def log_message(self, *_):
        pass


def with_service(make_node, **http):
    service = Service()
    http["url"] = f"http://127.0.0.1:{service.server_port}/mqtt"
    return service, make_node({"access": {"anonymous": False, "roles": ROLES, "http": http}})
