"""Divides the tests among the workers of `pytest -n 6`.

The tests of a group run in one worker, in the order of their files. A group is a file, or all the
tests that use one of the Java servers, which then starts only once.
"""

import pytest

# Fixtures for a whole run. A test names one as an argument, or in its parameter `backend`.
SERVERS = ("rocketmq4", "rocketmq", "kafka")
# The groups that take longest start first, so that all workers end at about the same time.
LONGEST = (
    "rocketmq",
    "killed-rocketmq",
    "separate-rocketmq",
    "test_packages",
    "test_released",
    "test_real_clients",
    "test_console",
    "kafka",
    "test_postgresql_containment",
    "test_rule_backlogs",
    "rocketmq4",
    "test_postgresql_errors",
    "test_generated_clients",
    "test_postgresql_faults",
    "test_cluster_crash",
    "test_order",
    "test_receipts",
    "test_receipts_faults",
    "test_postgresql_restore",
    "test_api_document",
    "test_crash",
    "test_product_actions",
    "test_disk",
)


def servers_of(item: pytest.Item) -> list[str]:
    backend = item.callspec.params.get("backend") if hasattr(item, "callspec") else None
    return [name for name in SERVERS if name in item.fixturenames or name == backend]


def assign_groups(items: list[pytest.Item]) -> None:
    """Marks each test with its group and its servers, and sorts the tests by group."""
    groups = {}
    for item in items:
        # Chromium aborts all its requests when a network interface is added or removed.
        if "network" in item.fixturenames:
            item.add_marker("alone")
        servers = servers_of(item)
        if item.get_closest_marker("own_rocketmq"):  # they take as long as all the others
            groups[item] = "killed-rocketmq"
        elif servers:
            groups[item] = servers[0]
        elif item.get_closest_marker("rocketmq"):  # they start servers with other settings
            groups[item] = "separate-rocketmq"
        else:
            groups[item] = item.path.stem
        item.add_marker(pytest.mark.xdist_group(groups[item]))
        for name in servers:
            item.add_marker("kafka" if name == "kafka" else "rocketmq")
    order = {name: n for n, name in enumerate(dict.fromkeys([*LONGEST, *groups.values()]))}
    items.sort(key=lambda item: order[groups[item]])
