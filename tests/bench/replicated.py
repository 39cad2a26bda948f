#!/usr/bin/env python3
"""Measures `store.sessions: postgresql` beside RabbitMQ and NATS, or beside another build.

    tests/bench/replicated.py [--systems NAME...] [--loads NAME...] [--runs 3] [--seconds 3]
    tests/bench/replicated.py --against OTHER_DUNLIN [--database-ms 5] [--loads NAME...]

Prints a Markdown table of medians, and each single run on stderr. Another system is first in each
round. A load that has lost or duplicated a message in any run is shown as failed, and the exit
code is then 1. DUNLIN_BIN and LOAD_BIN name the programs (default: those in bazel-bin).
"""

import argparse
import os
import signal
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager, ExitStack
from dataclasses import dataclass
from functools import partial

import replicated_loads as loads
import replicated_systems as systems
from replicated_loads import PAIRS, Failure, Figures
from replicated_systems import System

# isort: split
from kit.wire import Closed, Nothing

# A node would take DUNLIN_BIN for a configuration key.
DUNLIN = os.path.abspath(os.environ.pop("DUNLIN_BIN", systems.BUILT / "broker/dunlin"))
TITLES = {
    "dunlin": "Dunlin",
    "rabbitmq": f"RabbitMQ {systems.RABBITMQ}",
    "nats": f"NATS {systems.NATS}",
}


@dataclass
class Load:
    cluster: int  # loads with the same number share a new cluster, in the order of LOADS
    measure: Callable[[System, float], Figures]
    rows: dict[str, str]  # the title of each figure; more is better if it ends in "/s"


def traffic(cluster: int, arguments: str, title: str, **more: int) -> Load:
    measure = partial(loads.traffic, arguments=arguments, **more)
    return Load(cluster, measure, {"rate" if title.endswith("/s") else "p50": title})


FAN_IN = "fan-in --publishers 50 --window 32"
LARGE = f"{FAN_IN} --outstanding 200 --payload 65536"
# fmt: off
LOADS = {
    "lone": traffic(1, "fan-in --publishers 1 --rate 50", "Latency at 50 messages/s, ms"),
    "awaiting": traffic(1, "fan-in --publishers 16 --window 1",
                        "16 publishers, window 1, deliveries/s", wal_per_s=1),
    "fan-in": traffic(1, f"{FAN_IN} --outstanding 4000",
                      "50 publishers, window 32, deliveries/s", wal_per_s=5),
    "failover": Load(1, loads.failover, {"seconds": "Failover of connected clients, s"}),
    "large": traffic(2, LARGE, "64 KiB, new cluster, deliveries/s"),
    "large-recycled": traffic(2, LARGE, "64 KiB, recycled WAL, deliveries/s", wal_per_s=14),
    # A peer can take seconds for the first message to new sessions.
    "fan-out": traffic(2, "fan-out --subscribers 500 --outstanding 1",
                       "500 subscribers, deliveries/s", warm_up=5),
    "idle": Load(3, loads.idle, {"percent": "Idle CPU, %", "memory": "Idle memory, MB"}),
    "clean": Load(3, loads.clean_connects, {"connects": "Clean CONNECTs/s"}),
    "sessions": Load(3, loads.sessions, {
        "new": "New sessions/s", "resumed": "Resumed sessions/s",
        "percent": "Idle CPU, 400 sessions, %", "memory": "Idle memory, 400 sessions, MB"}),
    "sparse": traffic(3, f"{PAIRS} --rate 400", "Latency at 400 messages/s, ms"),
    "pairs": traffic(3, f"{PAIRS} --window 32 --outstanding 4000",
                     "200 pairs, deliveries/s", wal_per_s=5),
    # Dunlin defers the storing of acknowledgements by 5 s. The peers cannot hold this rate.
    "steady": traffic(4, "pairs --pairs 1000 --rate 6000 --independent",
                      "2,000 messages/s for each node, deliveries/s", warm_up=5, wal_per_s=1),
}
# fmt: on
LOADS_OF_PEERS = [name for name in LOADS if name != "steady"]
LOADS_OF_BUILDS = ["awaiting", "fan-in", "pairs", "steady"]
COSTS = {
    "cpu": "CPU time per message, µs",
    "database": "of which the database, µs",
    "primary": "of which its primary, µs",
}
Results = dict[tuple[str, str], list[Figures | None]]  # by load and system; None: a failed run


