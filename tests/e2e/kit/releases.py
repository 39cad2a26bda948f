"""The last release, for tests of upgrades and mixed clusters."""

import os
from pathlib import Path

RELEASES = Path(__file__).resolve().parents[2] / "released"
RELEASED_VERSION = (RELEASES / "last_release.txt").read_text().split()[0]
RELEASED = os.environ.get("RELEASED_PROGRAM")


def needs_released(test):
    """For ./test.sh --long released, which builds that program."""
    test.__test__ = bool(RELEASED)
    return test
