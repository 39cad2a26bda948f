"""The manual's advice on duplicates, presence and restores gives right results with RocketMQ.

The programs and commands are those of the pages. Only addresses, names and paths are put in.
"""

import contextlib
import json
import os
import random
import re
import sqlite3
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest
from kit.commands import Commands
from kit.deployment import DISK, POSTGRESQL
from kit.device_credentials import device_login, log_in
from kit.guides import Running, online_after
from kit.manual import DOCS, commands, console_steps
from kit.node import await_equal, wait_until
from kit.operator import reload, rewrite
from kit.postgresql import programs
from kit.seed import SEED
from kit.slow import HANG_S

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(600)]  # with the start of RocketMQ
BACKUP = "operate/backup.md"
ADMIN = "a1" * 32


@contextlib.contextmanager
def consumer(rocketmq, folder, page, name, names):
    """Yields a function that waits for a condition while the program runs."""
    addresses = {"127.0.0.1:8081": rocketmq.endpoint} | names
    for imported in ("online.py", "reports_rocketmq.py"):
        Running(folder, "backends.md", imported, addresses)

    with Running(folder, page, name, addresses) as service:

        def await_result(read, expected):
            def has_come():  # the program ends at once while the proxy does not know the topic
                if not service.running():
                    service.start([sys.executable, "-u", name], cwd=folder)
                return read(service) == expected

            wait_until(has_come, 120, lambda: f"{read(service)}\n{service.log_tail()}", every=0.2)

        yield await_result


def group_from_the_start(rocketmq, topic, queues):
    group = rocketmq.group()
    for queue in range(queues):
        rocketmq.must(15, topic=topic, consumerGroup=group, queueId=queue, commitOffset=0)
    return group


def test_a_reading_is_billed_once(rocketmq, deploy, tmp_path):
    topic = rocketmq.topic(queues=1)  # so the last reading is billed last
    rule = {"id": "up", "type": "outbound", "topic": "sensors", "queue": topic}
    near, far = deploy.pair({"rocketmq": rocketmq.section(), "rules": [rule]})

    def reading(number):
        return json.dumps({"number": number, "wh": 4200})

    def await_stored(count):
        wait_until(lambda: len(rocketmq.messages(topic, 1)) >= count, what=f"{count} messages")
        return rocketmq.messages(topic, 1)

    # The charger does not read its PUBACK before the restart, so it retransmits the reading.
    near.client("a", clean=False).publish("sensors/a", reading(1), 1, pid=7)
    await_stored(1)
    near.stop()
    near.start()
    charger = far.client("a", clean=False)
    charger.publish_acked("sensors/a", reading(1), pid=7, dup=True)
    wait_until(lambda: len({m.properties["UNIQ_KEY"] for m in await_stored(2)}) == 2)

    charger.publish_acked("sensors/a", "malformed")
    charger.publish_acked("sensors/a", reading(2))
    near.client("b").publish_acked("sensors/b", reading(1))
    for copy in reversed(await_stored(5)):
        kept = {name: copy.properties[name] for name in ("UNIQ_KEY", "clientId")}
        rocketmq.put(topic, [copy.body], **kept)
    charger.publish_acked("sensors/a", reading(3))

    def charges(_):
        with (
            contextlib.closing(sqlite3.connect(tmp_path / "billing.db")) as database,
            contextlib.suppress(sqlite3.OperationalError),  # it has no table yet
        ):
            return sorted(database.execute("SELECT * FROM charge"))

    names = {"sensors_up": topic, '"billing"': repr(group_from_the_start(rocketmq, topic, 1))}
    with consumer(rocketmq, tmp_path, "no-data-loss.md", "billing.py", names) as await_result:
        await_result(charges, [("a", 1, 4200), ("a", 2, 4200), ("a", 3, 4200), ("b", 1, 4200)])


