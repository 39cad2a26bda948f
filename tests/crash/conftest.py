"""Real nodes that are killed while they work.

The kit of the end-to-end tests starts them and speaks MQTT.
"""
import os
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))
GIVEN = os.environ.get("DUNLIN_BIN") or os.environ.get("E2E_BINARY")  # the latter in a worker
BINARY = GIVEN or str(ROOT / "bazel-bin/broker/dunlin")
os.environ["E2E_BINARY"] = BINARY  # kit/checker.py finds its programs beside it
for _name in [n for n in os.environ if n.startswith("DUNLIN_")]:
    del os.environ[_name]  # Dunlin takes DUNLIN_... for its configuration


@pytest.fixture
def disk(tmp_path):
    """A test names it before make_node, so that its nodes end first."""
    from disk import Disk
    if os.geteuid() != 0 or not os.path.exists("/dev/loop-control"):
        pytest.skip("a file system of its own needs root and a loop device")
    with Disk(tmp_path) as made:
        yield made


@pytest.fixture
def make_node(tmp_path):
    """make_node(config) -> a started Dunlin, which is ended with the test."""
    from kit.node import Dunlin
    nodes = []

    def make(config):
        nodes.append(Dunlin(BINARY, tmp_path / f"node{len(nodes)}", config))
        return nodes[-1].start()

    yield make
    for node in nodes:
        if node.running():
            node.kill9()
    assert not (faults := [f for node in nodes if (f := node.fault())]), "\n".join(faults)
