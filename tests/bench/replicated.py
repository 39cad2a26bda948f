#!/usr/bin/env python3
"""Measures `store.sessions: postgresql` beside NATS and RabbitMQ with three replicas.

    tests/bench/replicated.py [--systems dunlin nats rabbitmq] [--scenarios pairs fan-in ...]
    tests/bench/replicated.py --against OTHER_DUNLIN [--runs 5] [--scenarios ...]

Messages have QoS 1 and, except in `large`, 100 bytes. All sessions are persistent. CPU time
includes every process of a system: for Dunlin three nodes, the primary and two standbys. The exit
code is 1 if Dunlin misses a goal. DUNLIN_BIN and LOAD_BIN name the programs (default: those in
bazel-bin).
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
from pathlib import Path
from typing import Any

import replicated_systems as systems

BUILT = Path(__file__).resolve().parents[2] / "bazel-bin"
# A node would take DUNLIN_BIN for a configuration key.
DUNLIN = os.path.abspath(os.environ.pop("DUNLIN_BIN", BUILT / "broker/dunlin"))
LOAD = os.environ.get("LOAD_BIN", BUILT / "load/dunlin-load")
SYSTEMS = {
    "dunlin": lambda: systems.dunlin(DUNLIN),
    # The payloads of dunlin-load compress far better than real ones. This is the other extreme.
    "uncompressed": lambda: systems.dunlin(DUNLIN, compresses=False),
    "nats": systems.nats,
    "nats-sync": lambda: systems.nats(sync_interval="always"),
    "rabbitmq": systems.rabbitmq,
}
# The arguments of dunlin-load, and the goal as a share of the best peer's CPU time per message.
SCENARIOS = {
    "pairs": ("pairs --pairs 200 --window 32", 0.1),
    "fan-in": ("fan-in --publishers 50 --window 32 --outstanding 4000", 0.1),
    "sparse-200": ("pairs --pairs 200 --rate 400 --independent", 0.5),
    "sparse-1000": ("pairs --pairs 1000 --rate 2000 --independent", 0.5),
    "sparse-5000": ("pairs --pairs 5000 --rate 10000 --independent", 0.5),
}
# Likewise, but the goal is a multiple of the best rate among the peers that sync. The publishers
# are on the first node, and the subscriber is on the second.
RATE_SCENARIOS = {
    "awaiting": ("fan-in --publishers 16 --window 1", 1.2),
    "large": ("fan-in --publishers 50 --window 32 --outstanding 200 --payload 65536", 0.7),
}
SPARSE_P99_MS = 50
WARM_UP = "pairs --pairs 3 --rate 60 --seconds 0.5 --warmup 0"


def cpu_seconds(pids):
    """Includes the children that have ended, such as autovacuum workers."""
    ticks = 0
    for pid in pids:
        try:
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        except (FileNotFoundError, ProcessLookupError):
            continue
        ticks += sum(map(int, fields[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


def cpu_by_role(system):
    return {role: cpu_seconds(pids) for role, pids in system.processes().items()}


def run_load(system, arguments, seconds, apart=False):
    """The result of dunlin-load. `shares` divides the CPU time of the whole run among the roles."""
    targets = ",".join(f"127.0.0.1:{port}" for port in system.ports)
    # A node opens database connections at their first use, and their backends must be counted.
    warm_up = [LOAD, *WARM_UP.split(), "--qos", "1", "--persistent", "--target", targets]
    subprocess.run(warm_up, capture_output=True, check=True)
    command = [LOAD, *arguments.split(), "--qos", "1", "--persistent"]
    if "--payload" not in command:
        command += ["--payload", "100"]
    if apart:
        targets, second, *_ = targets.split(",")
        command += ["--subscriber-target", second]
    command += ["--target", targets, "--connecting", "16", "--setup-max", "180"]
    command += ["--drain-max", "30", "--warmup", "5"]  # as long as acknowledgements are deferred
    command += ["--pid", ",".join(str(p) for pids in system.processes().values() for p in pids)]
    command += ["--seconds", str(seconds), "--json", "-", "--quiet", "--keep-sessions"]
    before = cpu_by_role(system)
    result = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=False).stdout)
    used = {role: total - before[role] for role, total in cpu_by_role(system).items()}
    return result | {"shares": {role: s / sum(used.values()) for role, s in used.items()}}


def run_scenario(system: systems.System, name: str, seconds: float) -> dict[str, Any]:
    arguments, _ = (SCENARIOS | RATE_SCENARIOS)[name]
    return dict(run_load(system, arguments, seconds, apart=name in RATE_SCENARIOS))


def cost(result):
    """Microseconds of CPU time per delivered message; None if the run failed."""
    return result.get("broker_cpu_us_per_message") if result["exit_code"] == 0 else None


def describe(result):
    if "broker_cpu_us_per_message" not in result:
        return f"failed: {result.get('error') or result.get('first_error')}"
    shares = ", ".join(f"{role} {share:.0%}" for role, share in result["shares"].items())
    latency = result["delivery_ms"]
    return (
        f"{result['broker_cpu_us_per_message']:8.1f} us {result['delivered_per_s']:8.0f} /s  "
        f"p50 {latency['p50']:7.1f} ms  p99 {latency['p99']:7.1f} ms  {shares}; "
        f"other programs {result['other_cpu_percent']:.0f}% of a core"
        + ("" if cost(result) else f"; FAILED with exit code {result['exit_code']}")
    )


def meets_goal(name, results):
    """Prints the comparison of Dunlin with the best peer that finished the scenario."""
    own = results.pop("dunlin")
    results.pop("uncompressed", None)
    met = cost(own) is not None
    if met and name.startswith("sparse") and own["delivery_ms"]["p99"] > SPARSE_P99_MS:
        print(f"  p99 is over {SPARSE_P99_MS} ms")
        met = False
    peers = [c for c in map(cost, results.values()) if c]
    if cost(own) and peers:
        ratio, goal = cost(own) / min(peers), SCENARIOS[name][1]
        print(f"  {ratio:.3f} of the best peer's CPU time (goal: at most {goal})")
        met = met and ratio <= goal
    return met


def meets_rate_goal(name: str, results: dict[str, dict[str, Any]]) -> bool:
    """The peers do not compress, so Dunlin's figure is that of `uncompressed`, if it has run."""
    own = results.get("uncompressed") or results["dunlin"]
    if not cost(own):
        return False
    syncing = [results[title] for title in ("nats-sync", "rabbitmq") if title in results]
    if not (rates := [result["delivered_per_s"] for result in syncing if cost(result)]):
        return True
    ratio, goal = float(own["delivered_per_s"]) / max(map(float, rates)), RATE_SCENARIOS[name][1]
    print(f"  {ratio:.2f} times the best rate of a peer that syncs (goal: at least {goal})")
    return ratio >= goal


