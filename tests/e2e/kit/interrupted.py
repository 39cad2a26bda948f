"""Interrupts a `dunlin` command at a known point of its work."""

import contextlib
import signal
import subprocess

from kit.node import wait_until
from kit.proxy import Proxy
from kit.slow import WAIT_S


def command_line(node, *arguments):
    return [node.binary, *map(str, arguments), "--config", str(node.config_path)]


def kill_when(reached, node, *arguments):
    with subprocess.Popen(command_line(node, *arguments), cwd=node.folder) as command:
        try:
            wait_until(lambda: command.poll() is not None or reached(), what=f"{arguments} works")
        finally:
            command.kill()
    assert command.returncode == -signal.SIGKILL, "it ended before the interruption"


def kill_while_writing(file_bytes, node, *arguments):
    """The kernel kills the command when one of its files reaches this size."""
    limits = ["prlimit", f"--fsize={file_bytes}", "--core=0"]
    command = limits + command_line(node, *arguments)
    done = subprocess.run(command, cwd=node.folder, capture_output=True, timeout=WAIT_S)
    assert done.returncode == -signal.SIGXFSZ, done


def kill_before_sync(node, *arguments):
    command = ["strace", "-e", "inject=fsync:signal=KILL", *command_line(node, *arguments)]
    done = subprocess.run(command, cwd=node.folder, capture_output=True, timeout=WAIT_S)
    assert done.returncode == -signal.SIGKILL, done


def kill_before_response(has_effect, node, *arguments):
    with contextlib.closing(Proxy(node.http_port)) as proxy:
        proxy.cut(requests=False)
        kill_when(has_effect, node, *arguments, "--url", f"http://127.0.0.1:{proxy.port}")


def kill_in_database(database, node, *arguments):
    """When the command is about to change the sessions."""
    waits = "SELECT pid FROM pg_locks WHERE relation = 'dunlin.session'::regclass AND NOT granted"
    with database.server.psql(database.name) as holder:
        print("BEGIN; LOCK dunlin.session IN SHARE MODE; SELECT 1;", file=holder.stdin, flush=True)
        assert "1\n" in holder.stdout
        kill_when(lambda: database.sql(waits), node, *arguments)
