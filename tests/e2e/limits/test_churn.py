"""What has ended is gone. In each round every name is new, and each thing is deleted, killed or
left to expire unread. Then threads, descriptors, connections, metric series, rows and stored
bytes must be back at the level of the first round.

With CHURN_SECONDS (./test.sh --long churn), larger rounds run for that long, and the heap must
level off.
"""

import os
import re
import statistics
import time
from pathlib import Path

import pytest

from kit.cluster import Node
from kit.commands import Commands
from kit.leftovers import ADMIN, await_at_most, call, gauges, offline, process_counts
from kit.leftovers import publish_many, row_counts
from kit.mock_backends import MockWebhook
from kit.node import free_ports, merge, wait_until
from kit.slow import SLOW

SECONDS = int(os.environ.get("CHURN_SECONDS", "0"))
CLIENTS, MESSAGES = (25, 3000) if SECONDS else (3, 600)
HEAP_GROWTH_MAX_MIB = 4
pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(SECONDS + 400 * SLOW)]

EVERYTHING = {"client_id": "any", "topics": [{"filter": "#"}]}
CONFIG = {
    "http": {"keys": [ADMIN]},
    "access": {"roles": [{"name": name, **EVERYTHING} for name in ("default", "anonymous")]},
    "product": {"keys": [{"id": "key", "secret": "s" * 30}], "topics": ["home"], "device_role": ""},
    "commands": {"enabled": True, "retention_s": 1, "subscribe_wait_ms": 0},
    "limits": {"retained_messages_max": MESSAGES * 3 // 2, "sys_interval_s": 0},
    # RocksDB's write buffers get a tenth of this, so that they do not hide a leak for hours.
    "overload": {"memory_high_bytes": "256MiB"} if SECONDS else {},
}
EMPTY_GAUGES = (
    "connections sessions subscriptions retained_messages retained_bytes delayed_messages "
    "delayed_bytes bans commands_bytes"
).split()
EMPTY_TABLES = (
    "session subscription chunk body received mail retained delayed spool spool_source command "
    "command_client dropped_queue ended_session route"
).split()
# Removal markers and the rows of former nodes stay for an hour or more.
PASS_TIME = """
    UPDATE dunlin.item SET expires_ms = 1 WHERE expires_ms IS NOT NULL;
    UPDATE dunlin.retained SET expires_ms = 1 WHERE expires_ms IS NOT NULL;
    UPDATE dunlin.node SET expelled_at = expelled_at - interval '2 hours' WHERE expelled"""


class Churn:
    def __init__(self, deploy, remote, hook):
        self.deploy, self.remote, self.hook, self.rounds = deploy, remote, hook, 0
        bridge = {"server": f"127.0.0.1:{remote.port}", "client_id": "site"}
        self.config = CONFIG | {"connectors": [{"name": "mqtt", "mqtt": bridge}, hook.connector()]}
        self.nodes = deploy(self.config)
        self.near, self.far, self.database = self.nodes[0], self.nodes[-1], deploy.database
        for node in self.nodes:
            node.api.key = ADMIN["secret"]

    def run_round(self):
        self.rounds += 1
        name = f"r{self.rounds}"
        for n in range(CLIENTS):
            self.churn_clients(f"{name}c{n}")
            self.churn_access(f"{name}u{n}")
        self.churn_token(name)
        self.churn_rules(name)
        self.churn_messages(name)
        if self.database:
            self.churn_node(name)
        for node in (*self.nodes, self.remote):
            while node.clients:
                node.clients.pop().close()
        self.await_ends()

    def churn_clients(self, name):
        will = {"topic": f"{name}/will", "payload": b"gone", "qos": 1, "retain": False}
        killed = self.far.client(f"{name}-killed", 5, will=will)
        killed.subscribe(f"{name}/+/killed", 1)
        commands = Commands(self.near.api, f"{name}-killed")
        commands.put("acknowledged")
        killed.take()
        commands.put("unanswered", expiryS=1)
        Commands(self.near.api, f"{name}-unknown").put("unsent", expiryS=1, requires="nothing")
        offline(self.far, f"{name}-expires", f"$share/{name}/{name}/#", expiry_s=1)
        offline(self.far, f"{name}-deleted", f"{name}/#")
        publisher = self.near.client(f"{name}-publisher", 5)
        for topic in (f"{name}/a", f"$delayed/1/{name}/a"):
            assert publisher.publish_acked(topic, "x", 2) < 0x80
        killed.reset()
        call(self.near, "DELETE", f"/clients/{name}-deleted/session")

    def churn_access(self, name):
        call(self.near, "POST", "/users", {"name": name, "secret": "s" * 20})
        self.near.client(name, 5, user=name, password="s" * 20)
        call(self.far, "DELETE", f"/users/{name}")
        call(self.near, "POST", "/devices", {"clientId": f"GID_a@@@{name}"})
        call(self.far, "DELETE", f"/devices/GID_a@@@{name}")
        call(self.near, "POST", "/bans", {"userName": name, "durationS": 1})
        call(self.near, "POST", "/bans", {"clientId": name})
        call(self.near, "DELETE", f"/bans/clientId/{name}")

    def churn_token(self, name):
        wanted = {"key": "key", "filters": [f"home/{name}"], "publish": True}
        wanted["untilMs"] = int(time.time() + 86400) * 1000
        token = call(self.near, "POST", "/tokens", wanted)
        call(self.far, "POST", "/tokens/revoke", {"key": "key", "token": token["token"]})

    def churn_rules(self, name):
        up, down = f"{name}/up", f"{name}/down"
        rules = {
            "out": {"type": "outbound", "connector": "mqtt", "topics": [up]},
            "in": {"type": "inbound", "connector": "mqtt", "topics": [down]},
            "hook": {"type": "outbound", "connector": "remote", "topics": [up], "paused": True},
            "status": {"type": "status", "connector": "remote", "group": f"GID_{name}"},
        }
        if not self.database:
            rules["queue"] = {"type": "outbound", "topics": [up], "queue": name}
        backend = self.remote.client(name, 5)
        backend.subscribe(up)
        subscriptions = gauges(self.remote)["subscriptions"]
        for kind, rule in rules.items():
            call(self.near, "PUT", f"/rules/{name}{kind}", rule)
        device = self.near.client(f"GID_{name}@@@1", 5)
        device.subscribe(down, 1)
        wait_until(lambda: gauges(self.remote)["subscriptions"] > subscriptions)
        device.publish_acked(up, name)
        assert backend.take().topic == up
        backend.publish_acked(down, name)
        assert device.take().topic == down
        for kind in rules:
            call(self.far, "DELETE", f"/rules/{name}{kind}")
        wait_until(lambda: any(m.get("payload") == name for m in self.hook.accepted))
        if not self.database:
            self.near.api.queue_drain(name, name, len)
            call(self.near, "DELETE", f"/queues/{name}")

    def churn_messages(self, name):
        offline(self.far, f"{name}-abandoned", f"{name}/results/#")
        c = self.near.client(f"{name}-publisher", 5)
        results = [(f"{name}/results/{n}", "x" * 500, 2) for n in range(MESSAGES)]
        publish_many(c, results, retain=True)
        publish_many(c, [(f"{name}/state", payload, None) for payload in ("x", "")], retain=True)
        if self.database:
            await_at_most(lambda: row_counts(self.database), {"chunk": 0})
        else:
            await_at_most(lambda: gauges(self.far), {"messages_queued": 0, "store_bytes": 0})
        call(self.near, "DELETE", f"/clients/{name}-abandoned/session")

    def churn_node(self, name):
        cluster = self.near.config["cluster"] | {"listen": f"127.0.0.1:{free_ports(1)[0]}"}
        own = self.database.config() | {"node": {"name": name}, "cluster": cluster}
        node = Node(self.deploy.binary, self.deploy.folder / name, merge(self.config, own), None)
        self.deploy.nodes.append(node)
        client = node.start().client(name, 5, clean=False, props={"session_expiry": 1})
        client.subscribe(f"{name}/#", 1)
        if self.rounds % 2:
            assert node.terminate() == 0
        else:
            node.kill9()
        client.close()

    def await_ends(self):
        for node in self.nodes:
            await_at_most(lambda node=node: gauges(node), dict.fromkeys(EMPTY_GAUGES, 0))
        await_at_most(lambda: gauges(self.remote), {"connections": 0})
        if self.database:
            await_at_most(self.rows_later, dict.fromkeys(EMPTY_TABLES, 0) | {"node": 2})
            # The next change deletes the removals that have expired.
            call(self.near, "POST", "/users", {"name": "stays", "secret": "s" * 20})

    def rows_later(self):
        self.database.sql(PASS_TIME)
        return row_counts(self.database)

    def levels(self):
        found = {}
        for node in self.nodes:
            counts, values = process_counts(node), gauges(node)
            counts |= {name: values.get(name, 0) for name in ("series", "store_bytes")}
            found |= {f"{node.folder.name}: {name}": count for name, count in counts.items()}
        if self.database:
            found |= row_counts(self.database)
            found["item"] -= self.rounds  # a revocation stays until its token has expired
            del found["audit"], found["census"]
        return found


def heap_mib(node):
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"RssAnon:\s*(\d+)", status)[1]) / 1024


