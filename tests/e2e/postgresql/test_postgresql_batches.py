"""A batch leaves the same rows as its elements one by one (sql/functions/batches.sql)."""

import re

import pytest

from kit.seed import SEED
from kit.sessions import stored
from kit.wire import subscribe

pytestmark = pytest.mark.dunlin

# Node 1 makes the calls, node 2 is alive, and node 3 was expelled. Most values are the common ones.
RANDOM_SESSIONS = """
    CREATE FUNCTION pg_temp.mostly(usual anycompatible, VARIADIC others anycompatiblearray)
      RETURNS anycompatible LANGUAGE sql AS $$
      SELECT CASE WHEN random() < 0.85 THEN usual
                  ELSE others[1 + floor(random() * cardinality(others))] END $$;
    CREATE FUNCTION pg_temp.below(n bigint) RETURNS int LANGUAGE sql
      AS $$ SELECT floor(random() * n) $$;
    DELETE FROM node;
    INSERT INTO node(id, name, expelled) VALUES (3, 'gone', true);
    INSERT INTO session(id, queue, claim, node, stored, client_id, user_name, next, expiry_s,
                        will_delay_s, flags, will, presence, waiting, drops_queue, dropped,
                        overflowed, expired, former_expiry_s)
      SELECT md5(i::text)::uuid, i, i, (ARRAY[NULL, NULL, 1, 1, 1, 2, 3])[1 + pg_temp.below(7)],
          pg_temp.mostly(true, false), ('c' || i)::bytea, pg_temp.mostly('u', '', 'v'::bytea),
          2 * pg_temp.below(4), pg_temp.mostly(600, 0, 4294967295), pg_temp.mostly(0, 5, 900),
          pg_temp.mostly(0, 1, 4, 8, 16), pg_temp.mostly(NULL, 'will'::bytea),
          pg_temp.mostly(NULL, 'presence'::bytea), pg_temp.mostly(NULL, '{2}'::text)::int[],
          pg_temp.mostly(i, 0), 3, 2, 1, pg_temp.mostly(600, NULL::int)
        FROM generate_series(1, 1200) i;
    UPDATE session SET acked = pg_temp.mostly(0, pg_temp.below(next + 1));
    UPDATE session SET sent = pg_temp.mostly(acked, least(acked + 1, next), next);
    UPDATE session SET expires = now() + pg_temp.mostly(60, -1) * interval '1 s',
        will_due = now() + pg_temp.mostly(30, -1) * interval '1 s'
      WHERE node IS NULL OR random() < 0.1;
    INSERT INTO chunk(queue, last, expires_ms, count, size, messages)
      SELECT queue, last, pg_temp.mostly(9223372036854775807, 1, 2), 2, 10, '0123456789'
        FROM session, generate_series(2, next, 2) last WHERE last > acked;
    UPDATE session s SET (messages, bytes) =
      (SELECT 2 * count(*), 10 * count(*) FROM chunk WHERE queue = s.queue);
    INSERT INTO received SELECT queue, 0, id FROM session WHERE will IS NOT NULL AND random() < 0.3;
    INSERT INTO subscription
      SELECT md5(f::text)::uuid, id, queue, 1, 0, f::text::bytea
        FROM session, generate_series(1, 2) f;
    ALTER SEQUENCE claim_number RESTART 513097596928"""

NO_TIME_LIMITS = """
    CREATE OR REPLACE FUNCTION batch_must_end(began timestamptz, reached int) RETURNS bool
      RETURN false;
    CREATE OR REPLACE FUNCTION is_out_of_time() RETURNS bool RETURN false"""

# Runs the statement, returns its results and all rows, and rolls it back.
TRY = """
    CREATE FUNCTION pg_temp.try(statement text) RETURNS text LANGUAGE plpgsql AS $$
    DECLARE results text; rows text;
    BEGIN
      EXECUTE statement INTO results;
      SELECT string_agg(r, E'\\n' ORDER BY r) INTO rows FROM (
        SELECT s::text FROM session s UNION ALL SELECT c::text FROM chunk c
        UNION ALL SELECT b::text FROM subscription b UNION ALL SELECT p::text FROM received p
        UNION ALL SELECT e::text FROM ended_session e
        UNION ALL SELECT l::text FROM lost_connection l
        UNION ALL SELECT (node, kind, u.*)::text FROM mail, unnest(sessions, numbers, lasts) u
        UNION ALL SELECT 'bytes ' || counted_bytes()) everything(r);
      RAISE SQLSTATE 'ZZ000';
    EXCEPTION WHEN SQLSTATE 'ZZ000' THEN
      RETURN concat(results, E'\\n', rows);
    END $$"""
# A claim that the statement has made, in a row or in a result.
NEW_NUMBER = re.compile(r"\b51309\d{7}\b|0000007777[0-9a-f]{6}")


@pytest.fixture
def schema(database, make_node):
    """Of the functions."""
    make_node(database.config()).stop()
    return database.sql("SELECT nspname FROM pg_namespace WHERE nspname LIKE 'dunlin\\_v%'")