def start(name: str, due: list[str], options: argparse.Namespace) -> AbstractContextManager[System]:
    if name == "rabbitmq":
        return systems.rabbitmq()
    if name == "nats":
        # With the default of 5 s, it fails when hundreds of clients subscribe at once. With more,
        # a request that is lost with a node can delay the failover.
        return systems.nats(api_timeout="5s" if "failover" in due else "60s")
    return systems.dunlin(DUNLIN if name == "dunlin" else options.against, options.database_ms)


def measure(name: str, due: list[str], options: argparse.Namespace, results: Results) -> None:
    """Runs the loads on one cluster. After a failure, the remaining ones get a new cluster."""

    def record(figures: Figures | None, text: str) -> None:
        print(f"{time.strftime('%T')} {name}, {due[0]}: {text}", file=sys.stderr)
        results[due.pop(0), name].append(figures)

    while due:
        with ExitStack() as running:
            try:
                system = running.enter_context(start(name, due, options))
                while due:
                    figures = LOADS[due[0]].measure(system, options.seconds)
                    record(figures, ", ".join(f"{k} {number(v)}" for k, v in figures.items()))
            except (Failure, AssertionError, OSError, Closed, Nothing) as error:
                record(None, f"FAILED: {error}")


def median(runs: list[Figures | None], figure: str) -> float | None:
    values = [run[figure] for run in runs if run]
    return statistics.median(values) if len(values) == len(runs) else None


def number(value: float | None) -> str:
    return "failed" if value is None else f"{float(f'{value:.3g}'):,.10g}"


def print_row(cells: Iterable[str]) -> None:
    print(f"| {' | '.join(cells)} |")


def print_peers(names: list[str], chosen: list[str], results: Results) -> None:
    """The advantage is over the better peer. The best figure of a row is bold."""
    print_row(["Load", *(TITLES[name] for name in names), "Advantage"])
    print("|---" * (len(names) + 2) + "|")
    for load in chosen:
        for figure, title in LOADS[load].rows.items():
            medians = {name: median(results[load, name], figure) for name in names}
            exponent = 1 if title.endswith("/s") else -1
            scores = {name: value**exponent for name, value in medians.items() if value}
            best = max(scores, key=scores.__getitem__, default=None)
            cells = [f"**{number(v)}**" if n == best else number(v) for n, v in medians.items()]
            own = scores.pop("dunlin", None)
            advantage = number(float(f"{own / max(scores.values()):.2g}")) if own and scores else ""
            print_row([title, *cells, advantage])


def print_builds(names: list[str], chosen: list[str], results: Results) -> None:
    print_row(["Load", "Figure", "This build", "The other", "Ratio"])
    print("|---" * 5 + "|")
    for load in chosen:
        measured = {key for name in names for run in results[load, name] for key in run or ()}
        costs = {figure: title for figure, title in COSTS.items() if figure in measured}
        for figure, title in (LOADS[load].rows | costs).items():
            own, other = (median(results[load, name], figure) for name in names)
            ratio = f"{own / other:.3f}" if own and other else ""
            print_row([load, title, number(own), number(other), ratio])


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    beside = parser.add_mutually_exclusive_group()
    beside.add_argument("--systems", nargs="+", choices=TITLES, default=list(TITLES))
    beside.add_argument("--against", type=os.path.abspath, help="another build of Dunlin")
    parser.add_argument("--loads", nargs="+", choices=LOADS)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3, help="of each measurement")
    parser.add_argument("--database-ms", type=float, default=0, help="added to each round trip")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    names = ["dunlin", "other"] if options.against else options.systems
    wanted = options.loads or (LOADS_OF_BUILDS if options.against else LOADS_OF_PEERS)
    chosen = [name for name in LOADS if name in wanted]
    results: Results = defaultdict(list)
    for turn in range(options.runs):
        first = turn % len(names)
        for cluster in sorted({LOADS[load].cluster for load in chosen}):
            for name in names[first:] + names[:first]:
                due = [load for load in chosen if LOADS[load].cluster == cluster]
                measure(name, due, options, results)
    (print_builds if options.against else print_peers)(names, chosen, results)
    return 1 if any(None in runs for runs in results.values()) else 0


if __name__ == "__main__":
    sys.exit(main())