def compare_builds(name: str, other: str, runs: int, seconds: float) -> bool:
    """Prints the medians of alternating runs. False: a run has failed."""
    costs: dict[str, list[float]] = {"dunlin": [], "other": []}
    with systems.postgresql() as first:
        for title, program in [("dunlin", DUNLIN), ("other", other)] * runs:
            with systems.dunlin_on(first.server.database(), program) as system:
                result = run_scenario(system, name, seconds)
            system.database.drop()
            print(f"  {title:13}{describe(result)}", flush=True)
            if not cost(result):
                return False
            costs[title].append(cost(result))
    own, others = map(statistics.median, costs.values())
    print(f"  {own / others:.3f} of the other build's CPU time: {own:.1f} and {others:.1f} us")
    return True


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=list(SYSTEMS))
    scenarios = [*SCENARIOS, *RATE_SCENARIOS]
    parser.add_argument("--scenarios", nargs="+", choices=scenarios, default=scenarios)
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--against", type=os.path.abspath, help="instead of --systems")
    parser.add_argument("--runs", type=int, default=5, help="of each build, with --against")
    options = parser.parse_args()
    met = True
    for name in options.scenarios:
        print(name, flush=True)
        if options.against:
            met = compare_builds(name, options.against, options.runs, options.seconds) and met
            continue
        results = {}
        for title in options.systems:
            with SYSTEMS[title]() as system:
                results[title] = run_scenario(system, name, options.seconds)
            print(f"  {title:13}{describe(results[title])}", flush=True)
        if name in RATE_SCENARIOS and results.keys() & {"dunlin", "uncompressed"}:
            met = meets_rate_goal(name, results) and met
        elif "dunlin" in results:
            met = meets_goal(name, results) and met
    return 0 if met else 1


if __name__ == "__main__":
    sys.exit(main())
