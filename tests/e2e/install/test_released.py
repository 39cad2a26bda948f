"""What any release has stored opens with this version, and the last one's interfaces remain.

RELEASED_PROGRAM names the program of the last release, to which somebody may have to go back. It
must open what this one stores, and its nodes and commands must work with those of this version.
"""

import os
import subprocess
import sys
import tarfile

import pytest

from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.operator import dunlin, rewrite
from kit.releases import RELEASED, RELEASED_VERSION, RELEASES, needs_released
from kit.roamer import Roamer
from kit.slow import SLOW
from kit.wire import Wire
from kit.workers import send, work, worker

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(360)]
# By the beginning of a folder's name in an archive of pack.sh.
CHECKERS = {"sessions": "open_sessions.py", "additions": "open_additions.py"}


def run(script, *arguments, seconds=300):
    """With ports that no other test uses."""
    env = {
        "PORT_BASE": str(24100 + os.getpid() % 50 * 70),
        "PYTHONDONTWRITEBYTECODE": "1",
        **os.environ,
    }
    done = subprocess.run(
        [sys.executable, RELEASES / script, *map(str, arguments)],
        env=env,
        capture_output=True,
        text=True,
        timeout=seconds * SLOW,
    )
    assert done.returncode == 0, done.stdout + done.stderr


def archives(pattern):
    return sorted(path.name for path in RELEASES.glob(pattern))


def data_directories():
    for name in archives("data-*.tar.gz"):
        with tarfile.open(RELEASES / name) as archive:
            for folder in sorted({member.split("/")[0] for member in archive.getnames()}):
                yield name, folder


@pytest.mark.parametrize("name, folder", list(data_directories()))
def test_a_data_directory_of_a_release_is_opened(dunlin_bin, tmp_path, name, folder):
    with tarfile.open(RELEASES / name) as archive:
        archive.extractall(tmp_path, filter="tar")  # the default drops the folders' modes
    run(CHECKERS.get(folder.split("-")[0], "open.py"), dunlin_bin, tmp_path / folder)


@pytest.mark.parametrize("name", archives("data-*.sql.gz"))
def test_a_database_of_a_release_is_opened(dunlin_bin, name):
    run("open_additions.py", dunlin_bin, RELEASES / name)


@pytest.mark.parametrize("name", archives("queues-*.tar.gz"))
def test_the_queues_of_a_release_are_delivered(dunlin_bin, name):
    run("queues.py", "open", dunlin_bin, RELEASES / name)


@pytest.mark.parametrize("name", archives("pages-and-access-*.tar.gz"))
def test_the_pages_and_access_records_of_a_release_are_opened(dunlin_bin, name):
    run("pages_and_access.py", "open", dunlin_bin, RELEASES / name)


def test_the_data_of_the_last_release_is_among_them():
    version = RELEASED_VERSION.rpartition(".")[0]
    for name in f"data-{version}.tar.gz", f"data-{version}.sql.gz", f"queues-{version}.tar.gz":
        assert archives(name), f"{name} is missing: run tests/released/pack.sh"


def test_every_documented_interface_of_the_last_release_remains():
    run("interfaces.py")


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
def test_qos2_exchanges_continue_through_crashes_of_both_releases(make_node):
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
        assert s.connack.session_present
        assert (again.payload, again.pid, again.dup) == (b"open", first.pid, True)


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
