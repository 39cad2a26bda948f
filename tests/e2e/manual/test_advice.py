"""The manual's advice on duplicates and presence gives right results with RocketMQ.

The programs are those of the pages. Only addresses, names and paths are put in.
"""

import contextlib
import json
import random
import re
import sqlite3
import sys
from collections import Counter

import pytest
from kit.deployment import POSTGRESQL
from kit.guides import Running, online_after
from kit.node import await_equal, wait_until
from kit.seed import SEED

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(600)]  # with the start of RocketMQ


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
