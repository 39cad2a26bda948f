"""An interrupted test run stops its servers, which are outside its process group."""

import os
import subprocess
import sys
from pathlib import Path

from kit.postgresql import SCRIPT

INTERRUPTED_TEST = """
import os, pathlib, signal, time

def test_interrupted(make_postgresql):
    pathlib.Path("server").write_text(str(make_postgresql().folder))
    os.kill(os.getpid(), signal.SIGTERM)
    time.sleep(60)
"""


def test_sigterm_removes_the_servers_of_a_test_run(tmp_path):
    (tmp_path / "test_interrupted.py").write_text(INTERRUPTED_TEST)
    subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "conftest", f"--basetemp={tmp_path / 'tmp'}"],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": str(Path(__file__).parents[1])},
    )
    folder = Path((tmp_path / "server").read_text())
    if folder.exists():
        subprocess.run([SCRIPT, "stop", folder])
    assert not folder.exists()
