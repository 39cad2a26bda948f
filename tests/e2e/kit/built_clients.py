"""Builds the client programs of tests/e2e/clients."""

import functools
import subprocess
from pathlib import Path

from kit.missing import missing

CLIENTS = Path(__file__).resolve().parents[1] / "clients"


@functools.lru_cache
def built(client):
    """Where fetch.sh put it."""
    done = subprocess.run(
        [CLIENTS / "fetch.sh", "--path", client], capture_output=True, text=True, timeout=600
    )
    if done.returncode:
        missing(f"{client} cannot be built: {done.stderr[-500:]}")
    return done.stdout.strip()
