#!/usr/bin/env python3
"""Times the API with many offline sessions in PostgreSQL: offline_sessions.py PROGRAM [SESSIONS]

It seeds the sessions by SQL, each with one subscription. The default is 500,000.
"""

import json
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "e2e"))
from kit.node import Dunlin  # noqa: E402
from kit.postgresql import PostgreSQL  # noqa: E402

SEED = """
CREATE FUNCTION pg_temp.key_of(t text) RETURNS uuid LANGUAGE sql
  RETURN encode(substr(sha256(convert_to(t, 'UTF8')), 1, 16), 'hex')::uuid;
INSERT INTO dunlin.session(id, queue, stored, expiry_s, expires, client_id, user_name)
  SELECT pg_temp.key_of('dev' || n), -n, true, 4294967295, 'infinity', ('dev' || n)::bytea,
    ('user' || n / 10)::bytea FROM generate_series(1, {0}) n;
INSERT INTO dunlin.subscription(key, session, queue, options, identifier, filter)
  SELECT pg_temp.key_of('all/#'), pg_temp.key_of('dev' || n), -n, 1, 0, 'all/#'
    FROM generate_series(1, {0}) n;
"""
REQUESTS = [
    ("GET", "clients?max=100"),
    ("GET", "clients?max=1000"),
    ("GET", "clients?prefix=dev999"),
    ("GET", "clients?userName=user999"),
    ("GET", "clients?topic=all/news"),
    ("GET", "clients?contains=nobody"),
    ("GET", "clients/dev999"),
    ("DELETE", "clients/dev999/session"),
]


def measure(node: Dunlin) -> None:
    for method, path in REQUESTS:
        began = time.monotonic()
        status, text = node.api.call(method, f"/api/v1/{path}")
        ms = (time.monotonic() - began) * 1000
        assert status == 200, text
        print(f"{ms:8.1f} ms  {method} {path}: {len(json.loads(text).get('clients', [1]))} results")


def main() -> None:
    sessions = int(sys.argv[2]) if len(sys.argv) > 2 else 500_000
    server = PostgreSQL(settings="fsync = off\nshared_buffers = 512MB\nmax_wal_size = 4GB")
    try:
        database = server.start().database()
        with tempfile.TemporaryDirectory() as folder:
            node = Dunlin(Path(sys.argv[1]).resolve(), folder, database.config()).start()
            try:
                database.sql(SEED.format(sessions))
                print(f"{sessions} offline sessions")
                measure(node)
            finally:
                node.stop()
    finally:
        server.remove()


if __name__ == "__main__":
    main()
