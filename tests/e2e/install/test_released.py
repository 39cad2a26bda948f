"""What a released version has stored opens with this one.

RELEASED_PROGRAM names a program of a release, to which somebody may have to go back: it has to
open what this one stores, too, and its nodes and commands have to work with those of this version.
"""

import os
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.operator import dunlin, rewrite
from kit.releases import RELEASED, needs_released
from kit.roamer import Roamer
from kit.slow import SLOW
from kit.wire import Wire
from kit.workers import send, work, worker

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(360)]
HERE = Path(__file__).resolve().parents[2] / "released"


def run(script, *arguments, seconds=300):
    """With ports that no other test uses."""
    env = {
        **os.environ,
        "PORT_BASE": str(24100 + os.getpid() % 50 * 70),
        "PYTHONDONTWRITEBYTECODE": "1",
    }
    done = subprocess.run(
        [sys.executable, HERE / script, *map(str, arguments)],
        env=env,
        capture_output=True,
        text=True,
        timeout=seconds * SLOW,
    )
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("ended", ["stop", "kill"])
@pytest.mark.parametrize("version", ["0.1", "0.2", "0.3"])
def test_data_of_a_released_version_are_opened(dunlin_bin, tmp_path, version, ended):
    with tarfile.open(HERE / f"data-{version}.tar.gz") as archive:
        archive.extractall(tmp_path)
    run("open.py", dunlin_bin, tmp_path / ended)


@pytest.mark.parametrize("folder", ["stop", "kill", "sessions-stop", "sessions-kill"])
@pytest.mark.parametrize("version", ["0.3-release", "0.5", "0.6", "0.7"])
def test_data_and_sessions_of_a_release_are_opened(dunlin_bin, tmp_path, version, folder):
    with tarfile.open(HERE / f"data-{version}.tar.gz") as archive:
        archive.extractall(tmp_path)
    script = "open_sessions.py" if folder.startswith("sessions") else "open.py"
    run(script, dunlin_bin, tmp_path / folder)


@needs_released
def test_the_last_release_opens_what_this_one_stores(dunlin_bin, tmp_path):
    run("fill.py", dunlin_bin, tmp_path / "data", "stop", "--cluster")
    run("open.py", RELEASED, tmp_path / "data")
    run("fill_sessions.py", dunlin_bin, tmp_path / "sessions", "stop")
    run("open_sessions.py", RELEASED, tmp_path / "sessions")


@needs_released
def test_the_last_release_delivers_the_queue_of_a_group(make_node):
    node = make_node({"topics": {"shared_groups": [{"group": "g", "filters": ["t/#"]}]}})
    send(node, range(1000))
    node.stop()
    rewrite(node, topics={})
    node.binary = RELEASED
    node.start()
    assert work(worker(node, "worker"), 1000) == list(range(1000))


@needs_released
def test_a_checkpoint_is_resumed_by_the_last_release_and_back(make_node):
    node = make_node({})
    this = node.binary
    Wire.open(node.port, "s", clean=False).subscribe("a", 2)
    for program in (RELEASED, this):
        node.stop()
        node.binary = program
        node.start()
        assert Wire.open(node.port, "s", clean=False).connack.session_present


@needs_released
def test_qos2_exchanges_are_void_only_after_a_release_that_ignores_them(make_node):
    version = subprocess.check_output([RELEASED, "--version"], text=True)
    is_kept = not any(old in version for old in (" 0.5.", " 0.6."))
    node = make_node({})
    s = Wire.open(node.port, "s", clean=False)
    s.subscribe("a", 2)
    Wire.open(node.port, "p").publish_acked("a", "open", 2)
    first = s.expect("publish")
    for program in (RELEASED, node.binary):
        node.kill9()
        node.binary = program
        s = Wire.open(node.start().port, "s", clean=False)
        again = s.expect("publish")
        assert (s.connack.session_present, again.payload) == (is_kept, b"open")
        assert not is_kept or (again.pid, again.dup) == (first.pid, True)
        s.subscribe("a", 2)


@needs_released
def test_the_last_release_sends_messages_that_were_stored_with_a_user_name(make_node):
    rule = {"id": "up", "type": "outbound", "connector": "remote", "topics": ["up"]}
    access = {"users": [{"name": "ann", "password": "secret"}]}
    with MockWebhook() as hook:
        rules = [rule | {"paused": True}]
        node = make_node({"connectors": [hook.connector()], "rules": rules, "access": access})
        ann = Wire.open(node.port, "a", 5, user="ann", password="secret")
        ann.publish_acked("up", "spooled")
        ann.publish_acked("$delayed/3/up", "delayed")
        ann.disconnect()
        node.stop()
        node.binary, node.config["rules"] = RELEASED, [rule]
        node.start()
        wait_until(lambda: set(hook.payloads()) == {"spooled", "delayed"}, 60, hook.payloads)


@needs_released
def test_nodes_are_replaced_one_by_one_by_the_last_release_and_back(make_cluster):
    """After each step, messages, sessions and retained messages go between all nodes."""
    nodes = make_cluster(3, no_database=True).nodes
    this = nodes[0].binary
    first = nodes[0].client("s", clean=False)
    first.subscribe("a/b", 1)
    first.disconnect()
    s = Roamer(nodes, "s")
    steps = [(node, program) for program in (RELEASED, this) for node in nodes]
    for step, (node, program) in enumerate(steps):
        node.stop()
        node.binary = program
        node.start()  # returns when there were messages between all nodes
        for turn, other in enumerate(nodes):  # the session goes from node to node
            if s.wire:
                s.wire.disconnect()
                s.wire = None
            text = f"{step}/{turn}"
            Wire.open(other.port, "p").publish_acked("a/b", text)
            assert s.call(lambda wire: wire.take()).payload == text.encode()
        Wire.open(node.port, "p").publish_acked(f"kept/{step}", "1", retain=True)
        for other in nodes:
            late = Wire.open(other.port, "late")
            late.subscribe("kept/#", 1)
            assert {late.take().topic for _ in range(step + 1)} == {
                f"kept/{n}" for n in range(step + 1)
            }
            late.disconnect()
    s.wire.close()


@needs_released
def test_commands_of_both_releases_ask_nodes_of_both(make_cluster):
    nodes = make_cluster(2, no_database=True).nodes
    this = nodes[0].binary
    nodes[1].stop()
    nodes[1].binary = RELEASED
    nodes[1].start()
    for node in nodes:
        client = node.client(f"lamp-{node.folder.name}", clean=False)
        client.subscribe("a/b", 1)
        client.publish_acked("kept", "1", retain=True)
    for node in nodes:
        for program in (this, RELEASED):
            node.binary = program
            dunlin(node, "bans", "add", "--client", "nobody", "--seconds", "60")
            for command in (
                *("status", "health", "cluster status", "rules", "clients list", "subscribers a/b"),
                *("clients show lamp-n1", "clients show lamp-n2", "slow", "bans list"),
                *("retained list", "queue list", "trace client lamp-n1 --seconds 1"),
            ):
                code, out, fault = dunlin(node, *command.split())
                assert code == 0, f"{program} {command}: {out}{fault}"
