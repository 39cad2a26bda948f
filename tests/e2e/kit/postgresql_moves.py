"""Moves a database to another server, or to the next major version of PostgreSQL."""

import contextlib
import os
import shutil
import subprocess
from pathlib import Path

from kit.node import wait_until
from kit.postgresql import as_server_user, programs


def next_programs():
    return Path(os.environ.get("POSTGRESQL_NEXT_BIN") or programs())


def recreate(database):
    database.drop()
    database.server.sql(f"CREATE DATABASE {database.name} OWNER {database.name}")


def start_move(old, new, folder):
    source, schema = old.server, folder / "schema.sql"
    source.client("pg_dump", "--schema-only", "--file", schema, old.name)
    old.sql("CREATE PUBLICATION dunlin_move FOR ALL TABLES")
    new.server.script("sql", "--dbname", new.name, "--file", schema)
    upstream = f"host=127.0.0.1 port={source.primary} user=postgres password={source.password}"
    new.sql(
        f"CREATE SUBSCRIPTION dunlin_move CONNECTION '{upstream} dbname={old.name}'"
        " PUBLICATION dunlin_move"
    )


def finish_move(old, new, stop_nodes):
    copying = "SELECT count(*) FROM pg_subscription_rel WHERE srsubstate <> 'r'"
    wait_until(lambda: new.sql(copying) == "0", 60, new.server.log, every=0.5)
    stop_nodes()
    end = old.sql("SELECT pg_current_wal_lsn()")
    caught_up = f"SELECT confirmed_flush_lsn >= '{end}' FROM pg_replication_slots"
    wait_until(lambda: old.sql(caught_up) == "t", 60, new.server.log, every=0.5)
    new.sql("DROP SUBSCRIPTION dunlin_move")


@contextlib.contextmanager
def upgrade_server(server, monkeypatch):
    """The body runs while the server is down."""
    has_checksums = server.sql("SHOW data_checksums") == "on"
    server.stop()
    yield

    old, new, binaries = server.folder / str(server.primary), server.folder / "new", next_programs()
    options = ["-U", "postgres", "-A", "scram-sha-256", "--pwfile", "password", "-E", "UTF8"]
    usage = subprocess.check_output([binaries / "initdb", "--help"], text=True)
    if "--no-data-checksums" in usage and not has_checksums:
        options.append("--no-data-checksums")
    server.run(as_server_user(binaries / "initdb", new, *options, "--locale=C", "--no-sync"))
    server.run(
        as_server_user(
            binaries / "pg_upgrade",
            "-b",
            programs(),
            "-d",
            old,
            "-D",
            new,
            "-U",
            "postgres",
            "--link",
            "--no-sync",
        )
    )
    shutil.copyfile(old / "postgresql.conf", new / "postgresql.conf")
    shutil.rmtree(old)
    new.rename(old)
    monkeypatch.setenv("POSTGRESQL_BIN", str(binaries))
    server.start()
