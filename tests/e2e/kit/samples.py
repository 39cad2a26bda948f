"""Which end-to-end tests ./test.sh --all leaves to a part of ./test.sh --long.

Of each expensive kind of test, --all runs only a sample. Of the other tests, it runs each variant
in one deployment. A pattern is the beginning of FILE::TEST[VARIANT], without "test_", and * matches
anything. tests/check_parts.py fails if a pattern matches no test.
"""

import functools
import re
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass

import pytest

from kit.deployment import DISK, NO_DATABASE, POSTGRESQL
from kit.pool import has_java_server


def name_of(item: pytest.Item) -> str:
    return f"{item.path.stem.removeprefix('test_')}::{item.name.removeprefix('test_')}"


@functools.cache
def compiled(patterns: str) -> re.Pattern[str]:
    return re.compile("|".join(map(re.escape, patterns.split())).replace(r"\*", ".*") or "$")


def matches(item: pytest.Item, patterns: str) -> bool:
    return bool(compiled(patterns).match(name_of(item)))


def deployment_of(item: pytest.Item) -> str | None:
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    return parameters.get("deploy") or parameters.get("module_deploy")


@dataclass(frozen=True)
class Kind:
    part: str  # runs all of them but the sample
    sample: str
    members: str = ""
    also: Callable[[pytest.Item], bool] = lambda item: False

    def has(self, item: pytest.Item) -> bool:
        return self.also(item) or matches(item, self.members)


# The first kind that has a test decides.
KINDS = (
    Kind(  # the cluster without a database
        "no-database",
        also=lambda item: deployment_of(item) == NO_DATABASE,
        members="""
            cluster::  cluster_away::  cluster_change::  cluster_crash::  cluster_drain::
            cluster_faults::  cluster_bad_input::a_node_that_never_reads
        """,
        sample="""
            cluster::a_subscriber_gets*[1]  cluster::a_session_is_found  cluster::a_retained
            cluster_away::what_was_published_for_a_dead_node
            cluster_drain::a_rolling_restart_loses_nothing
            cluster_faults::a_killed_node_holds  cluster_faults::clients_that_move_during
        """,
    ),
    Kind(  # a real RocketMQ or Kafka
        "more-backends",
        also=has_java_server,
        sample="""
            main_job::  tutorial::  rehearsal::a_node_that_drops
            connectors_contract::*[disk-kafka]  connectors_contract::*[postgresql-rocketmq4]
            connectors_contract::the_backend_is_killed
            connectors_kafka::records_in_both_directions
            rocketmq4::a_backend_on_the_official_client  rocketmq4::wrong_credentials
            rules_rocketmq::outbound_message  rules_rocketmq::inbound[
            rules_rocketmq::order_of_each_device  rules_rocketmq::what_rocketmq_never_takes
            server_sdk_remoting::the_official_sdk_loses_nothing*[postgresql]
        """,
    ),
    Kind(  # Chromium
        "combinations",
        also=lambda item: "chromium" in item.fixturenames,
        sample="""
            console::why_a_lamp  console::text_of_strangers  console::a_rule_is_created
            console::the_overview  console_access::the_life_of_a_user[postgresql]
            console_losses::a_purge_names*[disk]  console_rules::a_viewer_sees
        """,
    ),
    Kind(  # packages
        "combinations",
        members="packages::",
        sample="packages::the_archive  packages::the_image  packages::the_dependencies",
    ),
    Kind(  # client libraries
        "combinations",
        members="real_clients::*-3.1.1-  real_clients::*-ws  generated_clients::  node_red::",
        sample="""
            real_clients::*paho-3.1.1-  real_clients::*chromium-5-ws  generated_clients::*[python]
        """,
    ),
    Kind(  # examples, and the procedures of the manual
        "combinations",
        members="examples::control[  examples::commands[  examples::webhook[  procedures::",
        sample="""
            examples::commands[one  examples::webhook[postgresql
            procedures::restore  procedures::reload_and_drain[disk]
        """,
    ),
    Kind(  # floods, which keep a core busy
        "combinations",
        members="hostile::an_attack",
        sample="hostile::*[passwords]  hostile::*[in_flight]",
    ),
    Kind(  # the load generator
        "combinations",
        members="load_fleet::",
        sample="""
            load_fleet::reports_of_all_workers*[postgresql]  load_fleet::a_deleted_session*[disk]
        """,
    ),
)


def other_halves(items: list[pytest.Item]) -> Iterator[pytest.Item]:
    """Of each function with several variants, each variant in one of its two deployments."""
    functions: dict[str, dict] = defaultdict(lambda: defaultdict(list))
    for item in items:
        functions[item.nodeid.partition("[")[0]][deployment_of(item)].append(item)
    for cases in functions.values():
        if len(cases[DISK]) == len(cases[POSTGRESQL]) > 1:
            # With n % 2, the last of several parameters would always meet the same deployment.
            for n, pair in enumerate(zip(cases[DISK], cases[POSTGRESQL])):
                yield pair[n.bit_count() % 2]


def long_parts(items: list[pytest.Item]) -> dict[pytest.Item, str]:
    parts, ordinary = {}, []
    for item in items:
        kind = next((kind for kind in KINDS if kind.has(item)), None)
        if kind and not matches(item, kind.sample):
            parts[item] = kind.part
        elif not kind and not item.get_closest_marker("alone"):  # "combinations" runs in parallel
            ordinary.append(item)
    return parts | dict.fromkeys(other_halves(ordinary), "combinations")


def unused_patterns(items: list[pytest.Item]) -> list[str]:
    unused, left = [], items
    for kind in KINDS:
        own = dict.fromkeys(filter(kind.has, left))
        left = [item for item in left if item not in own]
        patterns = f"{kind.members} {kind.sample}".split()
        unused += [p for p in patterns if not any(matches(item, p) for item in own)]
    return unused
