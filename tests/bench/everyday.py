#!/usr/bin/env python3
"""Measures latency and cost at ordinary loads: everyday.py PROGRAM... [--rates 0 50 400 2000]

1,000 devices take turns, at random times, to publish 100 bytes at QoS 1. --to names the receivers:
  rule           a webhook, through a rule
  sessions       200 persistent subscribers, each at another node than its publishers
  clean          the same with clean sessions, which need no commit
  group          six persistent members of a shared subscription
  command        200 connected devices, which get commands through another node's HTTP API
  local-command  the same through the API of the device's own node

Several programs take turns, each time with new nodes and an empty store. The table has the medians,
and their ratios to those of the first program. Each single run is on stderr. The exit code is 1 if
a message or an acknowledgement is missing. tests/bench/README.md explains the columns.
"""

import argparse
import contextlib
import json
import os
import resource
import signal
import statistics
import sys
import time
from collections.abc import Iterator
from dataclasses import replace

from everyday_system import Config, Databases, disk_node
from replicated import number, print_row
from replicated_loads import Figures, cpu_by_role
from replicated_systems import System

# isort: split
from everyday_loop import Loop
from everyday_traffic import COMMANDS, DEVICES, RECEIVERS, Load, Traffic
from kit.node import free_ports

PUBLISHERS = 4
COLUMNS = [
    *("delivery p50", "delivery p99", "ack p50", "ack p99", "round trips"),
    *("messages/s", "requests/s", "calls/s", "commits/s", "calls/message", "commits/message"),
    *("nodes %", "primary %", "standbys %", "all %"),
]
type Run = dict[Load, Figures]


def plan(options: argparse.Namespace) -> Iterator[Load]:
    """A backend that is absent does not return, so its rows are the rule's last."""
    if 0 in options.rates:
        yield Load()
    paces = [Load(rate=rate) for rate in options.rates if rate] + options.windows
    present = [ms for ms in options.backend_ms if ms is not None]
    absent = [ms for ms in options.backend_ms if ms is None]
    for to in options.to:
        if to != "rule":
            yield from (replace(pace, to=to) for pace in paces if pace.rate or to not in COMMANDS)
            continue
        for delays in present, absent:
            yield from (
                replace(pace, to=to, rule=rule, backend_ms=ms)
                for pace in paces
                for rule in range(len(options.rule))
                for ms in delays
            )


def title(load: Load, options: argparse.Namespace) -> str:
    parts = [load.to]
    if load.to == "rule":
        parts += [f"{key} {value}" for key, value in options.rule[load.rule].items()]
        if load.backend_ms != 0:
            parts.append(f"backend {load.backend_ms:g} ms" if load.backend_ms else "no backend")
    if load.rate or load.window:
        parts.append(f"{load.rate}/s" if load.rate else f"{load.publishers}x{load.window}")
    return ", ".join(parts)


def configuration(options: argparse.Namespace, webhook_port: int) -> Config:
    common = {"type": "outbound", "connector": "hook"}
    return {
        "connectors": [{"name": "hook", "webhook": {"url": f"http://127.0.0.1:{webhook_port}/"}}],
        "rules": [
            {"id": f"rule{n}", "topics": [f"rule{n}/#"]} | common | keys
            for n, keys in enumerate(options.rule)
        ],
        "commands": {"enabled": any(to in COMMANDS for to in options.to)},
    }


