"""Prints the notifications that a real push service would send: push_service.py IP:PORT"""

import json
import sys
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer


class Handler(BaseHTTPRequestHandler):
    timeout = 30

    def do_POST(self) -> None:
        push = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        print(f"push to {push['user']}'s {push['phone']}: {push['text']}")
        self.send_response_only(HTTPStatus.NO_CONTENT)
        self.end_headers()


host, _, port = sys.argv[1].rpartition(":")
HTTPServer((host, int(port)), Handler).serve_forever()
