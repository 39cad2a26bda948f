"""Long tests of store.sessions: postgresql, on the kit of the end-to-end tests."""

import os
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))
BINARY = os.environ.get("DUNLIN_BIN", str(ROOT / "bazel-bin/broker/dunlin"))
os.environ["E2E_BINARY"] = BINARY  # kit/checker.py finds its programs beside it
for _name in [n for n in os.environ if n.startswith("DUNLIN_")]:
    del os.environ[_name]  # Dunlin takes DUNLIN_... for its configuration


def pytest_sessionstart():
    from kit.interruption import tear_down_on_sigterm

    tear_down_on_sigterm()


@pytest.fixture
def make_nodes(tmp_path):
    """make_nodes(config) -> three ready nodes. A test names its database before this fixture."""
    from kit.cluster import Cluster

    clusters = []

    def make(config):
        clusters.append(Cluster(BINARY, tmp_path / f"cluster{len(clusters)}", 3, config))
        return clusters[-1].start().nodes

    yield make
    faults = [fault for cluster in clusters for fault in cluster.end()]
    assert not faults, "\n".join(faults)
