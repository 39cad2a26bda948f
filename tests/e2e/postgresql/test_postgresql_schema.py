"""The migrations in broker/modes/postgresql/sql, and the schema.sql that they generate."""

import gzip
import re
import subprocess
import sys

import pytest

from kit.postgresql import shared_server
from kit.releases import RELEASED_VERSION, RELEASES

pytestmark = pytest.mark.dunlin
TOOL = RELEASES.parents[1] / "tools/schema.py"

# The names of the migrations that were added after the last release.
UNRELEASED: set[str] = {"99_o_rotated_logins.sql", "99_p_denied_delayed.sql"}


def released_migrations() -> list[tuple[str, ...]]:
    """The names and digests that the last release has recorded, in the order of installation."""
    dump = RELEASES / f"data-{RELEASED_VERSION.rpartition('.')[0]}.sql.gz"
    text = gzip.decompress(dump.read_bytes()).decode()
    [rows] = re.findall(r"^COPY dunlin\.migration .*\n((?:.+\n)+?)\\\.$", text, re.M)
    return [tuple(row.split("\t")) for row in rows.splitlines()]


def test_the_migrations_of_the_last_release_are_unchanged(dunlin_bin: str) -> None:
    script = subprocess.check_output([dunlin_bin, "database", "schema", "owner"], text=True)
    migrations = re.findall(r"^INSERT INTO migration VALUES \('(.+)', '(.+)'\);$", script, re.M)
    assert [m for m in migrations if m[0] not in UNRELEASED] == released_migrations()


def test_the_generated_schema_is_up_to_date() -> None:
    command = [sys.executable, TOOL, "--check", shared_server().folder]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
