"""The servers, devices and backends of a rehearsal, and their steady traffic."""

import contextlib
import math
import random
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from costs import cpu_seconds, machine_cpu_seconds
from devices import Devices, impatience
from kit.certificates import Authority
from kit.node import free_ports, merge, port_open, wait_until
from kit.rocketmq4 import RocketMQ4
from kit.slow import SLOW
from ledger import COMMANDS, FROM_MQTT, FROM_ROCKETMQ, STAMP, STREAMS, Receipts, Reports, Stream
from mqtt_backends import Bystander, Client
from nodes import make_nodes
from plan import ROUND_TRIP_S
from queue_backend import BROKER_CONF, GROUP, QUEUES, QueueBackend
from stored import copy_of_template, populate

RULES = [
    {"id": "reports", "type": "outbound", "topic": "up", "order": "device"},
    {"id": "receipts", "type": "outbound", "topics": ["$SYS/receipts/#"]},
    {"id": "down", "type": "inbound", "topic": "down", "group": GROUP, "commands": True},
]
MEMBERS = 3
REPORTS_PER_MESSAGE = 25  # for each of the three streams to single devices
START_S = 600
GROUP_ORDER, RULE_ORDER = "reports out of order in the group", "reports out of order in RocketMQ"
MESSAGE_ORDER, DISCONNECTS = "MQTT messages out of order", "connections lost"
TIMEOUTS = "timeouts of connected devices"


