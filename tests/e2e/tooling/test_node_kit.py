"""A node that has failed in the background must fail its test."""

import os

import pytest

from kit.node import Process


def ended(folder, script):
    node = Process(folder, "node")
    node.launch(["sh", "-c", script])
    os.waitid(os.P_PID, node.process.pid, os.WEXITED | os.WNOWAIT)
    return node


def test_an_exit_code_is_a_fault_unless_the_test_has_seen_it(tmp_path):
    assert "exit code 1" in ended(tmp_path, "exit 1").unnoticed_exit()
    seen = ended(tmp_path, "exit 1")
    seen.process.wait()
    assert seen.unnoticed_exit() == ""


def test_a_kill_does_not_hide_an_earlier_crash(tmp_path):
    with pytest.raises(AssertionError, match="signal 11"):
        ended(tmp_path, "ulimit -c 0; kill -SEGV $$").kill9()