def test_presence_in_any_order_and_across_restarts(rocketmq, deploy, tmp_path):
    topic = rocketmq.topic(queues=4)
    rule = {"id": "presence", "type": "status", "group": "GID", "queue": topic}
    config = {"rocketmq": rocketmq.section(), "rules": [rule], "limits": {"will_grace_s": 1}}
    near, far = deploy.pair(config)
    connections = Counter()

    def connect(node, name):
        connections[f"GID@@@{name}"] += 1
        return node.client(f"GID@@@{name}", keep_alive=0)

    def events():
        return [json.loads(m.body) for m in rocketmq.messages(topic)]

    def await_events(kind, expected):
        def counts():
            seen = {(e["clientId"], e["channelId"]) for e in events() if e["eventType"] == kind}
            return Counter(client for client, _ in seen)

        await_equal(counts, expected)

    for end in (near.stop, near.kill9):
        connect(near, f"gone-at-{end.__name__}")
        connect(near, "returned")
        await_events("connect", connections)
        end()
        near.start()
    connect(far, "returned")
    connect(near, "lost").close()
    for node in (near, far, near):
        connect(node, "left").go_offline()
        connect(node, "taken-over")
    online = {"GID@@@returned", "GID@@@taken-over"}
    await_events("connect", connections)
    await_events("tcpclean", connections - Counter(online))
    sent = events()
    assert {"sequence" in event for event in sent} == {deploy.kind == POSTGRESQL}

    orders = random.Random(SEED)
    for _ in range(200):
        assert online_after(orders.sample(sent * 2, 2 * len(sent))) == online

    # Each queue has a part of the events, and then all of them again, the newest first.
    copies = [json.dumps(e).encode() for e in sorted(sent, key=lambda e: e["time"], reverse=True)]
    for queue in range(4):
        rocketmq.put(topic, copies, queue)

    def shown(service):
        lines = re.findall(r"^(GID\S+) is (\w+)$", service.log(), re.M)
        return len(lines) >= 5 * len(sent) and dict(lines)

    names = {'"presence"': repr(topic), '"online"': repr(group_from_the_start(rocketmq, topic, 4))}
    with consumer(rocketmq, tmp_path, "backends.md", "online_rocketmq.py", names) as await_result:
        await_result(shown, {c: "online" if c in online else "offline" for c in connections})


class Operator:
    """Types the manual's commands in the folder of the first node."""

    def __init__(self, deploy, method):
        self.deploy, self.method = deploy, method
        self.node, self.database = deploy.nodes[0], deploy.database
        (deploy.folder / "dunlin").symlink_to(Path(self.node.binary).resolve())
        self.environment = os.environ | {"PATH": f"{deploy.folder}:{os.environ['PATH']}"}
        self.names = {
            "var/lib/dunlin": str(self.node.data_dir).removeprefix("/"),
            "etc/dunlin": str(self.node.config_path).removeprefix("/"),
            "dunlin:dunlin": f"{os.getuid()}:{os.getgid()}",
        }

    def type(self, text):
        for line in map(str.strip, text.strip().splitlines()):
            if line == "systemctl stop dunlin":
                self.node.stop()
            elif line == "systemctl start dunlin":
                # Unlike start(), this does not write the configuration file.
                self.node.launch([self.node.binary, "serve"], cwd=self.node.folder)
                self.node.await_ready()
            else:
                self.run(re.sub("|".join(self.names), lambda m: self.names[m[0]], line))

    def run(self, line, **variables):
        options = {"cwd": self.node.folder, "env": self.environment | variables, "timeout": HANG_S}
        done = subprocess.run(["bash", "-ec", line], input=b"", capture_output=True, **options)
        assert done.returncode == 0, done

    def back_up(self):
        if self.method == "online":
            self.type("\n".join(line for line, _ in console_steps(BACKUP)))
        elif self.method == "archive":
            self.type(commands(BACKUP, "Back up")[-1])
        else:
            dump = self.node.folder / "dunlin.dump"
            self.database.server.client("pg_dump", "-Fc", "--file", dump, self.database.name)

    def restore(self):
        if self.deploy.kind == DISK:
            lines = commands(BACKUP, "Restore")[0].splitlines()
            if self.method == "online":
                lines[2] = re.search("the third line with `(.*?)`", (DOCS / BACKUP).read_text())[1]
            self.type("\n".join(lines))
            return
        page = (DOCS / "operate/database.md").read_text()
        steps = re.search(r"## Restore a backup\n(.*?)\n## ", page, re.S)[1]
        assert re.search("#before-you-restore.*pg_restore.*#before-devices-connect", steps, re.S)
        load, mark = re.findall(r"```\n(.*?)```", steps, re.S)
        for node in self.deploy.nodes:
            node.stop()
        self.run(
            re.sub(r"dunlin(?!\.dump)", self.database.name, load),
            PATH=f"{programs()}:{os.environ['PATH']}",
            PGHOST="127.0.0.1",
            PGPORT=str(self.database.server.primary),
            PGUSER="postgres",
            PGPASSWORD=self.database.server.password,
        )
        self.type(mark)
        self.deploy.start()


