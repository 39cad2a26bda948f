"""The changes since the last release that are meant to make somebody worse off.

An entry needs a note in docs/operate/upgrade.md. Empty the table when the comparison moves on to a
newer release.
"""

from verdict import DELIVERIES, LOSSES, WAIT, Accepted

SLOWS_PUBLISHERS = (
    "api_caller_times_out",
    "backend_fails_to_start_once",
    "backend_restarts_during_upload",
    "backend_restarts_twice",
    "clients_leave_at_once",
    "excluded_watcher",
    "meters_wait_and_sleep",
    "node_stops_while_publishers_wait",
    "qos2_on_slow_disk",
    "slow_service_crashes",
    "slow_service_publishes",
)
ACCEPTED = [
    Accepted(
        "slow_service_publishes",
        {"service receives": (LOSSES,)},
        "a subscriber below the minimum rate can overflow, even if it publishes to its own queue",
    ),
    Accepted(
        "slow_service_crashes",
        {"service receives": (LOSSES,)},
        "a subscriber below the minimum rate can overflow, even if it keeps reconnecting",
    ),
    Accepted(
        "qos2_on_slow_disk",
        # The second receiver cannot get more than the devices may send.
        {"devices publish": (DELIVERIES, WAIT), "second receiver": (DELIVERIES,)},
        "publishers wait for the syncs of a QoS 2 subscriber, whose queue used to overflow",
        deployment="disk",
    ),
    *(
        Accepted(
            situation,
            {"devices publish": (DELIVERIES, WAIT)},
            "publishers wait for a service that awaits PUBACKs; its queue used to overflow",
        )
        for situation in ("service_forwards", "service_forwards_and_feeds_itself")
    ),
    Accepted(
        "excluded_watcher",
        {"watcher receives": (LOSSES,)},
        "a slow subscriber that limits.back_pressure excludes drops more",
    ),
    *(
        Accepted(
            situation,
            dict.fromkeys(("second receiver", "meters publish", "a meter stays"), (WAIT,)),
            "while a publisher is slowed, other receivers get its messages when they are admitted",
            deployment="disk",  # with PostgreSQL, 0.7 delayed them too
        )
        for situation in SLOWS_PUBLISHERS
    ),
]
