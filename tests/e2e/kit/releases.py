"""The program of the last release, for tests of upgrades and mixed clusters."""

import os

RELEASED = os.environ.get("RELEASED_PROGRAM")


def needs_released(test):
    """For ./test.sh --long released, which builds that program."""
    test.__test__ = bool(RELEASED)
    return test