def latencies(traffic: Traffic, numbers: range) -> Figures:
    figures = {}
    for name, times in ("delivery", traffic.delivered), ("ack", traffic.acknowledged):
        if ms := sorted(1000 * (times[n] - traffic.sent[n]) for n in numbers if n in times):
            figures |= {f"{name} p50": ms[len(ms) // 2], f"{name} p99": ms[len(ms) * 99 // 100]}
    return figures


def measure(
    load: Load, traffic: Traffic, system: System, databases: Databases, options: argparse.Namespace
) -> Figures:
    def totals() -> Figures:
        counts = {"messages": len(traffic.acknowledged), "requests": traffic.webhook.requests}
        counts |= databases.counts() if system.database else {}
        used = {f"{role} %": 100 * seconds for role, seconds in cpu_by_role(system).items()}
        used["all %"] = sum(used.values())
        return {f"{name}/s": count for name, count in counts.items()} | used

    traffic.start(load)
    traffic.loop.run(options.warmup)
    before, first, began = totals(), traffic.count, time.monotonic()
    traffic.loop.run(options.seconds)
    after, last, seconds = totals(), traffic.count, time.monotonic() - began
    traffic.finish()
    rates = {name: (after[name] - before[name]) / seconds for name in after}
    if load.to != "rule" or load.backend_ms is None:
        del rates["requests/s"]
    figures = latencies(traffic, range(first, last)) | rates
    if options.database_ms and load.to in COMMANDS and "delivery p50" in figures:
        figures["round trips"] = figures["delivery p50"] / options.database_ms
    return figures


def per_message(figures: Figures, idle: Figures) -> Figures:
    """What a message adds to the calls and commits of idling."""
    return {
        f"{name}/message": (figures[f"{name}/s"] - idle[f"{name}/s"]) / figures["messages/s"]
        for name in ("calls", "commits")
        if f"{name}/s" in idle and figures["messages/s"]
    }


def run(program: str, databases: Databases, options: argparse.Namespace) -> Run:
    (port,) = free_ports(1)
    config = configuration(options, port)
    results: Run = {}
    with contextlib.closing(Loop()) as loop:
        traffic = Traffic(loop, port)
        with (
            databases.cluster(program, options.nodes, config, options.store)
            if options.nodes
            else disk_node(program, config, options.store)
        ) as system:
            assert system.cluster
            traffic.connect(system.cluster.nodes, options.to)
            for load in plan(options):
                figures = measure(load, traffic, system, databases, options)
                results[load] = figures | per_message(figures, results.get(Load(), {}))
                text = ", ".join(f"{name} {number(v)}" for name, v in results[load].items())
                print(f"{program}: {title(load, options)}: {text}", file=sys.stderr)
    return results


def medians(runs: list[Run], load: Load) -> Figures:
    names = [name for name in runs[0][load] if all(name in each[load] for each in runs)]
    return {name: statistics.median(each[load][name] for each in runs) for name in names}


def print_table(runs: list[list[Run]], options: argparse.Namespace) -> None:
    """`runs` has those of each program."""
    rows = {load: [medians(own, load) for own in runs] for load in runs[0][0]}
    measured = {name for row in rows.values() for figures in row for name in figures}
    columns = sorted(measured, key=COLUMNS.index)
    print_row(["Load", "Program", *columns])
    print("|---" * (len(columns) + 2) + "|")
    for load, (base, *others) in rows.items():
        lines = {"1": base}
        for n, figures in enumerate(others, 2):
            ratios = {name: v / base[name] for name, v in figures.items() if base.get(name)}
            lines |= {str(n): figures, f"{n} ÷ 1": ratios}
        for label, figures in lines.items():
            cells = (number(figures[name]) if name in figures else "" for name in columns)
            print_row([title(load, options), label, *cells])


def window(text: str) -> Load:
    publishers, _, size = text.rpartition("x")
    load = Load(publishers=int(publishers or PUBLISHERS), window=int(size))
    if not (0 < load.publishers <= DEVICES and load.window > 0):
        raise ValueError(text)
    return load


def delay(text: str) -> float | None:
    return None if text == "absent" else float(text)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("programs", nargs="+", type=os.path.abspath)
    add("--runs", type=int, default=1, help="of each program")
    add("--seconds", type=float, default=5, help="measured for each row")
    add("--warmup", type=float, default=1, help="seconds before them")
    add("--nodes", type=int, default=3, choices=range(11), help="0: one node on disk")
    add("--to", nargs="+", choices=RECEIVERS, default=["rule", "sessions"])
    add("--rates", type=int, nargs="*", default=[0, 50, 400, 2000], help="messages/s; 0: idle")
    in_flight = f"10: {PUBLISHERS} publishers keep 10 messages each in flight; 50x32: 50 keep 32"
    add("--windows", type=window, nargs="+", default=[], help=in_flight)
    add("--backend-ms", type=delay, nargs="+", default=[0], help="the webhook's delays, or absent")
    add("--database-ms", type=float, default=0, help="added to each round trip")
    add("--store", type=json.loads, default={}, help='its keys: {"batch_interval_ms": 3}')
    add("--rule", type=json.loads, nargs="+", default=[{}], help='of each rule: {"linger_ms": 0}')
    options = parser.parse_args()
    options.to = [to for to in RECEIVERS if to in options.to]
    if options.database_ms and not options.nodes:
        parser.error("a node on disk has no database for --database-ms")
    if options.runs < 1 or not any(plan(options)):
        parser.error("there is nothing to measure")
    return options


def main() -> None:
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    runs: list[list[Run]] = [[] for _ in options.programs]
    with Databases() as databases:
        if options.nodes:
            databases.start(options.database_ms)
        for turn in range(options.runs):
            for n in range(turn, turn + len(runs)):  # another program is first in each round
                index = n % len(runs)
                runs[index].append(run(options.programs[index], databases, options))
        print_table(runs, options)
        sys.stdout.flush()  # removing the servers takes seconds


if __name__ == "__main__":
    main()