@pytest.fixture
def compare(database, schema):
    def compare_statements(requests, whole, singly, avoided=None):
        """`avoided` is a function that the batch must call less often."""
        calls = f"pg_stat_get_xact_function_calls('{avoided}'::regproc)" if avoided else "0"
        output = database.sql(f"""
            SET search_path = {schema}, dunlin; SET track_functions = pl; SET jit = off;
            SET enable_seqscan = off; SET enable_bitmapscan = off;
            SET seed = {SEED % 1000 / 1000}; {RANDOM_SESSIONS}; {NO_TIME_LIMITS}; {TRY};
            CREATE TEMP TABLE request AS {requests};
            CREATE TEMP TABLE tried AS SELECT pg_temp.try($${whole}$$) AS whole;
            CREATE TEMP TABLE counted AS SELECT coalesce({calls}, 0) AS calls;
            CREATE TEMP TABLE again AS SELECT pg_temp.try($${singly}$$) AS singly;
            SELECT whole, singly, calls, {calls} - calls FROM tried, again, counted""")
        *texts, batch_calls, single_calls = NEW_NUMBER.sub("new", output).split("|")
        got, wanted = (set(text.splitlines()) for text in texts)
        assert len(wanted) > 3000
        assert (sorted(got - wanted)[:3], sorted(wanted - got)[:3]) == ([], []), f"seed {SEED}"
        assert not avoided or int(batch_calls) < 0.95 * int(single_calls)

    return compare_statements


def in_calls(call, summary, size, order="id"):
    """Makes the call for each `size` requests. `[x]` stands for the array of column x."""
    call = re.sub(r"\[(\w+)]", r"array_agg(\1 ORDER BY n)", call)
    return f"""
        WITH called AS MATERIALIZED (
          SELECT {call} AS result
            FROM (SELECT *, row_number() OVER (ORDER BY {order}) - 1 AS n FROM request) r
            GROUP BY n / {size} ORDER BY n / {size})
        SELECT {summary} FROM called"""


def sum_at(offset):
    """Of the 32-bit numbers at this place in the results."""
    return f"sum(('x' || encode(substr(result, {offset}, 4), 'hex'))::bit(32)::int)"


def test_claims(compare):
    requests = """
        SELECT pg_temp.mostly(id, md5(id::text)::uuid) AS id, client_id,
            pg_temp.mostly('u', 'v'::bytea) AS name, pg_temp.mostly(false, true) AS clean,
            random() < 0.5 AS same_user, pg_temp.mostly(300::bigint, 0) AS expiry,
            pg_temp.mostly(NULL, 'new will'::bytea) AS will, pg_temp.below(9)::bigint AS delay,
            pg_temp.mostly(NULL, 'here'::bytea) AS presence,
            pg_temp.mostly(claim, claim - 1) AS known, queue AS hash FROM session"""
    call = """claim(1, [id], [client_id], [name], [clean], [same_user], [expiry], [will], [delay],
                    [presence], [known], [hash])"""
    summary = "string_agg(encode(result, 'hex'), '')"
    compare(requests, in_calls(call, summary, 500), in_calls(call, summary, 1), "orphaned")


def test_releases(compare):
    requests = """
        SELECT id, pg_temp.mostly(claim, 0) AS claim, pg_temp.mostly(true, false) AS had_client,
            random() < 0.5 AS keeps_will, pg_temp.mostly(300, 0, 3, 4294967295) AS expiry,
            pg_temp.mostly(0, 1, 2, 4, 8, 16, 32, 64) AS flags,
            pg_temp.mostly(acked, next) AS acked,
            pg_temp.below(2)::bigint AS released, pg_temp.mostly(next, sent) AS sent,
            pg_temp.mostly(0, 1) AS ranges, pg_temp.mostly(NULL, 'state'::bytea) AS resume
          FROM session"""
    call = """release(1, [id], [claim], [had_client], [keeps_will], [expiry], [flags], [acked],
                      [released], [sent], '{}', '{}', 5, [ranges], array_fill(2::bigint, '{500}'),
                      array_fill(4::bigint, '{500}'), [resume])"""
    summary = f"({sum_at(1)}, max(substr(result, 5)::text))"  # the sessions, and who waits
    compare(requests, in_calls(call, summary, 500), in_calls(call, summary, 1), "park")


def test_subscriptions(compare):
    """A filter may be new, unchanged, changed or removed, also several times in a batch."""
    requests = """
        SELECT id, queue, step, md5(f::text)::uuid AS key, f::text::bytea AS filter,
            pg_temp.mostly(1, 2, -1, -2) AS options, pg_temp.mostly(0, 7) AS identifier,
            pg_temp.mostly(NULL, md5('route')::uuid) AS route, NULL::uuid AS no_group,
            0::bigint AS unsent, pg_temp.mostly(NULL, md5('group')::uuid) AS withheld
          FROM (SELECT id, queue, step, 1 + pg_temp.below(4) AS f
                FROM session, generate_series(1, 3) step WHERE queue <= 400) s"""
    call = """subscribe(1, [key], [id], [queue], [options], [identifier], [filter], [no_group],
                        [route], [filter], [filter], [unsent], [withheld])"""
    compare(requests, *(in_calls(call, "max(result::text)", n, "id, step") for n in (500, 1)))


