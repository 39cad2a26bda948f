"""The faults of kit/postgresql.py really happen; otherwise the tests that use them prove little."""

import subprocess

import pytest


def query(url, statement):
    command = ["psql", "-qAtX", "-v", "ON_ERROR_STOP=1", url, "-c", statement]
    return subprocess.Popen(command, stdout=subprocess.PIPE, text=True)


def answer(process):
    output = process.communicate(timeout=30)[0].strip()
    assert process.returncode == 0
    return output


def assert_waits(process):
    with pytest.raises(subprocess.TimeoutExpired):
        process.wait(0.5)


@pytest.mark.timeout(180)
def test_a_commit_waits_for_a_standby_and_survives_two_failovers(make_postgresql):
    server = make_postgresql(standbys=2)
    link = server.database().link()
    assert answer(query(link.url, "SHOW is_superuser")) == "off"
    for port in server.standbys:
        server.freeze(port)
    commit = query(link.url, "CREATE TABLE t AS SELECT 7 AS n")
    assert_waits(commit)
    server.thaw()
    answer(commit)

    for expected in ("8", "9"):
        former = server.primary
        server.failover()
        assert server.primary != former
        assert answer(query(link.url, "UPDATE t SET n = n + 1 RETURNING n")) == expected
        server.start()

    link.cut()
    read = query(link.url, "SELECT n FROM t")
    assert_waits(read)
    link.heal()
    assert answer(read) == "9"
