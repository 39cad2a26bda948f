"""For running the scripts as a user types them: in a copy of the checkout, with default ports."""

import contextlib
import ctypes
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from kit.java_clients import QUICK_JAVA

ROOT = Path(__file__).resolve().parents[3]
CLONE_NEWNET = 0x40000000
# RocketMQ's clients ask the routing table for their own address.
NETWORK = "link set lo up\naddress add 10.99.0.1/32 dev lo\nroute add default dev lo\n"


def can_isolate_network():
    return subprocess.run(["unshare", "--net", "true"], capture_output=True).returncode == 0


@contextlib.contextmanager
def isolated_network():
    """Moves this thread, and the processes that it starts, to a new network namespace."""
    if not can_isolate_network():
        pytest.skip("network namespaces need root")
    libc = ctypes.CDLL(None)
    with open("/proc/thread-self/ns/net") as original:
        assert libc.unshare(CLONE_NEWNET) == 0
        try:
            subprocess.run(["ip", "-batch", "-"], input=NETWORK, text=True, check=True)
            yield
        finally:
            assert libc.setns(original.fileno(), CLONE_NEWNET) == 0


def listening_sockets():
    return subprocess.check_output(["ss", "-Hltnp"], text=True)


class Checkout:
    """The scripts in a Git repository of their own. `variables` move the Java servers' data."""

    def __init__(self, folder):
        self.path = folder / "checkout"
        for name in ("examples", "proto", "tools", "tests/e2e/java"):
            shutil.copytree(ROOT / name, self.path / name)
        for name in ("run.sh", ".gitignore", ".python-version"):
            shutil.copy(ROOT / name, self.path)
        self.git("init")
        self.git("add", ".")
        self.variables = {name: str(folder / name) for name in ("RMQ_RUN", "RMQ4_RUN", "KAFKA_RUN")}
        self.variables |= QUICK_JAVA

    def git(self, *arguments):
        # Without the user's own ignore patterns and GIT_ variables.
        environment = {"PATH": os.environ["PATH"]}
        command = ["git", "-c", "init.defaultBranch=main", *arguments]
        return subprocess.check_output(command, cwd=self.path, env=environment, text=True)

    def changes(self):
        return self.git("ls-files", "--modified", "--others", "--exclude-standard")
