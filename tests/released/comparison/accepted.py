"""The changes since the last release that are meant to make somebody worse off.

An entry needs a row in the changelog. Empty the table when the comparison moves on to a
newer release.
"""

from verdict import Accepted

ACCEPTED: list[Accepted] = []
