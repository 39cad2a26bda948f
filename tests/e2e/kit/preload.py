"""Replaces functions of the C library in the programs that a test starts."""

import os
import subprocess
from pathlib import Path

import pytest


def preload(name: str, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Compiles NAME.c of this folder, and sets LD_PRELOAD until the test ends."""
    library, source = folder / f"{name}.so", Path(__file__).with_name(f"{name}.c")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source], check=True)
    monkeypatch.setenv("LD_PRELOAD", str(library))
    options = os.environ.get("ASAN_OPTIONS", "")
    monkeypatch.setenv("ASAN_OPTIONS", options + ":verify_asan_link_order=0")
