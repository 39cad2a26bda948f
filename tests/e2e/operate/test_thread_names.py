"""An operator can tell the threads of a node apart, as in `top -H`."""

import contextlib
from pathlib import Path

import pytest

pytestmark = pytest.mark.dunlin


def test_threads_have_names(deploy):
    node = deploy.single()
    process, names = Path(f"/proc/{node.process.pid}"), set()
    for task in (process / "task").iterdir():
        with contextlib.suppress(OSError):  # the thread has ended
            names.add((task / "comm").read_text().strip())
    assert names >= {"reactor-0", "log", "http-server", "embedded-queue"}
    assert (process / "comm").read_text().strip() == Path(deploy.binary).name[:15]
