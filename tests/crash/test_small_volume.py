"""A node on the smallest volume that it supports, and on a smaller one."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from kit.node import wait_until
from kit.wire import Wire


@pytest.fixture
def volume(tmp_path):
    """volume(MiB) -> a data directory on a tmpfs of that size. Name it before make_node."""
    if os.geteuid() != 0:
        pytest.skip("a file system of its own needs root")
    root = tmp_path / "volume"
    root.mkdir()

    def mount(mib):
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mib}m", "tmpfs", root], check=True)
        return str(root / "data")

    yield mount
    subprocess.run(["umount", root], check=True)


def device(node):
    return Wire.open(node.port, "device", 5, clean=False, props={"session_expiry": 3600})


@pytest.mark.timeout(180)
def test_logs_and_delivered_messages_do_not_fill_it(volume, make_node):
    node = make_node({"node": {"data_dir": volume(64)}})
    d, p = device(node), Wire.open(node.port, "publisher", 5)
    d.subscribe("t", 1)
    for _ in range(70):  # twice the volume
        d.disconnect()
        assert {p.publish_acked("t", os.urandom(200_000)) for _ in range(10)} == {0}
        d = device(node)
        for _ in range(10):
            d.take()
        d.ping()
    node.kill9()
    assert device(node.start()).connack.session_present


@pytest.mark.parametrize("topic", ["retained", "sensors"])
@pytest.mark.timeout(180)
def test_a_node_that_has_filled_it_starts_again(volume, make_node, topic):
    rule = {"id": "report", "type": "outbound", "topic": "sensors", "queue": "up"}
    node = make_node({"node": {"data_dir": volume(64)}, "rules": [rule]})
    p, count = Wire.open(node.port, "publisher", 5), 0

    def is_taken(name):
        return (
            p.publish_acked(f"{topic}/{name}", os.urandom(200_000), retain=topic == "retained")
            < 0x80
        )

    while is_taken(count):
        count += 1
    assert count > 100
    node.kill9()
    node.start()
    if topic == "retained":
        assert node.api.metrics()["dunlin_retained_messages", ()] >= count


def test_an_interrupted_compaction_that_has_filled_it_prevents_no_start(volume, make_node):
    data = Path(volume(64))
    node = make_node({"node": {"data_dir": str(data)}})
    d = device(node)
    d.subscribe("t", 1)
    d.disconnect()
    assert Wire.open(node.port, "publisher", 5).publish_acked("t", b"kept") == 0
    node.kill9()
    node.start().kill9()  # now the message is in a table
    (data / "sessions/000999.sst").write_bytes(bytes(shutil.disk_usage(data).free - 200_000))
    assert device(node.start()).take().payload == b"kept"


def test_a_smaller_volume_is_refused(volume, make_node):
    config = {"node": {"data_dir": volume(32)}}
    with pytest.raises(AssertionError, match="at least 64 MiB"):
        make_node(config)
    node = make_node(config | {"store": {"sessions": "memory"}})
    wait_until(node.api.ready, what="ready")