class Fleet(contextlib.ExitStack):
    def __init__(self, plan):
        super().__init__()
        self.plan, self.size = plan, plan.size
        self.streams = [Stream(n, self.size.devices) for n in range(len(STREAMS))]
        self.in_group, self.receipts = Reports(self.size.devices), Receipts()
        # Each node of a cluster has its own spool, so a device that moves can overtake itself.
        self.in_rocketmq = Reports(self.size.devices, per_connection=plan.clustered)
        self.database = self.traffic_at = None
        self.clients = []
        self.further_receivers = {}
        self.wills = set()  # the devices whose will has arrived
        self.random = random.Random(1)

    def own(self, thing):
        return self.enter_context(contextlib.closing(thing))

    def start(self):
        store = self.start_database() if self.plan.clustered else {}
        self.start_rocketmq()
        rules = [rule | {"queue": rule["id"]} for rule in RULES]
        limits = {"limits": {"queue_messages_max": self.size.queue_messages}}
        self.start_nodes(store | limits | {"rocketmq": self.rocketmq.section(), "rules": rules})
        self.start_backends()
        self.devices = self.own(Devices(self.plan.load))

    def start_database(self):
        self.database = self.enter_context(copy_of_template(self.plan))
        (port,), database = free_ports(1), self.database
        script = Path(__file__).with_name("delay.py")
        command = [sys.executable, script, *map(str, (port, database.server.primary, ROUND_TRIP_S))]
        self.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True))
        wait_until(lambda: port_open(port), what="the relay")
        login = f"{database.name}:{database.password}"
        return database.config(url=f"postgresql://{login}@127.0.0.1:{port}/{database.name}")

    def start_rocketmq(self):
        print("Starting RocketMQ")
        self.rocketmq = RocketMQ4(self.plan.folder / "rocketmq")
        self.rocketmq.env["RMQ4_BROKER_CONF"] = BROKER_CONF
        self.callback(self.rocketmq.stop)
        self.rocketmq.start()
        for topic, queues in QUEUES.items():
            self.rocketmq.topic(topic, queues)
        self.rocketmq.group(GROUP)

    def start_nodes(self, config):
        print("Starting the nodes")
        self.authority = Authority(self.plan.folder)
        certificate = self.authority.server()
        names = [f"n{n + 1}" for n in range(self.size.nodes)]
        self.nodes = make_nodes(self.plan, names, merge(config, self.plan.config))
        self.ports = [node.port for node in self.nodes]
        for node in self.nodes:
            self.own(node).add_tls(certificate).launch_only()
        for node in self.nodes:
            wait_until(node._ready, START_S, node.log_tail, every=0.2)
        if not self.plan.clustered:
            populate(self.plan, self.nodes[0], self.size.stored)
        self.rocketmq.await_members(GROUP, len(self.nodes))

    def start_backends(self):
        lock = threading.Lock()

        def note(data, at):
            with lock:
                self.in_group.note(data, at)

        # The last node is killed. The bystander shares the first one with both broadcasts.
        for n in range(MEMBERS):
            self.add(Client(f"member{n}", self.ports, -1 - n, "$share/backends/up/#", note))
        self.sender = self.add(Client("sender", self.ports, -1))
        self.broadcasters = [self.add(Client(f"broadcaster{n}", self.ports)) for n in range(2)]
        self.add(Client("presence", self.ports, 0, "will/#", self.note_will))
        self.bystander = self.add(Bystander(self.ports))
        self.queue = self.own(QueueBackend(self.rocketmq, self.in_rocketmq, self.receipts))
        self.queue.start()
        wait_until(lambda: all(client.ready for client in self.clients), what="the MQTT backends")

    def note_will(self, data: bytes, at: int) -> None:
        first, index, _, _ = STAMP.unpack_from(data, at)
        self.wills.add(first + index)

    @contextlib.contextmanager
    def expecting(self, name: str, ledger: Reports, offset: int) -> Iterator[None]:
        """Adds a row to the balance: `ledger` is due the number of all reports, plus `offset`."""
        self.further_receivers[name] = ledger, offset
        try:
            yield
        finally:
            del self.further_receivers[name]

    def add(self, client):
        self.clients.append(self.own(client))
        client.start()
        return client

    def connect_devices(self):
        options = {"broadcast-topic": "all/news", "ca": self.authority.certificate}
        if self.size.timeout_s:
            options |= impatience(self.size.timeout_s * SLOW)
        tls = self.size.devices // 10
        self.devices.add(self.size.devices - tls, [f"127.0.0.1:{p}" for p in self.ports], options)
        options["connecting"] = 64  # one process computes the handshakes of all these devices
        self.devices.add(tls, [f"tls://127.0.0.1:{node.tls_port}" for node in self.nodes], options)

    def set_traffic(self, on):
        self.traffic_at = time.monotonic() if on else None

    def send_due_traffic(self):
        """Once a second. Spread evenly, it would fill all idle CPU time with small batches, and
        subtracting it from a phase would leave nothing."""
        seconds = math.ceil(time.monotonic() - self.traffic_at) if self.traffic_at else 0
        if seconds <= 0:
            return
        self.traffic_at += seconds
        reports = seconds * self.size.reports_per_s
        self.devices.report(reports)
        for _ in range(0, reports, 2 * REPORTS_PER_MESSAGE):
            device = self.random.randrange(self.size.devices)
            for _ in range(2):  # in quick succession, to test their order
                self.sender.publish(f"down/d{device}", self.streams[FROM_MQTT].next_payload(device))
                payload = self.streams[FROM_ROCKETMQ].next_payload(device)
                self.queue.send(device, payload, mqttSecondTopic=f"/d{device}")
                self.send_command(device)

    def send_command(self, device):
        payload = self.streams[COMMANDS].next_payload(device)
        name = f"c{self.streams[COMMANDS].due}"
        self.receipts.awaited.add((f"d{device}", name))
        self.queue.send(device, payload, mqttSecondTopic=f"/p2p/d{device}", dunlinCommandId=name)

    def balance(self):
        """Two counters: what is due, and what has happened, without duplicates."""
        devices = self.devices.instruct()
        clients = [c for c in self.clients if not c.closed.is_set()]
        reports, senders = devices["reports"], [self.sender, *self.broadcasters]
        rows = {
            "connected devices": (self.devices.count, devices["ready"]),
            "connected backends": (len(clients), sum(c.ready for c in clients)),
            "PUBACKs for devices": (reports, devices["acknowledged"] + devices["refused"]),
            "PUBACKs for backends": (
                sum(c.published for c in senders),
                sum(c.answered for c in senders),
            ),
            "reports in the group": (reports - devices["refused"], self.in_group.arrived),
            "reports in RocketMQ": (reports - devices["refused"], self.in_rocketmq.arrived),
            "receipts": (self.streams[COMMANDS].due, self.receipts.arrived),
        }
        for name, (ledger, offset) in self.further_receivers.items():
            rows[name] = reports + offset, ledger.arrived
        for name, stream in zip(STREAMS, self.streams):
            rows[name] = stream.due, devices[f"received_{stream.number}"]
        return [Counter({name: row[side] for name, row in rows.items()}) for side in (0, 1)]

    def incidents(self):
        """Counts that fail a phase in which they rise, unless it allows them."""
        counts = self.devices.instruct()
        for name in ("refused", "sessions_lost", "disconnects"):
            counts[name] += sum(getattr(client, name) for client in self.clients)
        seen = {
            "messages refused": counts["refused"],
            "sessions lost": counts["sessions_lost"],
            "subscriptions denied": counts["subscriptions_denied"],
            "misrouted or malformed messages": counts["unexpected"],
            "receipts that are not `acknowledged`": self.receipts.wrong,
            DISCONNECTS: counts["disconnects"] - counts["timeouts"],
            TIMEOUTS: counts["timeouts"],
            MESSAGE_ORDER: counts[f"reordered_{FROM_MQTT}"],
            GROUP_ORDER: self.in_group.reordered,
            RULE_ORDER: self.in_rocketmq.reordered,
        }
        return sum((node.losses() for node in self.nodes), Counter(seen))

    def clues(self):
        found = {
            "connection error": "; ".join(sorted(self.devices.last_errors)),
            "reordering in the group": self.in_group.example,
            "reordering in RocketMQ": self.in_rocketmq.example,
            "wrong receipt": self.receipts.example,
        }
        return [f"the last {name}: {text}" for name, text in found.items() if text]

    def clocks(self):
        for node in self.nodes:
            node.sample()
        server = self.database and self.database.server
        pids = [pid for port in server.ports for pid in server.pids(port)] if server else []
        return {
            "seconds": time.monotonic(),
            "nodes, CPU s": sum(sum(node.cpu_by_pid.values()) for node in self.nodes),
            "database, CPU s": cpu_seconds(pids),
            "machine, CPU s": machine_cpu_seconds(),
        }
