"""How long tests wait. E2E_SLOW=4 makes every wait four times as long, for sanitizers."""
import os

SLOW = float(os.environ.get("E2E_SLOW", "1"))
# The timeout for whatever is expected to happen: it detects a hang, and measures nothing. It stays
# below 60 s, which tests use for timers that must not fire.
HANG_S = 50  # for wait_until and the like, which apply SLOW themselves
WAIT_S = HANG_S * SLOW  # for sockets, threads and processes
# Tests marked `latency` check their percentiles only on request, since that needs an idle machine.
LATENCY = os.environ.get("E2E_LATENCY") == "1"
