#!/usr/bin/env python3
"""What attacks and unusual clients do to a node, for one or more versions of the program: its latency and its memory.

    $(tests/e2e/venv.sh) tests/e2e/hostile_compare.py DUNLIN...

Each of them meets a new node with one reactor and default limits. It takes about three minutes for each program.
"""
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from pathlib import Path

import hostile
from kit import wire
from kit.node import Dunlin
from kit.wire import Wire

ATTACK_S = 4


@contextlib.contextmanager
def running(binary, **config):
    with tempfile.TemporaryDirectory() as folder:
        node = Dunlin(binary, folder, config)
        node.config["node"]["reactors"] = 1
        node.target = hostile.prepare(node)
        node.start()
        yield node
        node.kill9()


def cpu_seconds(node):
    fields = Path(f"/proc/{node.process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory(node):
    return f"{hostile.resident_mb(node.process.pid):.0f} MB"


def attacked(binary, names):
    with running(binary) as node:
        cpu, begun = cpu_seconds(node), time.monotonic()
        seen = hostile.under(names, node.target, ATTACK_S, node.process.pid)
        cpu = (cpu_seconds(node) - cpu) / (time.monotonic() - begun)
        return f"p99 {seen['p99_ms']:.1f} ms, {seen['rss_mb']:.0f} MB, {100 * cpu:.0f} % of a core"


def unread_log(binary):
    """Clients come and go while nobody reads the log."""
    with running(binary) as node:
        node.terminate()
        node.process = subprocess.Popen([binary, "serve", "--config", str(node.config_path)], stderr=subprocess.PIPE)
        node.await_ready()
        for n in range(3000):
            try:
                Wire.open(node.port, f"client{n}", 5).close()
            except (OSError, wire.Closed, wire.Nothing):
                return f"stops after {n} clients"
        return "3000 clients are served"


def long_polls(binary):
    """300 consumers wait for messages of a queue."""
    with running(binary) as node:
        base = f"http://127.0.0.1:{node.http_port}"

        def ask(path):
            try:
                with urllib.request.urlopen(base + path, timeout=10) as answer:
                    return answer.status
            except OSError as e:
                return getattr(e, "code", e)

        for _ in range(300):
            threading.Thread(target=ask, args=["/api/v1/queues/q/messages?group=g&wait=8s"], daemon=True).start()
        time.sleep(2)
        return f"/healthz answers {ask('/healthz')}"


def retained(binary):
    """261 retained messages of 1 MB, while overload protection begins at 200 MiB."""
    with running(binary, overload={"memory_high_bytes": "200MiB"}) as node:
        device, taken = Wire.open(node.port, "device", 5), 0
        with contextlib.suppress(OSError, wire.Closed, wire.Nothing):
            for n in range(261):
                device.send(wire.publish(f"large/{n}", bytes(1_000_000), 5, 1, 1, retain=True))
                taken += device.expect("puback").reason < 0x80
        device.close()
        time.sleep(3)
        new = Wire(node.port, 5)
        new.send(wire.connect("new", 5))
        return f"{taken} are taken, and a new client gets CONNACK {new.expect('connack').reason:#x}"


def many_filters(binary):
    """One message matches 65,536 filters of one client."""
    levels = 16
    with running(binary, limits={"subscriptions_per_client_max": 1 << levels}) as node:
        reader = Wire.open(node.port, "reader", 5, timeout=60)
        for n in range(1 << levels):
            name = "/".join("+" if n >> i & 1 else "a" for i in range(levels))
            reader.send(wire.subscribe(n % 65535 + 1, [(name, 0)], 5, {"subscription_id": n + 1}))
            reader.expect("suback")
        sender, cpu = Wire.open(node.port, "sender", 5, timeout=60), cpu_seconds(node)
        sender.publish_acked("/".join("a" * levels), b"x", 1)
        return f"{cpu_seconds(node) - cpu:.2f} s of processor time"


def offline_members(binary):
    """A shared subscription has 6,000 members that are offline, and one that is not."""
    messages = 20_000
    with running(binary) as node:
        for n in range(6001):
            member = Wire.open(node.port, f"member{n}", 5, clean=False, props={"session_expiry": 3600})
            member.subscribe("$share/g/t", 0)
            if n < 6000:
                member.close()
        sender, cpu = Wire.open(node.port, "sender", 5, timeout=60), cpu_seconds(node)
        for _ in range(messages):
            sender.send(wire.publish("t", b"x", 5))
        sender.send(hostile.PING)
        sender.expect("pingresp")
        return f"{(cpu_seconds(node) - cpu) / messages * 1e6:.0f} us of processor time for each message"


def subscriptions(binary):
    """A million subscriptions come and go."""
    with running(binary) as node:
        before = memory(node)
        clients = [Wire.open(node.port, f"client{n}", 5, timeout=60) for n in range(100)]
        for n, c in enumerate(clients):
            c.send(wire.subscribe(1, [(f"site{n}/device{i}/value", 0) for i in range(10_000)], 5))
            c.expect("suback")
        for c in clients:
            c.close()
        time.sleep(3)
        return f"{before} before, {memory(node)} after"


def reloads(binary):
    """A configuration with 20,000 users is reloaded 8 times."""
    with running(binary) as node:
        scram = node.config["access"]["users"][0]["scram"]
        users = node.config["access"]["users"] = [{"name": f"user{n}", "scram": scram} for n in range(20_000)]

        def reload(n):
            users[0]["name"] = f"changed{n}"
            node.config_path.write_text(json.dumps(node.config))
            node.api.call("POST", "/api/v1/reload", {})

        reload(0)
        before = memory(node)
        for n in range(1, 9):
            reload(n)
        return f"{before} before, {memory(node)} after"


def main():
    for binary in sys.argv[1:]:
        print(binary)
        for names in [[], *([name] for name in hostile.ATTACKS), list(hostile.ATTACKS)]:
            print(f"  {'all at once' if len(names) > 1 else ''.join(names) or 'no attack'}: {attacked(binary, names)}", flush=True)
        for other in (unread_log, long_polls, retained, many_filters, offline_members, subscriptions, reloads):
            print(f"  {other.__doc__} {other(binary)}", flush=True)


if __name__ == "__main__":
    main()