@pytest.mark.parametrize(
    "deploy, method",
    [(DISK, "archive"), (DISK, "online"), (POSTGRESQL, "dump")],
    indirect=["deploy"],
)
def test_a_restore_repeats_no_command_and_revives_no_credential(rocketmq, deploy, method):
    topic, group = rocketmq.topic(queues=2), rocketmq.group()
    rule = {"id": "down", "type": "inbound", "topic": "home", "queue": topic, "group": group}
    everything = {"client_id": "any", "topics": [{"filter": "#"}]}
    roles = [{"name": name} | everything for name in ("anonymous", "default")]
    access = {"anonymous": True, "roles": roles}
    users = [{"name": name, "password": "pw"} for name in ("stays", "in-file")]
    config = {
        "rocketmq": rocketmq.section(),
        "rules": [rule | {"commands": True}],
        "commands": {"enabled": True, "subscribe_wait_ms": 0},
        "access": access | {"users": users},
        "product": {"topics": ["home"]},
        "http": {"keys": [{"name": "admin", "role": "admin", "secret": ADMIN}]},
    }
    nodes = deploy(config)
    for node in nodes:
        node.api.key = ADMIN
    node, operator = nodes[0], Operator(deploy, method)
    records = Commands(node.api, "lock")

    def change(method, path, body=None):
        status, text = node.api.call(method, f"/api/v1/{path}", body)
        assert status < 300, text
        return json.loads(text)

    def send(name, queue):
        properties = {"mqttSecondTopic": "/p2p/lock", "dunlinCommandRequires": "nothing"}
        rocketmq.put(topic, [name.encode()], queue, dunlinCommandId=name, **properties)

    def executes(*names):
        lock = node.client("lock", clean=False)
        assert sorted(lock.take().payload.decode() for _ in names) == sorted(names)
        assert all(records.outcome(name)[0] == "acknowledged" for name in names)
        lock.go_offline()

    change("POST", "users", {"name": "removed", "secret": "pw"})
    stolen, rotated = (change("POST", "devices", {"clientId": name}) for name in ("d1", "d2"))
    rocketmq.await_members(group, len(nodes))
    send("open-in-backup", 0)
    wait_until(records.records)
    operator.back_up()

    send("after-backup", 1)
    send("redelivered", 0)
    executes("open-in-backup", "after-backup", "redelivered")
    change("DELETE", "users/removed")
    change("DELETE", "devices/d1")
    change("POST", "users", {"name": "added", "secret": "pw"})
    current = change("POST", "devices", {"clientId": "d2"})
    for each in nodes:
        rewrite(each, access=access | {"users": users[:1]})
        assert reload(each)[0] == 200

    operator.type(*commands(BACKUP, "Before you restore"))
    operator.restore()
    assert device_login(node, stolen)[1] == 0 and not records.get("open-in-backup")["final"]
    send("redelivered", 1)  # as after a crash before the offset was committed
    await_equal(lambda: len(rocketmq.messages(topic, 2)), 4)

    load, cancel = commands(BACKUP, "Before devices connect")
    operator.type(load)
    progress = re.search(r"`mqadmin (consumerProgress -g) GROUP`", (DOCS / BACKUP).read_text())[1]
    wait_until(lambda: re.search(r"Diff Total: 0\b", rocketmq.mqadmin(*progress.split(), group)))
    operator.type(cancel)

    send("new", 0)
    executes("new")  # a client's commands are in order, so an older one would have come first
    for each in nodes:

        def logins(at=each):
            names = ("stays", "added", "removed", "in-file")
            by_password = [log_in(at, name, name, "pw")[1] == 0 for name in names]
            return by_password + [device_login(at, d)[1] == 0 for d in (current, rotated, stolen)]

        await_equal(logins, [True, True, False, False, True, False, False])