@pytest.mark.parametrize("limits", [(4, 1000, 0), (100, 20, 0), (100, 1000, 200)])
def test_appends_to_full_queues(database, compare, limits):
    messages_max, bytes_max, total_max = limits
    database.sql("UPDATE dunlin.cluster SET bytes = 100")
    requests = """
        SELECT id, queue, pg_temp.mostly(1, 3) AS count, pg_temp.mostly(0, 1) AS exempt,
            'pack'::bytea AS pack, 8 AS size, 0::bigint AS zero FROM session"""
    given = f"""n => 1, ids => [id], queues => [queue], counts => [count], exempts => [exempt],
        packs => [pack], sizes => [size], expiries => [zero], freed_messages => [zero],
        freed_bytes => [zero],
        limits => json_populate_record(NULL::queue_limits, json_build_object(
          'messages_max', {messages_max}, 'window_max', 1, 'bytes_max', {bytes_max},
          'drops_oldest', false, 'total_bytes_max', {total_max}, 'incoming_bytes', 0))"""
    names = database.sql("SELECT unnest(proargnames) FROM pg_proc WHERE proname = 'append'").split()
    others = (f"{name} => NULL" for name in names if name not in re.findall(r"(\w+) =>", given))
    call = f"append({given}, {', '.join(others)})"
    # The expired and the dropped messages, and the clients that have lost some.
    summary = f"({sum_at(5)}, {sum_at(13)}, {sum_at(17)})"
    compare(requests, in_calls(call, summary, 500), in_calls(call, summary, 1), "append_to_full")


def test_expiry(compare):
    requests = "SELECT count(*)::int AS count FROM chunk WHERE expires_ms < 10"
    whole = "SELECT (sweep_expired(count + 1)).removed FROM request"
    singly = "SELECT sum((sweep_expired(1)).removed) FROM request, generate_series(1, count)"
    compare(requests, whole, singly, "delete_expired")


# Sessions 1 to 20 in the order of their ids, connected to node 1. Each claim is 1.
TWENTY_SESSIONS = """
    CREATE TEMP TABLE request AS
      SELECT lpad(i::text, 32, '0')::uuid AS id, i::bigint AS queue, 'u'::bytea AS name,
          1::bigint AS one, 0::bigint AS zero, 0 AS none, true AS yes, false AS no
        FROM generate_series(1, 20) i;
    INSERT INTO session(id, queue, claim, node, stored, client_id, user_name)
      SELECT id, queue, 1, 1, true, name, name FROM request"""


def test_a_claim_locks_no_row_above_one_that_it_has_yet_to_insert(database, schema):
    """Or it would deadlock with another node that inserts that row."""
    call = """claim_plain(1, '{}', 0, [id], [name], [no], [one], NULL, [zero], NULL, [one], NULL)"""
    output = database.sql(f"""
        SET search_path = {schema}, dunlin; {TWENTY_SESSIONS};
        DELETE FROM session WHERE queue = 3;
        CREATE TEMP TABLE done AS {in_calls(call, "result", 20)};
        SELECT queue FROM session WHERE xmax <> 0 ORDER BY queue""")
    assert output.split() == ["1", "2"]


@pytest.mark.parametrize("reached", [8, 10])
def test_a_release_that_ends_early_leaves_the_later_sessions_alone(database, schema, reached):
    call = """release(1, [id], [one], [yes], [no], [one], [none], [zero], [zero], [zero], '{}',
                      '{}', 5, [none], '{}', '{}', NULL)"""
    output = database.sql(f"""
        SET search_path = {schema}, dunlin; {TWENTY_SESSIONS};
        CREATE OR REPLACE FUNCTION batch_must_end(began timestamptz, reached int) RETURNS bool
          RETURN reached >= {reached};
        CREATE TEMP TABLE done AS {in_calls(call, sum_at(1) + " AS reached", 20)};
        SELECT max(reached), max(queue), count(*) FROM done, session WHERE node IS NULL""")
    assert output == f"{reached}|{reached}|{reached}"


def test_an_unchanged_subscription_is_not_even_locked(database, make_node):
    client = stored(make_node(database.config()), "s")
    versions = []
    for pid in (1, 2):
        client.send(subscribe(pid, [(f"t/{n}", 1) for n in range(30)], 5))
        assert list(client.expect("suback").codes) == [1] * 30
        versions.append(database.sql("SELECT ctid, xmax FROM dunlin.subscription ORDER BY key"))
    assert versions[0] == versions[1] != ""
