"""Sends commands and prints their receipts: API_KEY=... irrigation.py HOST:PORT VALVE"""

import json
import os
import sys
import time
import urllib.error
import urllib.parse
import urllib.request
import uuid
from typing import Any

address, valve = sys.argv[1:]
base = f"http://{address}/api/v1/clients/{urllib.parse.quote(valve, safe='')}/commands/"
headers = {"Authorization": f"Bearer {os.environ['API_KEY']}"}


def call(method: str, path: str, body: Any = None) -> Any:
    """The ID in the path makes it safe to repeat a request whose outcome is unknown."""
    request = urllib.request.Request(base + path, body, headers, method=method)
    for _ in range(30):
        try:
            with urllib.request.urlopen(request, timeout=60) as response:
                return json.load(response)
        except OSError as error:
            if isinstance(error, urllib.error.HTTPError) and error.code not in (429, 503):
                sys.exit(f"backend: {error.read().decode()}")
        time.sleep(1)
    sys.exit(f"backend: {address} is unavailable; the outcome of {path} is unknown")


def send(action: str, payload: str, **more: Any) -> str:
    command_id = str(uuid.uuid4())
    command = {"topic": f"valves/{valve}/{action}", "payload": payload, "requires": "nothing"}
    call("PUT", command_id, json.dumps(command | more).encode())
    return command_id


def print_receipt(label: str, command_id: str) -> None:
    while not (record := call("GET", f"{command_id}?wait=30s"))["final"]:
        pass
    sent = "transmitted" if record["attempts"] else "never transmitted"
    reply = f": {record['reply']['payload']}" if "reply" in record else ""
    print(f"{label}: {sent}, {record['state']}{reply}")


print_receipt("flush within a second", send("set", "flushing", expiryS=1))
half = send("set", "half open", key="position")
full = send("set", "open", key="position")
print_receipt("open halfway", half)
print(f"waiting for {valve}")
print_receipt("open fully", full)
print_receipt("read the position", send("get", "", responseTopic=f"valves/{valve}/reply"))
