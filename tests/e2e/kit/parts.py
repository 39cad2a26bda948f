"""Gives each end-to-end test one part of ./test.sh: pytest -m "part(name='mqtt')"

tests/parts.sh says what each part installs, so a test belongs to the part that has its tools.
"""

import re

import pytest

from kit.pool import has_java_server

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
# The parts of ./test.sh --long, as regular expressions for FILE::TEST. Each of their features must
# keep a test in another part.
LONG = {
    "no-database": (
        r"test_cluster_faults::(?!test_a_killed_node_holds|test_clients_that_move_during)",
        r"test_cluster_crash::",
        r"test_(connectors_(contract|kafka)|rocketmq4|server_sdk_cluster)::.*without-database",
    ),
    "combinations": (
        r"test_cleanup::.*\[(postgresql-kafka|disk-rocketmq4)]",
        r"test_connectors_contract::.*\[(postgresql-kafka|disk-rocketmq4)]",
        r"test_connectors_kafka::test_a_rule_resumes_and_warns.*\[postgresql]",
        r"test_rocketmq_operations::.*\[(postgresql-rocketmq4|disk-rocketmq)]",
        r"test_rocketmq_operations::test_a_redelivery_or_a_retry.*\[disk]",
        r"test_server_sdk_remoting::test_the_official_sdk_loses_nothing.*\[disk]",
        r"test_rocketmq_queue::.*\[rocketmq-renewal]",
        r"test_held_messages::(test_a_renewed_batch|test_a_grpc_rule_holds_messages_beyond)",
        r"test_rocketmq_grants::test_name_servers_of_rocketmq_.\[disk]",
        r"test_rules_rocketmq::test_rocketmq_killed_under_load_loses_nothing\[broker]",
        r"test_rules_rocketmq::test_device_order_survives_a_killed_proxy",
        r"test_examples::test_reports_starts_its_own_rocketmq",
        r"test_node_red::",
        r"test_procedures::(?!test_restore|test_reload_and_drain\[disk)",
        r"test_rehearsal::(.*\[disk]|test_a_node_that_drops)",
        r"test_run_script::(test_rocketmq|test_kafka)",
    ),
}


def part_of(item: pytest.Item) -> str:
    for part, patterns in LONG.items():
        if any(re.match(pattern, f"{item.path.stem}::{item.name}") for pattern in patterns):
            return part
    if has_java_server(item):
        return "backends"
    if item.get_closest_marker("alone"):
        return "faults"
    if "chromium" in item.fixturenames:
        return "clients"
    path = item.path.with_suffix("")
    return next((part for part in FILES if any(map(path.match, FILES[part]))), "features")


def assign_parts(items: list[pytest.Item]) -> None:
    for item in items:
        if not item.get_closest_marker("part"):
            item.add_marker(pytest.mark.part(name=part_of(item)))
