#!/usr/bin/env python3
"""Kills a node with 10,000 clients for good, and times their return: failover.py PROGRAM [CLIENTS]

Three nodes keep their sessions in PostgreSQL with two standbys. The other two nodes have as many
clients together. dunlin-load checks every message, session and will, and a webhook counts the
tcpclean events. The exit code is 1 if a check fails, whatever the time.
"""

import collections
import json
import sys
import tempfile
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import replicated_systems as systems
from kit.cluster import Cluster
from kit.load_tool import LoadTool
from kit.node import wait_until
from kit.postgresql import Database

events: dict[str, dict] = {}  # by ID, because delivery is at least once


class Receiver(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        length = int(self.headers["Content-Length"])
        if len(body := self.rfile.read(length)) == length:
            events.update((e["id"], e) for e in json.loads(body)["events"])
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


def time_return(killed_at: float, lost: list[str], abandoned: int) -> None:
    print(f"{len(lost)} clients lost their node")

    def returns() -> dict[str, float]:
        connects = (e for e in list(events.values()) if e["eventType"] == "connect")
        late = {e["clientId"]: s for e in connects if (s := e["time"] / 1000 - killed_at) > 0}
        return {name: late[name] for name in lost if name in late}

    wait_until(lambda: len(returns()) >= len(lost) - abandoned, 120, "their return", every=2)
    seconds = sorted(returns().values())
    print(f"resumed {seconds[len(seconds) // 2]:.1f} s (median) and {seconds[-1]:.1f} s (last) "
          "after the kill")  # fmt: skip


def has_one_tcpclean_each(lost: list[str]) -> bool:
    """For every connection: the load has ended, so all of them are closed."""
    count = collections.Counter((e["clientId"], e["eventType"]) for e in list(events.values()))
    return all(count[name, "tcpclean"] == count[name, "connect"] > 0 for name in lost)


def run(cluster: Cluster, database: Database, clients: int) -> bool:
    victim, second, third = cluster.nodes
    # The victim's clients spread over the others. Two processes stay below the limit of open files.
    arguments = ["failover", "--pairs", clients // 2, "--abandon", 20, "--rate", 250]
    arguments += ["--seconds", 45, "--keep-alive", 60, "--setup-max", 300, "--drain-max", 120]
    targets = [victim, second, victim, third]
    with (
        LoadTool(targets, *arguments, "--topic", "a", "--client-prefix", "a") as a,
        LoadTool(targets, *arguments, "--topic", "b", "--client-prefix", "b") as b,
    ):
        a.await_publishing()
        b.await_publishing()
        wait_until(lambda: len(events) >= 2 * clients, 60, "the connect events")
        lost = database.sql(
            f"""SELECT encode(client_id, 'escape') FROM dunlin.session s JOIN dunlin.node n
                ON n.id = s.node WHERE n.name = '{victim.config["node"]["name"]}'"""
        ).splitlines()
        time.sleep(2)
        killed_at = time.time()
        victim.kill9()
        time_return(killed_at, lost, abandoned=20)
        passed = [load.result()["exit_code"] == 0 for load in (a, b)]
    wait_until(lambda: has_one_tcpclean_each(lost), 60, "one tcpclean for each connection", every=2)
    print("one tcpclean for each connection")
    return all(passed)


def main() -> int:
    if not sys.argv[1:] or not Path(sys.argv[1]).is_file():
        print(__doc__, file=sys.stderr)
        return 2
    clients = int(sys.argv[2]) if len(sys.argv) > 2 else 10_000
    server = ThreadingHTTPServer(("127.0.0.1", 0), Receiver)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    hook = {"url": f"http://127.0.0.1:{server.server_port}/", "batch_messages_max": 1000}
    config = {
        "node": {"reactors": 1},
        "log": {"level": "warn"},
        "connectors": [{"name": "hook", "webhook": hook}],
        "rules": [{"id": "status", "type": "status", "clients": ["*"], "connector": "hook"}],
    }
    with systems.postgresql() as database, tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(Path(sys.argv[1]).resolve(), Path(folder), 3, config | database.config())
        try:
            return 0 if run(cluster.start(), database, clients) else 1
        finally:
            cluster.end()


if __name__ == "__main__":
    sys.exit(main())
