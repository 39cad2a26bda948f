"""A hundredth of the fleet's bad day (tests/fleet/README.md), in both deployments."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.dunlin, pytest.mark.rocketmq, pytest.mark.timeout(1100)]
SCRIPT = Path(__file__).resolve().parents[2] / "fleet/rehearse.py"


@pytest.fixture
def rehearse(dunlin_bin, java_tools, tmp_path):
    def run(size, *options):
        """Returns the exit code, and the faults of each phase."""
        load = Path(dunlin_bin).parent.parent / "load/dunlin-load"
        command = [sys.executable, SCRIPT, dunlin_bin, load, "--folder", tmp_path, "--sizes", size]
        with subprocess.Popen([*command, *options]) as process:
            try:
                code = process.wait()
            finally:
                process.terminate()  # it then stops its servers
        phases = json.loads((tmp_path / f"{size}.json").read_text())["phases"]
        return code, {name: result["faults"] for name, result in phases.items()}

    return run


@pytest.mark.parametrize("size", ["hundredth", "disk"])
def test_a_fleet_survives_its_bad_day(rehearse, size):
    code, faults = rehearse(size)
    assert faults == dict.fromkeys(faults, []) and code == 0
    assert len(faults) == {"hundredth": 11, "disk": 10}[size]


def test_a_node_that_drops_fails_each_phase(rehearse):
    small = "--devices=100 --stored=100 --steady-s=1 --patience-s=2 --phases=steady".split()
    code, faults = rehearse("disk", *small, '--config={"limits": {"queue_bytes_max": 1}}')
    assert code == 1 and "dunlin_messages_dropped_total queue_full" in str(faults)
    for phase in ("connect", "steady"):
        assert "the message for the stored session" in str(faults[phase])
