"""Divides the tests among the workers of `pytest -n`.

The tests of a group run in one worker, in the order of their files. A group is a file, or all the
tests that use one of the Java servers, which then starts only once. Those tests are marked
`alone`, since a Java server that starts beside other tests exceeds its own timeouts.

Most groups wait, so there are more workers than cores. The CPU-bound groups share one worker per
core. If more of them ran at once, they would end no sooner, and servers would exceed timeouts.
Of the others, the longest start first, so that all workers end at about the same time.
"""

import json
import os
from pathlib import Path

import pytest

# Fixtures for a whole group. A test names one as an argument, or in its parameter `backend`.
SERVERS = ("rocketmq4", "rocketmq", "local_rocketmq", "guarded_rocketmq", "kafka")
CPU_BOUND = """test_api_document test_cluster_crash test_console test_console_access
    test_console_forms test_console_losses test_console_rules test_crash test_examples
    test_generated_clients test_helm_chart test_hostile test_packages test_real_clients
    test_slowloris""".split()
RECORD = Path(__file__).resolve().parents[2] / "durations.json"  # tools/durations.py writes it
UNRECORDED_S = 20


def servers_of(item: pytest.Item) -> list[str]:
    backend = item.callspec.params.get("backend") if hasattr(item, "callspec") else None
    return [name for name in SERVERS if name in item.fixturenames or name == backend]


def has_java_server(item: pytest.Item) -> bool:
    return bool(servers_of(item)) or any(map(item.get_closest_marker, ("rocketmq", "kafka")))


def group_of(item: pytest.Item) -> str:
    return next(iter(servers_of(item)), item.path.stem)


def recorded_seconds() -> dict[str, int]:
    """By group. A file that runs in several stages has its seconds in the pool."""
    stages = json.loads(RECORD.read_text())
    files = {}
    for name in sorted(stages, key="pool".__eq__):
        files |= stages[name].get("files", {})
    return {Path(name).stem: seconds for name, seconds in files.items()}


def assign_cores(seconds: dict[str, int]) -> dict[str, str]:
    """Gives each CPU-bound group to the core that has the least work so far."""
    work = {f"core-{n}": 0 for n in range(len(os.sched_getaffinity(0)))}
    cores = {}
    for group in sorted(CPU_BOUND, key=lambda group: -seconds.get(group, UNRECORDED_S)):
        cores[group] = min(work, key=work.__getitem__)
        work[cores[group]] += seconds.get(group, UNRECORDED_S)
    return cores


def assign_groups(items: list[pytest.Item]) -> None:
    """Marks each test with its worker's group and its servers, and sorts the tests by group."""
    seconds = recorded_seconds()
    cores = assign_cores(seconds)
    groups = {item: group_of(item) for item in items}
    for item, group in groups.items():
        # Chromium aborts all its requests when a network interface is added or removed.
        if "network" in item.fixturenames or has_java_server(item):
            item.add_marker("alone")
        item.add_marker(pytest.mark.xdist_group(cores.get(group, group)))
        for name in servers_of(item):
            item.add_marker("kafka" if name == "kafka" else "rocketmq")
    rank = {g: (g not in cores, -seconds.get(g, UNRECORDED_S), g) for g in groups.values()}
    items.sort(key=lambda item: rank[groups[item]])


def stop_unused_servers(item: pytest.Item, following: pytest.Item | None) -> None:
    """An idle RocketMQ takes a seventh of a core, and pytest has no fixture scope for a group."""
    if following and servers_of(item) and group_of(following) != group_of(item):
        item.session._setupstate.teardown_exact(None)
