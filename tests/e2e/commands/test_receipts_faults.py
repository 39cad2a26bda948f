"""The promises of commands: random transitions on both stores, and real nodes under faults.

COMMANDS sets how many are sent through the faults (./test.sh --long commands).
"""

import http.client
import itertools
import json
import os
import random
import subprocess
import threading
import time
import zlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from kit import wire
from kit.checker import History, built_program
from kit.commands import Commands
from kit.deployment import DISK
from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.postgresql_nodes import await_exit_after_expulsion
from kit.seed import SEED
from kit.wire import Closed, Nothing, Wire

COUNT = int(os.environ.get("COMMANDS", "600"))
DEVICES = 6 if COUNT < 10_000 else 40
ROUNDS = max(1, COUNT // 20_000)
pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(400 + COUNT // 25)]


def test_random_transitions_keep_the_promises_on_both_stores(database, tmp_path):
    program = built_program("tests/unit/broker/commands:random_transitions")
    command = [program, database.url, tmp_path / "commands", str(max(400, COUNT // 5)), str(SEED)]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, f"seed {SEED}: {done.stderr}"
    reached = "acknowledged replied rejected expired cancelled replaced dropped unconfirmed"
    assert {*reached.split(), "removed", "outdated"} <= set(done.stdout.split())


class Run:
    """A backend and a device for each client ID. Both change nodes at random."""

    def __init__(self, nodes):
        self.nodes, self.history = nodes, History()
        self.epoch_ms = int(time.time() * 1000)
        self.clients = [f"d{n}" for n in range(DEVICES)]
        self.random = random.Random(SEED)
        self.stored, self.allowed = [], 0
        self.must_arrive = set()  # neither withdrawn nor with a short expiry
        self.ended = threading.Event()

    def note(self, action, r, **more):
        times = {name: r[f"{name}Ms"] for name in ("created", "expires", "sent", "finished")}
        more |= {name: ms - self.epoch_ms for name, ms in times.items() if ms}
        more |= {"kind": r["state"], "digest": zlib.crc32(json.dumps(r).encode())}
        more |= {"message": r["commandId"], "attempts": r["attempts"]}
        self.history.add(action, r["clientId"], **more)

    def ask(self, client, method, name, body=None):
        """Repeats the request until its outcome is known."""
        while not self.ended.is_set():
            try:
                to = Commands(self.random.choice(self.nodes).api, client)
                status, record = to.call(method, f"/{name}", body)
            except (OSError, http.client.HTTPException):
                status = 503
            if status < 300:
                return self.note("record", record, new=status == 201)
            if (method, status) == ("DELETE", 409):
                return None
            assert status == 503, (status, record)
            time.sleep(0.05)
        return None

    def backend(self, client):
        dice = random.Random(f"{SEED}{client}")
        kinds = {"plain": {}, "cancel": {}, "key": {"key": "k"}, "short": {"expiryS": 1}}
        kinds |= {"online": {"requires": "connection"}, "reject": {}, "once": {"attemptsMax": 1}}
        kinds |= {"reply": {"responseTopic": "reply", "expiryS": 5}}
        for n in range(COUNT // DEVICES):
            while len(self.stored) >= self.allowed and not self.ended.wait(0.05):
                pass
            kind = dice.choice(["plain"] * 4 + list(kinds))
            name = f"{client}-{n}-{kind}"
            body = {"topic": "t", "payload": name, "requires": "nothing"} | kinds[kind]
            self.history.add("submit", client, message=name)
            for _ in range(dice.choice([1, 1, 1, 2])):
                self.ask(client, "PUT", name, body)
            if kind == "cancel":
                self.ask(client, "DELETE", name)
            if kind == "plain":
                self.must_arrive.add(name)
            if n % 20 == 19:  # so that the device keeps up
                self.ask(client, "GET", f"{name}?wait=5s")
            self.stored.append(name)

    def serve(self, connection, log, dice):
        while not self.ended.is_set():
            try:
                got = connection.recv(0.5)
            except Nothing:
                continue
            if got.kind == "suback":
                continue
            if got.kind != "publish":
                return
            name = got.payload.decode()
            log.add("deliver", message=name)
            if dice.random() < 0.03:
                return
            log.add("refuse" if name.endswith("reject") else "complete", message=name)
            connection.ack("puback", got.pid, 0x83 if name.endswith("reject") else 0)
            if name.endswith("reply"):
                log.add("publish", message=name)
                connection.publish("reply", name, props={"correlation_data": got.payload})
            if dice.random() < 0.03:
                return

    def device(self, client):
        dice = random.Random(f"{client}{SEED}")
        while not self.ended.wait(0.05):
            try:
                connection = Wire(dice.choice(self.nodes).port, 5)
                with connection.socket:
                    clean = dice.random() < 0.3
                    connection.send(wire.connect(client, 5, clean, 0, {"session_expiry": 600}))
                    connection.send(wire.subscribe(1, [("t", 0)], 5))
                    if connection.recv().reason == 0:
                        self.serve(connection, self.history.connection(client), dice)
            except (Closed, Nothing, OSError):
                pass

    def wait(self, holds, what):
        def step():
            for job in self.jobs:
                if job.done():
                    job.result()
            for node in self.nodes:  # a busy machine can cost a node its lease
                if not node.running() and node.process.returncode == 1:
                    node.launch_only()
            return holds()

        wait_until(step, 120 + COUNT / 100, what, every=0.05 if COUNT < 10_000 else 1)

    def through(self, faults, hook):
        """Each fault begins while commands are under way. Returns the final records."""
        share = COUNT // (len(faults) + 1)
        self.history.add("rule", "receipts")
        with ThreadPoolExecutor(2 * DEVICES) as pool:
            work = itertools.product((self.backend, self.device), self.clients)
            self.jobs = [pool.submit(*job) for job in work]
            try:
                for n, fault in enumerate(faults, 1):
                    self.allowed = n * share + share * 2 // 3
                    self.wait(lambda n=n: len(self.stored) >= n * share, "progress")
                    with self.history.fault("kill", "any"):
                        fault()
                self.allowed = COUNT
                self.wait(lambda: len(self.stored) == COUNT, "all submissions")
                self.wait(lambda: len(set(hook.payloads())) >= COUNT, "all receipts")
            finally:
                self.ended.set()
        for m in list(hook.accepted):
            self.note("receipt", json.loads(m["payload"]), group="receipts")
        api = self.nodes[0].await_ready().api
        records = [r for client in self.clients for r in Commands(api, client).records()]
        for r in records:
            self.note("record", r)
        return records


def test_no_receipt_is_missing_or_false(deploy, make_postgresql):
    def kill(node):
        node.kill9()
        node.launch_only()
        node.await_ready()

    def fence_falsely(node):
        schema = "SELECT pronamespace::regnamespace FROM pg_proc WHERE proname = 'fence'"
        fence = f"""SELECT {database.sql(schema)}.expel(id, NULL, only_fences => true)
            FROM dunlin.node WHERE name = '{node.config["node"]["name"]}' AND NOT expelled"""
        wait_until(lambda: not node.running() or "t" in database.sql(fence), what="the fence")
        await_exit_after_expulsion(node)
        node.launch_only()
        node.await_ready()

    def fail_over():
        server.failover()
        server.start()

    with MockWebhook() as hook:
        rule = {"id": "r", "type": "outbound", "connector": "remote", "topics": ["$SYS/receipts/#"]}
        config = {
            "commands": {"enabled": True, "open_max": 1000},
            "connectors": [hook.connector()],
            "rules": [rule],
        }
        if deploy.kind == DISK:
            nodes = deploy(config)
            faults = [lambda: kill(nodes[0])] * 3
        else:
            server = make_postgresql(standbys=2)
            database = server.database()
            nodes = deploy(config | database.config(), count=3)
            faults = [lambda: kill(nodes[0]), fail_over, lambda: kill(nodes[1])]
            faults.append(lambda: fence_falsely(nodes[2]))
        run = Run(nodes)
        records = run.through(faults * ROUNDS, hook)
    assert run.history.violations("commands") == []
    print(run.history.counts)
    assert run.history.counts["commands"] == len(records) == COUNT
    assert {r["state"] for r in records if r["commandId"] in run.must_arrive} == {"acknowledged"}
    assert all(r["attempts"] <= 1 for r in records if r["commandId"].endswith("once"))
    assert all(r["reply"]["payload"] == r["commandId"] for r in records if r["state"] == "replied")
