"""A backup is complete and synced or absent, and leaves nothing in the data directory."""

import fcntl
import os
import re
import shutil
import signal
import subprocess

import pytest
from kit.deployment import DISK, deployments
from kit.interrupted import command_line, kill_while_writing
from kit.operator import dunlin
from kit.sessions import offline
from kit.slow import WAIT_S

pytestmark = [pytest.mark.dunlin, deployments(DISK)]
COMPLETE = 0, "ok: 1 sessions, 20 messages, 0 retained messages\n"


@pytest.fixture
def node(deploy):
    node = deploy.single({"commands": {"enabled": True}})
    offline(node, "backend", "up")
    publisher = node.client("meter", 5)
    for _ in range(20):
        assert publisher.publish_acked("up", os.urandom(20_000)) == 0
    return node


def check(node, directory):
    return dunlin(node, "store", "check", "--set", f"node.data_dir={directory}")


def traced_backup(node, to, *options):
    command = ["strace", "-y", "-e", "trace=fsync,/^rename", *options]
    command += command_line(node, "store", "backup", to)
    env = os.environ | {"ASAN_OPTIONS": "detect_leaks=0"}  # that needs ptrace itself
    return subprocess.run(command, env=env, capture_output=True, text=True, timeout=WAIT_S)


def test_a_killed_backup_is_absent_and_can_be_repeated(node, tmp_path):
    to, before = tmp_path / "backups/monday", set(node.data_dir.iterdir())
    kill_while_writing(100_000, node, "store", "backup", to)
    assert not to.exists() and set(node.data_dir.iterdir()) == before
    (partial,) = to.parent.iterdir()
    for command in ("store", "check"), ("serve",):
        code, _, error = dunlin(node, *command, "--set", f"node.data_dir={partial}")
        assert code == 2 and "is an incomplete backup" in error

    other_backup = os.open(partial, os.O_RDONLY)
    fcntl.flock(other_backup, fcntl.LOCK_EX)
    assert "in use by another backup" in dunlin(node, "store", "backup", to)[2]
    os.close(other_backup)
    assert dunlin(node, "store", "backup", f"{to}/")[0] == 0
    assert list(to.parent.iterdir()) == [to] and check(node, to)[:2] == COMPLETE


def test_a_backup_gets_its_name_only_after_the_sync(node, tmp_path):
    to = tmp_path / "backups/monday"
    to.parent.mkdir()
    for fault, code in ("signal=TERM:when=1", -signal.SIGTERM), ("error=EIO:when=4+", 1):
        assert traced_backup(node, to, "-e", f"inject=fsync:{fault}").returncode == code
        assert not list(to.parent.iterdir())

    before, after = traced_backup(node, to).stderr.split(f'"{to}"')
    synced = re.findall(r"fsync\(\d+<(.*)>\)", before.replace(".partial-backup", ""))
    assert {str(path) for path in (to, *to.rglob("*"))} <= set(synced)
    assert f"<{to.parent}>" in after and check(node, to)[:2] == COMPLETE


def test_the_links_of_killed_commands_are_removed(node):
    shutil.copytree(node.data_dir / "sessions", node.data_dir / "sessions.copy-2")  # an operator's
    before = set(node.data_dir.iterdir())

    def leave_links():
        kill_while_writing(100_000, node, "store", "check")
        (node.data_dir / "commands.copy-1").mkdir()  # of a 0.6 backup in a container
        assert len(set(node.data_dir.iterdir()) - before) == 2

    leave_links()
    assert dunlin(node, "store", "backup", "next")[0] == 0
    assert set(node.data_dir.iterdir()) == before
    leave_links()
    node.kill9()
    assert set(node.start().data_dir.iterdir()) == before

    with subprocess.Popen(command_line(node, "store", "export"), stdout=subprocess.PIPE) as export:
        export.stdout.readline()  # the rest does not fit into the pipe
        assert check(node, node.data_dir)[:2] == COMPLETE
        assert (node.data_dir / f"sessions.read-{export.pid}").exists()
