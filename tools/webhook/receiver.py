#!/usr/bin/env python3
"""Prints the body of each webhook request, and responds with 204: tools/webhook/receiver.py PORT

It is for trying a webhook connector, so it listens on 127.0.0.1 only and checks no signature.
"""

import json
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any


class Receiver(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        try:
            batch = json.loads(self.rfile.read(int(self.headers["Content-Length"] or 0)))
        except ValueError:
            self.send_error(400, "the body is not JSON")
            return
        # Encoded again as ASCII, so that a payload cannot control the terminal.
        print(f"webhook: {json.dumps(batch)}\n", end="", flush=True)
        self.send_response(204)
        self.end_headers()

    def log_message(self, format: str, *args: Any) -> None:
        pass


if __name__ == "__main__":
    if len(sys.argv) != 2 or not sys.argv[1].isdecimal():
        sys.exit(__doc__)
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Receiver).serve_forever()
