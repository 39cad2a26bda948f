"""Lets pytest tear its fixtures down when ./test.sh is interrupted or a stage times out."""

import os
import signal


def tear_down_on_sigterm() -> None:
    """PostgreSQL, Kafka and RocketMQ run in their own sessions, which the signal does not reach."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    os.register_at_fork(after_in_child=lambda: signal.signal(signal.SIGTERM, signal.SIG_DFL))
