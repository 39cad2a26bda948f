"""A node in a control group with a real memory limit, beyond which the kernel kills it."""

import json
import os
import re
from pathlib import Path

import pytest
from kit.bursts import burst, windowed
from kit.deployment import DISK, deployments
from kit.sessions import clean, offline, stored
from kit.slow import SLOW

pytestmark = [
    pytest.mark.dunlin,
    pytest.mark.skipif(SLOW > 1, reason="a sanitizer keeps the memory that is freed"),
]
LIMIT = 256 << 20


@pytest.fixture
def group():
    """A child of this process's control group. Name it before `deploy`, so that nodes end first."""
    own = Path("/proc/self/cgroup").read_text()
    if version_1 := re.search(r"^\d+:memory:(.*)", own, re.MULTILINE):
        parent, limit = f"memory{version_1[1]}", "memory.limit_in_bytes"
    else:
        parent, limit = own.partition("0::/")[2].strip(), "memory.max"
    folder = Path("/sys/fs/cgroup", parent, f"dunlin-test-{os.getpid()}")
    try:
        folder.mkdir()
    except OSError as e:
        pytest.skip(f"cannot create a control group: {e}")
    try:
        if not (folder / limit).exists():
            pytest.skip("this control group does not pass its memory controller on")
        (folder / limit).write_text(str(LIMIT))
        yield folder
    finally:
        folder.rmdir()


@deployments(DISK)
def test_a_fleet_returns_to_twice_the_memory_limit(group, deploy):
    node, count = deploy.single({}), 100
    names = [f"device{n}" for n in range(500)]
    for name in [*names, "backend"]:
        offline(node, name, "all")
    burst(clean(node, "sender"), (("all", str(n).ljust(10_000)) for n in range(count)))
    node.stop()

    serve = node.binary, "serve", "--config", node.config_path
    inside = 'echo $$ >"$0" && exec "$@"'
    node.launch(["sh", "-c", inside, group / "cgroup.procs", *serve], cwd=node.folder)
    node.await_ready()
    overload = json.loads(node.api.get("/api/v1/node")[1])["overload"]
    assert int(overload["memoryHighBytes"]) < LIMIT

    fleet = [windowed(node, name, 5) for name in names]
    for n in range(8):
        assert {int(device.take().payload) for device in fleet} == {n}
    backend = stored(node, "backend")
    assert [int(backend.take().payload) for _ in range(count)] == list(range(count))
    assert clean(node, "newcomer").publish_acked("state", "x", retain=True) < 0x80
    node.stop()
