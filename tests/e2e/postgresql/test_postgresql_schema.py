"""The migrations in broker/modes/postgresql/sql."""

import gzip
import re
import subprocess

import pytest

from kit.releases import RELEASED_VERSION, RELEASES

pytestmark = pytest.mark.dunlin

# The names of the migrations that were added after the last release.
UNRELEASED: set[str] = set()


def released_migrations() -> list[tuple[str, ...]]:
    """The names and digests that the last release has recorded, in the order of its installation."""
    dump = RELEASES / f"data-{RELEASED_VERSION.rpartition('.')[0]}.sql.gz"
    text = gzip.decompress(dump.read_bytes()).decode()
    [rows] = re.findall(r"^COPY dunlin\.migration .*\n((?:.+\n)+?)\\\.$", text, re.M)
    return [tuple(row.split("\t")) for row in rows.splitlines()]


def test_the_migrations_of_the_last_release_are_unchanged(dunlin_bin: str) -> None:
    script = subprocess.check_output([dunlin_bin, "database", "schema", "owner"], text=True)
    migrations = re.findall(r"^INSERT INTO migration VALUES \('(.+)', '(.+)'\);$", script, re.M)
    assert [m for m in migrations if m[0] not in UNRELEASED] == released_migrations()
