"""Divides the tests among the workers of `pytest -n`.

The tests of a group run in one worker, in the order of their files. A group is a file, or all the
tests that use one of the Java servers, which then starts only once. Those tests are marked
`alone`, since a Java server that starts beside other tests exceeds its own timeouts.

Most groups wait, so there are more workers than cores. The CPU-bound groups share one worker per
core. If more of them ran at once, they would end no sooner, and servers would exceed timeouts.
"""

import os

import pytest

# Fixtures for a whole group. A test names one as an argument, or in its parameter `backend`.
SERVERS = ("rocketmq4", "rocketmq", "local_rocketmq", "guarded_rocketmq", "kafka")
# With their approximate durations in seconds, the longest first.
CPU_BOUND = {
    "test_console": 150,
    "test_packages": 110,
    "test_cluster_crash": 100,
    "test_console_losses": 60,
    "test_console_forms": 60,
    "test_console_rules": 60,
    "test_console_access": 50,
    "test_generated_clients": 50,
    "test_real_clients": 50,
    "test_examples": 50,
    "test_crash": 50,
    "test_hostile": 45,
    "test_api_document": 40,
    "test_helm_chart": 30,
    "test_slowloris": 15,
}
# Of the others, the longest start first, so that all workers end at about the same time.
LONGEST = (
    "test_released",
    "test_postgresql_containment",
    "test_postgresql_errors",
    "test_rule_backlogs",
    "test_postgresql_faults",
    "test_order",
    "test_churn",
    "test_postgresql_restore",
    "test_load_fleet",
    "test_receipts_faults",
    "test_product_actions",
    "test_disk",
)


def servers_of(item: pytest.Item) -> list[str]:
    backend = item.callspec.params.get("backend") if hasattr(item, "callspec") else None
    return [name for name in SERVERS if name in item.fixturenames or name == backend]


def has_java_server(item: pytest.Item) -> bool:
    return bool(servers_of(item)) or any(map(item.get_closest_marker, ("rocketmq", "kafka")))


def group_of(item: pytest.Item) -> str:
    return next(iter(servers_of(item)), item.path.stem)


def assign_cores() -> dict[str, str]:
    """Gives each CPU-bound group to the core that has the least work so far."""
    seconds = {f"core-{n}": 0 for n in range(len(os.sched_getaffinity(0)))}
    cores = {}
    for group, duration in CPU_BOUND.items():
        cores[group] = min(seconds, key=seconds.__getitem__)
        seconds[cores[group]] += duration
    return cores


def assign_groups(items: list[pytest.Item]) -> None:
    """Marks each test with its worker's group and its servers, and sorts the tests by group."""
    cores = assign_cores()
    groups = {item: group_of(item) for item in items}
    for item, group in groups.items():
        # Chromium aborts all its requests when a network interface is added or removed.
        if "network" in item.fixturenames or has_java_server(item):
            item.add_marker("alone")
        item.add_marker(pytest.mark.xdist_group(cores.get(group, group)))
        for name in servers_of(item):
            item.add_marker("kafka" if name == "kafka" else "rocketmq")
    order = list(dict.fromkeys([*CPU_BOUND, *LONGEST, *groups.values()]))
    items.sort(key=lambda item: order.index(groups[item]))


def stop_unused_servers(item: pytest.Item, following: pytest.Item | None) -> None:
    """An idle RocketMQ takes a seventh of a core, and pytest has no fixture scope for a group."""
    if following and servers_of(item) and group_of(following) != group_of(item):
        item.session._setupstate.teardown_exact(None)
