"""Databases that already have Dunlin's schema, which takes longer to install than most tests run.

Each process makes its own template, from the output of `dunlin database schema` of the program
under test, so no template outlives a build. No node has ever connected to it, and each copy gets
its own ID and owner. A test of the first installation is marked `no_schema`.
"""

import functools
import secrets
import subprocess
from pathlib import Path

from kit.postgresql import Database, quick_verifier, shared_server
from kit.releases import RELEASED


@functools.cache
def template_of(program: str) -> str:
    server = shared_server()
    name = f"schema{next(server.numbers)}"
    schema = subprocess.check_output([program, "database", "schema", name], text=True)
    server.run_sql(f"CREATE ROLE {name}; CREATE DATABASE {name};\n\\connect {name}\n{schema}")
    return name


def copy_of(template: str) -> Database:
    server = shared_server()
    name, password = f"dunlin{next(server.numbers)}", secrets.token_hex(12)
    server.run_sql(f"""
        CREATE ROLE {name} LOGIN PASSWORD '{quick_verifier(password)}';
        CREATE DATABASE {name} OWNER {name} TEMPLATE {template} STRATEGY file_copy;
        \\connect {name}
        REASSIGN OWNED BY {template} TO {name};
        UPDATE dunlin.cluster SET id = DEFAULT""")
    address = f"127.0.0.1:{server.primary}/{name}?target_session_attrs=read-write"
    return Database(server, f"postgresql://{name}:{password}@{address}")


def fresh_database(program: str, with_schema: bool = True) -> Database:
    """On the shared server. In a run with the last release, either program may install first."""
    if RELEASED or not with_schema:
        return shared_server().database()
    return copy_of(template_of(str(program)))


_by_folder: dict[Path, Database] = {}


def database_of(folder: Path, program: str) -> Database:
    """The database of the node or cluster in this folder, under E2E_SESSIONS=postgresql."""
    if folder not in _by_folder:
        _by_folder[folder] = fresh_database(program)
    return _by_folder[folder]


def drop_databases_below(folder: Path) -> None:
    for known in [f for f in _by_folder if f.is_relative_to(folder)]:
        _by_folder.pop(known).drop()
