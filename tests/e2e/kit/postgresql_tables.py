"""Reads, fills, locks and slows down Dunlin's tables in PostgreSQL."""

import contextlib

from kit.node import wait_until
from kit.postgresql_nodes import get
from kit.sessions import owners

ROWS = """SELECT (SELECT count(*) FROM dunlin.spool) + (SELECT count(*) FROM dunlin.spool_source)
    + (SELECT count(*) FROM dunlin.lost_connection)"""
BYTES = "SELECT (SELECT bytes FROM dunlin.cluster) + (SELECT sum(bytes) FROM dunlin.lane)"


def await_rule(node, rule="up", **expected):
    def seen():
        return {key: node.api.rules().get(rule, {}).get(key) for key in expected}

    wait_until(lambda: seen() == expected, 40, lambda: f"{expected}, not {seen()}", every=0.1)


def await_empty_tables(database):
    wait_until(lambda: database.sql(ROWS) == "0", what="empty spools", every=0.3)
    assert database.sql(BYTES) == "0"


def retained_topics(node, prefix):
    return [m["topic"] for m in get(node, "retained", filter=f"{prefix}/#")["messages"]]


@contextlib.contextmanager
def retained_writes_fail(database):
    """They wait, and end without a commit."""
    with database.server.psql(database.name) as psql:
        lock = "BEGIN; SELECT 'locked' FROM dunlin.retained_version FOR UPDATE;"
        print(lock, file=psql.stdin, flush=True)
        assert any("locked" in line for line in psql.stdout)
        yield
        database.sql(
            "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity"
            f" WHERE usename = '{database.name}' AND wait_event_type = 'Lock'"
        )


def slow_down(database, event, table, seconds, when="true"):
    database.sql(f"""
        CREATE OR REPLACE FUNCTION public.slow() RETURNS trigger LANGUAGE plpgsql AS
          $$ BEGIN PERFORM pg_sleep(TG_ARGV[0]::float); RETURN coalesce(NEW, OLD); END $$;
        CREATE OR REPLACE TRIGGER slow BEFORE {event} ON dunlin.{table}
          FOR EACH ROW WHEN ({when}) EXECUTE FUNCTION public.slow('{seconds}')""")


def count_calls(database, functions, statement=""):
    """Returns a function that tells how often these SQL functions have begun since now.

    Only calls within a statement that matches the regular expression count.
    """
    counter = "public.calls_of_" + "_".join(functions)
    database.sql(f"""
        CREATE SEQUENCE {counter}; GRANT ALL ON {counter} TO PUBLIC; SELECT nextval('{counter}');
        DO $do$ DECLARE f oid; BEGIN
          FOREACH f IN ARRAY ARRAY(
              SELECT oid FROM pg_proc WHERE proname = ANY('{{{",".join(functions)}}}')) LOOP
            EXECUTE regexp_replace(pg_get_functiondef(f), '^BEGIN$', $new$BEGIN
              PERFORM nextval('{counter}') WHERE current_query() ~ '{statement}';$new$, 'n');
          END LOOP;
        END $do$""")
    return lambda: int(database.sql(f"SELECT last_value - 1 FROM {counter}"))


def dropped(node):
    return node.api.metrics().get(("dunlin_messages_dropped_total", (("reason", "queue_full"),)), 0)


def copy_session(database, client_id, count):
    wait_until(lambda: owners(database) == "0", what="the session is released")
    database.sql(f"""
        WITH copy AS (
          INSERT INTO dunlin.session(id, queue, stored, expires, client_id, user_name)
            SELECT gen_random_uuid(), nextval('dunlin.claim_number'), true, 'infinity', 'copy', ''
            FROM generate_series(1, {count}) RETURNING id, queue)
        INSERT INTO dunlin.subscription
          SELECT key, c.id, c.queue, options, identifier, filter, route
          FROM copy c, dunlin.subscription
          WHERE session = (SELECT id FROM dunlin.session WHERE client_id = '{client_id}')""")