def check_heap(samples):
    """The first half of the run fills the write buffers, caches and event buffers."""
    quarter = len(samples) // 4
    assert quarter >= 2, "CHURN_SECONDS is too short to judge the heap"
    before = statistics.median(samples[-2 * quarter : -quarter])
    after = statistics.median(samples[-quarter:])
    print(f"median heap: {before:.1f} MiB in the third quarter, {after:.1f} MiB in the fourth")
    assert after <= before + HEAP_GROWTH_MAX_MIB


def test_rounds_with_new_names_leave_nothing_behind(deploy, tmp_path):
    remote = Node(deploy.binary, tmp_path / "remote", {"store": {"sessions": "memory"}}, None)
    deploy.nodes.append(remote)
    with MockWebhook() as hook:
        churn = Churn(deploy, remote.start(), hook)
        churn.run_round()
        first, heaps, end = churn.levels(), [], time.monotonic() + SECONDS
        while churn.rounds < 3 or time.monotonic() < end:
            churn.run_round()
            await_at_most(churn.levels, first)
            heaps.append([round(heap_mib(node), 1) for node in churn.nodes])
            print(f"round {churn.rounds}: heap {heaps[-1]} MiB", flush=True)
    if SECONDS:
        for samples in zip(*heaps, strict=True):
            check_heap(samples)
