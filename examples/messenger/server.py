"""The messenger's backend: server.py IP:PORT SITE_FOLDER. examples/run.sh shows its variables.

It serves the page, signs users in, and takes the phones' requests from Dunlin's webhook.
"""

import contextlib
import functools
import json
import sys
import threading
from http import HTTPStatus
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import delivery
import rooms
import signing

BODY_BYTES_MAX = 4 << 20  # more than the largest batch of a webhook
TEXT_LENGTH_MAX = 1000  # characters of each field of a request
Response = tuple[HTTPStatus, Any]


def texts(body: str | bytes, *names: str) -> list[str]:
    """These fields of a JSON object. A phone can send anything, so it raises ValueError."""
    try:
        values = [json.loads(body)[name] for name in names]
        if all(value.encode() and len(value) <= TEXT_LENGTH_MAX for value in values):
            return values
    except (ValueError, LookupError, TypeError, AttributeError, RecursionError):
        pass
    raise ValueError(f"{', '.join(names)} must have 1 to {TEXT_LENGTH_MAX} characters each")


def sign_in(body: bytes) -> Response:
    try:
        user, password, phone = texts(body, "user", "password", "phone")
    except ValueError as error:
        return HTTPStatus.BAD_REQUEST, str(error)
    if not rooms.is_name(user) or not rooms.is_name(phone):
        return HTTPStatus.BAD_REQUEST, "a name has up to 32 lowercase letters, digits, - or _"
    with rooms.transaction() as db:
        if not rooms.sign_in(db, user, password, phone):
            return HTTPStatus.UNAUTHORIZED, "wrong password, or a deleted account"
    return HTTPStatus.OK, {"token": signing.issue_token(user)}


def take_requests(body: bytes) -> Response:
    """Responds after the commit. Until then, the requests wait in Dunlin, which retries."""
    with rooms.transaction() as db:
        for message in json.loads(body)["messages"]:
            sender = message["topic"].removeprefix("app/out/")  # which the ACL has checked
            try:
                request = texts(message.get("payload", ""), "id", "room", "kind", "text")
            except ValueError:
                request = []
            if request and is_valid(*request):
                rooms.apply(db, sender, *request)
            else:
                print(f"backend: ignored a malformed request of {sender}")
    return HTTPStatus.OK, {}


def is_valid(request_id: str, room: str, kind: str, _text: str) -> bool:
    return rooms.is_name(request_id) and rooms.is_name(room) and kind in ("say", "add", "remove")


class Handler(SimpleHTTPRequestHandler):
    timeout = 30

    def do_POST(self) -> None:
        status, result = self.route()
        delivery.has_work.set()
        with contextlib.suppress(ConnectionError):  # the caller has given up
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(result).encode())

    def route(self) -> Response:
        length = self.headers.get("Content-Length", "")
        if not length.isdecimal() or int(length) > BODY_BYTES_MAX:
            return HTTPStatus.REQUEST_ENTITY_TOO_LARGE, "no Content-Length, or too large"
        body = self.rfile.read(int(length))
        if self.path == "/sign-in":
            return sign_in(body)
        if self.path == "/webhook":
            if not signing.is_from_dunlin(self.headers, body):
                return HTTPStatus.UNAUTHORIZED, "invalid signature; check the secret and the clocks"
            return take_requests(body)

        user = signing.user_of(self.headers.get("Authorization", "").removeprefix("Bearer "))
        with rooms.transaction() as db:
            if not user or not rooms.is_active(db, user):
                return HTTPStatus.UNAUTHORIZED, "sign in again"
            if self.path == "/history":
                return HTTPStatus.OK, rooms.history(db, user)
            if self.path == "/delete-account":
                rooms.delete_user(db, user)
                return HTTPStatus.ACCEPTED, {}
        return HTTPStatus.NOT_FOUND, "no such route"

    def log_request(self, *_: Any) -> None:
        pass


with rooms.transaction() as database:
    database.executescript(rooms.TABLES)
host, _, port = sys.argv[1].rpartition(":")
ThreadingHTTPServer.request_queue_size = 128  # after an outage, many requests arrive at once
server = ThreadingHTTPServer((host, int(port)), functools.partial(Handler, directory=sys.argv[2]))
threading.Thread(target=server.serve_forever, daemon=True).start()
print(f"backend: open http://{sys.argv[1]}/")
delivery.run()
