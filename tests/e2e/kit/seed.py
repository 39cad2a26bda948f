"""The seed of the random tests: the same in every run, unless E2E_SEED sets another."""

import os

SEED = int(os.environ.get("E2E_SEED", "1"))
