#!/usr/bin/env python3
"""Times `dunlin users import`: tests/bench/user_import.py PROGRAM [USERS...]

Each size gets a node of its own on 127.0.0.1, and a file of users with Mosquitto's hashes.
"""

import base64
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "e2e"))
from kit.node import Dunlin  # noqa: E402

CONFIG = {
    "http": {"keys": [{"name": "admin", "role": "admin", "secret": os.urandom(16).hex()}]},
    "access": {"roles": [{"name": "default", "topics": [{"filter": "+/%u/#"}]}]},
}


def random_text(size: int) -> str:
    return base64.b64encode(os.urandom(size)).decode()


def import_seconds(program: str, users: int, folder: Path) -> float:
    file = folder / "users.csv"
    with file.open("w") as out:
        out.write("name,hash\n")
        out.writelines(f"u{n},$7$101${random_text(12)}${random_text(64)}\n" for n in range(users))
    node = Dunlin(program, folder, CONFIG).start()
    try:
        began = time.monotonic()
        subprocess.run([program, "users", "import", file, "-c", node.config_path], check=True)
        return time.monotonic() - began
    finally:
        node.stop()


if __name__ == "__main__":
    for count in map(int, sys.argv[2:] or ("100000", "1000000")):
        with tempfile.TemporaryDirectory() as scratch:
            seconds = import_seconds(os.path.abspath(sys.argv[1]), count, Path(scratch))
        print(f"import of {count} users: {seconds:.1f} s")
