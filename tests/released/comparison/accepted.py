"""The changes since the last release that are meant to make somebody worse off.

An entry needs a row in the changelog. Empty the table when the comparison moves on to a
newer release.
"""

from verdict import Accepted

ACCEPTED: list[Accepted] = [
    Accepted(
        situation,
        worse,
        "a full spool refuses before routing, so nobody gets the message, however small it is",
    )
    for situation, worse in {
        "device_returns_after_refusal": {
            "endpoint receives": ("deliveries",),  # of the messages that have filled the spool
            "second receiver": ("wait",),
        },
        "refused_identifier_is_reused": dict.fromkeys(
            ("endpoint receives", "meter publishes", "second receiver"), ("deliveries",)
        ),
    }.items()
]
