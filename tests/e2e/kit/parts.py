"""Gives each end-to-end test one part of ./test.sh: pytest -m "part(name='mqtt')"

tests/parts.sh says what each part installs, so a test belongs to the part that has its tools.
kit/samples.py selects the tests of the long parts.
"""

import functools
from pathlib import Path

import pytest

from kit.pool import has_java_server
from kit.samples import long_parts

# The first match decides. A test without one belongs to "features".
FILES = {
    "mqtt": (
        "test_conformance_*",
        "test_basic",
        "test_mqtt5",
        "test_routing",
        "test_session",
        "test_topics",
    ),
    "clients": (
        "test_examples",
        "test_generated_clients",
        "test_guides",
        "test_manual",
        "test_real_clients",
        "test_receipts_clients",
        "test_run_script",
        "test_server_sdk",
        "test_small_devices",
        "test_tutorial",
    ),
    "packaging": ("test_helm_*", "test_manifests", "test_packages", "test_released"),
    "faults": (
        "crash/*",
        "test_*_faults",
        "test_postgresql_containment",
        "test_postgresql_errors",
        "test_postgresql_fencing",
        "test_postgresql_restore",
    ),
}


def part_of(item: pytest.Item) -> str:
    if has_java_server(item):
        return "backends"
    if item.get_closest_marker("alone"):
        return "faults"
    if "chromium" in item.fixturenames:
        return "clients"
    return part_of_file(item.path)


@functools.cache
def part_of_file(file: Path) -> str:
    path = file.with_suffix("")
    return next((part for part in FILES if any(map(path.match, FILES[part]))), "features")


def assign_parts(items: list[pytest.Item]) -> None:
    long = long_parts(items)
    for item in items:
        if not item.get_closest_marker("part"):
            item.add_marker(pytest.mark.part(name=long.get(item) or part_of(item)))
