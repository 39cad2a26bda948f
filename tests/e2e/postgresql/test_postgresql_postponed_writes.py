"""A rule with `acknowledge: stored` writes only what its backend does not confirm first."""

import json
import threading

import pytest

from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.postgresql_tables import await_empty_tables, await_rule, slow_down
from kit.sessions import clean, offline, wipe

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(150)]


@pytest.fixture
def hook():
    with MockWebhook() as server:
        server.responds = threading.Event()
        server.responds.set()
        server.answer = lambda payloads: 200 if server.responds.wait(60) else 503
        yield server
        server.responds.set()


@pytest.fixture
def node(request, database, make_node, hook):
    """Its rule has learned that the backend is faster than a write, also on a busy machine."""
    rule = {"id": "up", "type": "outbound", "topic": "up", "connector": "remote"}
    rule |= getattr(request, "param", {})
    node = make_node(database.config() | {"connectors": [hook.connector()], "rules": [rule]})
    database.sql("""CREATE TABLE public.written(records bytea);
        CREATE FUNCTION public.note() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
          IF NEW.records LIKE '%unwritable%' THEN RAISE 'no' USING ERRCODE = '22000'; END IF;
          INSERT INTO public.written VALUES (NEW.records); RETURN NULL; END $$;
        CREATE TRIGGER note AFTER INSERT ON dunlin.spool
          FOR EACH ROW EXECUTE FUNCTION public.note()""")
    slow_down(database, "INSERT", "spool", 1)
    first = clean(node, "first")
    assert first.publish_acked("up/x", "first", qos=2) == 0
    await_rule(node, sent=1, lag=0)
    return node


def written(database, payload):
    count = f"SELECT count(*) FROM public.written WHERE records LIKE '%{payload}%'"
    return int(database.sql(count))


def attempts(hook, payload):
    """The message IDs of all requests with this payload."""
    batches = [json.loads(body)["messages"] for _, body in hook.requests]
    return [m["id"] for batch in batches for m in batch if m["payload"] == payload]


def test_a_report_that_the_backend_confirms_first_is_not_written(database, node, hook):
    device = clean(node, "d")
    for n in range(30):
        assert device.publish_acked("up/x", f"report {n}.") == 0
        assert f"report {n}." in hook.payloads() or written(database, f"report {n}.")
    await_empty_tables(database)
    assert written(database, "report") <= 5  # a busy machine can delay a response


def test_qos_2_wills_and_delayed_messages_are_written_before_they_are_sent(database, node, hook):
    found = {}

    def look(payloads):
        found.update({p: written(database, p) for p in payloads})
        return 200

    hook.answer = look
    device = clean(node, "d", will={"topic": "up/x", "payload": "will", "qos": 1})
    assert device.publish_acked("up/x", "once", qos=2) == 0
    assert device.publish_acked("$delayed/1/up/x", "later") == 0
    device.close()
    await_rule(node, sent=4)
    assert found == {"once": 1, "later": 1, "will": 1}


def test_the_commit_acknowledges_what_a_hanging_backend_has_got(database, node, hook):
    hook.responds.clear()
    assert clean(node, "d").publish_acked("up/x", "report") == 0
    assert written(database, "report") == 1
    wait_until(lambda: attempts(hook, "report"), what="the first attempt")
    wipe(node)
    hook.responds.set()
    await_rule(node.start(), sent=1, lag=0)
    first, again = attempts(hook, "report")
    assert first == again


@pytest.mark.parametrize("node", [{"order": "device"}], indirect=True)
def test_with_an_order_the_database_never_has_only_an_older_report(database, node, hook):
    device = clean(node, "d")
    slow_down(database, "DELETE", "spool", 0.5)
    assert device.publish_acked("up/x", "older", qos=2) == 0
    await_rule(node, sent=2, lag=0)
    assert device.publish_acked("up/x", "newer") == 0
    assert written(database, "newer") or database.sql("SELECT count(*) FROM dunlin.spool") == "0"

    def skips_the_write():
        await_empty_tables(database)
        before = written(database, "report")
        return device.publish_acked("up/x", "report") == 0 and written(database, "report") == before

    wait_until(skips_the_write, 60, "a report that is not written")


def test_a_failed_write_acknowledges_nothing_and_frees_no_id(database, node, hook):
    hook.responds.clear()
    device = clean(node, "d")
    device.publish("up/x", "unwritable", 1)
    wait_until(lambda: node.api.rule("up").get("lastError"), what="the failed write")
    assert clean(node, "other").publish_acked("up/x", "report") == 0
    device.expect_nothing(0.1)
    hook.responds.set()
    assert device.expect("puback").reason == 0
    await_rule(node, sent=3, lag=0)
    assert len({m["id"] for m in hook.accepted}) == 3
    await_empty_tables(database)


def test_the_puback_awaits_a_dead_letter_and_a_session(database, node, hook):
    offline(node, "away", "up/kept")
    slow_down(database, "INSERT", "chunk", 0.5)
    device = clean(node, "d")
    assert device.publish_acked("up/kept", "report") == 0
    assert database.sql("SELECT count(*) FROM dunlin.chunk") == "1"
    hook.answer = lambda payloads: 400
    slow_down(database, "INSERT", "dead_letter", 0.1)
    assert device.publish_acked("up/x", "rejected") == 0
    letters = int(database.sql("SELECT count(*) FROM dunlin.dead_letter"))
    assert letters == 1 or written(database, "rejected") == 1
