"""Dunlin's main job, with real parts only: devices on Paho, two nodes on PostgreSQL, RocketMQ, and
a backend on its official Java client. The test judges by what the applications at both ends saw.
"""

import contextlib
import json
import shutil
from collections import Counter, defaultdict

import pytest
from kit.commands import Commands
from kit.java_clients import Backend
from kit.node import wait_until
from kit.paho_device import Device
from kit.rules import await_rule, change_rule
from kit.slow import HANG_S

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(900)]
# The proxy hides the messages that a dead node had received for this long.
INVISIBLE_S = 60
OUTBOUND = {
    "reports": {"type": "outbound", "topic": "sensors"},
    "status": {"type": "status", "group": "GID_fleet"},
    "receipts": {"type": "outbound", "topics": ["$SYS/receipts/#"]},
}


def await_same(what, seen, expected):
    """Until seen() has all that is expected. It may have duplicates, but nothing else."""

    def missing():
        return sorted(set(expected) - set(seen()))

    wait_until(lambda: not missing(), HANG_S + INVISIBLE_S, lambda: f"{what}: lost {missing()}")
    assert set(seen()) == set(expected), what


class Platform:
    """The backend application. It records each message that RocketMQ has acknowledged."""

    def __init__(self, server, client):
        self.server, self.client, self.backend = server, client, Backend(server, client)
        self.topics = {name: server.topic() for name in (*OUTBOUND, "down")}
        self.group = server.group()
        self.sent = defaultdict(list)  # payloads by client ID
        self.outcomes = []  # the receipts that are due

    def config(self):
        down = {"type": "inbound", "topic": "home", "group": self.group, "commands": True}
        rules = OUTBOUND | {"down": down}
        return {
            "rocketmq": self.server.config() if self.client == "Grpc" else self.server.section(),
            "commands": {"enabled": True},
            "rules": [{"id": name, "queue": self.topics[name], **rules[name]} for name in rules],
        }

    def received(self, rule):
        return self.backend.listen(self.topics[rule]).wait(lambda _: True)

    def reports(self):
        return [
            (m.properties["clientId"], m.properties["topic"], m.body.decode())
            for m in self.received("reports")
        ]

    def receipts(self):
        records = [json.loads(m.body) for m in self.received("receipts")]
        return [
            (r["clientId"], r["commandId"], r["state"], r.get("reply", {}).get("payload"))
            for r in records
        ]

    def connections(self):
        """Each connection as (client ID, its number, event), in the order of the sequences."""
        events = [json.loads(m.body) for m in self.received("status")]
        channels, found = defaultdict(dict), []
        for event in sorted(events, key=lambda event: event["sequence"]):
            numbers = channels[event["clientId"]]
            number = numbers.setdefault(event["channelId"], len(numbers))
            found.append((event["clientId"], number, event["eventType"]))
        return found

    def message(self, name, **properties):
        self.sent[name].append(f"{name}-{len(self.sent[name])}")
        properties = {"mqttSecondTopic": f"/{name}"} | properties
        return {"body": self.sent[name][-1], "properties": properties}

    def command(self, name, state="acknowledged", **properties):
        message = self.message(name, mqttSecondTopic=f"/p2p/{name}", **properties)
        command_id = message["properties"]["dunlinCommandId"] = f"order-{len(self.outcomes)}"
        reply = f"done {message['body']}" if state == "replied" else None
        self.outcomes.append((name, command_id, state, reply))
        return message

    def send(self, messages):
        self.server.java.send(self.topics["down"], messages, self.client)

    def send_to(self, devices):
        """Three messages and three commands for each device."""
        kinds = [self.message, self.command] * 3
        self.send([make(device.name) for make in kinds for device in devices])


def check_everything_has_arrived(platform, devices):
    for device in devices:
        device.await_acknowledgements()
        await_same(device.name, device.handled.copy, platform.sent[device.name])
    reports = [(d.name, f"sensors/{d.name}", payload) for d in devices for payload in d.reports]
    await_same("reports", platform.reports, reports)
    await_same("receipts", platform.receipts, platform.outcomes)


def run_without_failures(platform, devices):
    for device in devices:
        device.report(20)
    platform.send_to(devices)
    asked = [device.name for device in devices if device.version == 5]
    platform.send([platform.command(n, "replied", mqtt5ResponseTopic=f"re/{n}") for n in asked])
    platform.send([platform.command("GID_fleet@@@unknown", "dropped")])

    check_everything_has_arrived(platform, devices)
    await_same("status", platform.connections, [(d.name, 0, "connect") for d in devices])
    assert max(Counter(platform.reports()).values()) == 1


def lose_a_node(platform, devices, victim, survivor):
    """The node dies while it owes reports, receipts, messages and commands."""
    moved = [device for device in devices if device.node is victim]
    offline, stalled, *active = moved
    offline.disconnect()
    wait_until(lambda: (offline.name, 0, "tcpclean") in platform.connections(), HANG_S, "its event")
    stalled.stall()
    for rule in ("reports", "receipts"):
        await_rule(victim, rule, lag=0)
        change_rule(victim, rule, paused=True)
        await_rule(victim, rule, state="paused")

    platform.send_to(devices)
    for device in active:
        device.report(20)
        device.await_acknowledgements()
    await_rule(victim, "reports", lag=20 * len(active))
    wait_until(lambda: victim.api.rule("receipts")["lag"], HANG_S, "receipts in the spool")
    commands = Commands(survivor.api, stalled.name)
    wait_until(lambda: "sent" in [c["state"] for c in commands.records()], HANG_S, "an attempt")

    for device in set(devices) - {offline, stalled}:
        device.report(50)
    victim.kill9()
    shutil.rmtree(victim.data_dir)
    platform.send_to(devices)
    for device in moved:
        device.connect(survivor)
        assert device.session_present == [False, True]
        device.report(5)
    check_everything_has_arrived(platform, devices)

    events = [(d.name, 0, "connect") for d in devices] + [(offline.name, 0, "disconnect")]
    events += [(d.name, *event) for d in moved for event in ((0, "tcpclean"), (1, "connect"))]
    await_same("status", platform.connections, events)


@pytest.mark.parametrize(
    "backend, client",
    [
        pytest.param("rocketmq", "Grpc", marks=pytest.mark.part(name="main-job")),
        pytest.param("rocketmq", "Remoting", marks=pytest.mark.part(name="main-job")),
        ("rocketmq4", "Remoting"),
    ],
)
def test_nothing_acknowledged_is_lost_with_a_node(request, backend, client, database, make_cluster):
    """The nodes use the same protocol as the backend's client."""
    server = request.getfixturevalue(backend)
    platform = Platform(server, client)
    nodes = victim, survivor = make_cluster(2, database.config() | platform.config()).nodes
    if client == "Remoting":
        server.await_members(platform.group, 2)
    devices = [Device(f"GID_fleet@@@{n}", version) for n, version in enumerate([5, 5, 4, 4] * 3)]

    with contextlib.ExitStack() as cleanup:
        cleanup.callback(platform.backend.close)
        for n, device in enumerate(devices):
            cleanup.callback(device.disconnect)
            device.connect(nodes[n % 2])
        run_without_failures(platform, devices)
        lose_a_node(platform, devices, victim, survivor)
        for rule in platform.topics:
            await_rule(survivor, rule, state="running", lag=0, deadLettersKept=0)
