"""An operator's mistakes with the chart on PostgreSQL, whose new pods remember nothing.

Throughout each test, no anonymous client may enter, and no acknowledged message may be lost.
"""

import collections
import contextlib
import json
import os
import re
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.request import urlopen

import pytest

from devices import Devices
from kit import wire
from kit.certificates import Authority
from kit.helm import CHART
from kit.history import Fleet
from kit.node import wait_until
from kit.postgresql import programs
from kit.wire import Closed, Nothing, Wire
from kubernetes import CONTROL_PLANE, ROOT, Forward, is_ready
from release import SMALL

pytestmark = [pytest.mark.local, pytest.mark.timeout(600)]
VALUES = {"components": ["cluster", "postgresql", "access"], "resources": SMALL}
LOGIN = {"user": "fleet", "password": "of-the-fleet"}
ACCESS = {
    "anonymous": False,
    "users": [{"name": LOGIN["user"], "password": LOGIN["password"], "role": "fleet"}],
    "roles": [{"name": "fleet", "client_id": "any", "topics": [{"filter": "#"}]}],
}
NOT_AUTHORIZED = 5
# Longer than a node waits for absent seeds (2 s), and remembers one that has gone (10 s).
PATIENCE_S = 15


@contextlib.contextmanager
def anonymous_clients(release):
    """They keep trying the Service and every pod, ready or not. None may be accepted."""
    service, ended, codes = release.address(), threading.Event(), collections.Counter()

    def keep_trying():
        while not ended.wait(1):
            pods = [(ip, 1883) for pod in release.pods() if (ip := pod["status"].get("podIP"))]
            for address in [service, *pods]:
                with (
                    contextlib.suppress(Closed, Nothing, OSError),
                    contextlib.closing(Wire(address, timeout=1)) as client,
                ):
                    client.send(wire.connect("anonymous"))
                    codes[client.expect("connack").reason] += 1

    with ThreadPoolExecutor() as pool:
        attempts = pool.submit(keep_trying)
        try:
            yield
        finally:
            ended.set()
        attempts.result()
    print(f"anonymous clients by return code: {dict(codes)}")
    assert codes[NOT_AUTHORIZED] and not codes[0], codes


@contextlib.contextmanager
def checked_traffic(release):
    address = release.address()
    fleet = Fleet(lambda: [address], pairs=2, login=LOGIN)
    try:
        yield fleet.start()
        assert fleet.finish() == []
    finally:
        fleet.ended.set()


@pytest.fixture
def installed(release, database):
    release.create_secret("dunlin-access", **{"access.yaml": json.dumps(ACCESS)})
    release.helm("install", CHART, **VALUES)
    release.await_rollout()
    with anonymous_clients(release):
        yield


def names(pods):
    return {pod["metadata"]["name"] for pod in pods}


def ready(release):
    return names(filter(is_ready, release.pods()))


def await_new(release, former, count):
    wait_until(lambda: len(names(release.pods()) - former) == count, 60, "new pods", every=1)
    return names(release.pods()) - former


def await_hint(release, pods, hint):
    """Until `dunlin health` prints the hint in each of these pods."""

    def health(pod):
        command = "dunlin", "health", "--config", "/etc/dunlin/dunlin.yaml"
        done = release.kubectl("exec", pod, "--", *command, check=False)
        return done.stdout + done.stderr

    for pod in pods:
        wait_until(lambda p=pod: re.search(hint, health(p)), 90, lambda p=pod: health(p), every=1)


def assert_only_these_stay_ready(release, pods):
    end = time.monotonic() + PATIENCE_S
    while time.monotonic() < end:
        assert ready(release) == pods
        time.sleep(1)


def scale(release, count):
    release.kubectl("scale", "deployment/dunlin", f"--replicas={count}")


def await_refused_rollout(release, former, error):
    """The new pod exits twice: its data directory outlives the first container."""
    (new,) = await_new(release, former, 1)

    def has_exited_twice():
        assert ready(release) == former
        statuses = release.get("pod", new)["status"].get("containerStatuses", [])
        return any(
            status["restartCount"] >= 2 and status["lastState"]["terminated"]["exitCode"] == 2
            for status in statuses
        )

    wait_until(has_exited_twice, 90, f"{new} exits twice", every=1)
    wait_until(lambda: error in release.kubectl("logs", new, check=False).stdout, 30, error, 1)


def test_an_upgrade_without_access_halts(release, installed):
    former = ready(release)
    with checked_traffic(release):
        values = VALUES | {"components": ["cluster", "postgresql"]}
        with pytest.raises(AssertionError, match="do not state who may connect"):
            release.helm("upgrade", CHART, exact=True, **values)
        release.helm("upgrade", CHART, **values, configuration={"access": {"anonymous": False}})
        await_refused_rollout(release, former, "write access: {anonymous: true}")
        release.helm("rollback")
        release.await_rollout()
    assert ready(release) == former


def test_an_upgrade_with_an_empty_access_file_halts(release, installed):
    former = ready(release)
    with checked_traffic(release):
        release.patch_secret("dunlin-access", **{"access.yaml": ""})
        release.helm("upgrade", CHART, **VALUES, podAnnotations={"users": "changed"})
        await_refused_rollout(release, former, "DUNLIN_ACCESS")
        release.patch_secret("dunlin-access", **{"access.yaml": json.dumps(ACCESS)})
        release.kubectl("rollout", "restart", "deployment/dunlin")
        release.await_rollout()
    assert not ready(release) & former


def has_schema(database):
    return database.sql("SELECT count(*) FROM pg_namespace WHERE nspname ^@ 'dunlin'") != "0"


def refusals(release, pod):
    """What the alert DunlinNodeRefused reads."""
    with Forward(pod, 8081, release.namespace) as port:
        metrics = urlopen(f"http://127.0.0.1:{port}/metrics", timeout=10).read().decode()
    return float(re.search(r"^dunlin_cluster_refusals (\S+)", metrics, re.M)[1])


@pytest.mark.parametrize("kind", ["empty", "former"])
def test_two_pods_with_a_wrong_database_stay_unready(release, database, installed, kind):
    right, wrong = database, database.server.database().link(CONTROL_PLANE)
    if kind == "former":  # it has the cluster's name, secret and protections
        right, wrong = wrong, right
        scale(release, 0)
        release.await_rollout(0)
        release.patch_secret("dunlin-postgresql", url=right.url)
        scale(release, 3)
        release.await_rollout()
    former = ready(release)
    with checked_traffic(release):
        release.patch_secret("dunlin-postgresql", url=wrong.url)
        scale(release, 5)
        added = await_new(release, former, 2)
        await_hint(release, added, r"the seed at \S+ (uses another|does not use the same) database")
        assert_only_these_stay_ready(release, former)
        wait_until(lambda: all(refusals(release, p) for p in added), 30, "an alert", every=1)
        assert has_schema(wrong) == (kind == "former")

        release.patch_secret("dunlin-postgresql", url=right.url)
        release.kubectl("delete", "pod", *added)
        release.await_rollout(5)
        wait_until(lambda: not any(refusals(release, p) for p in former), 90, "no alert", every=1)


def use_a_copy(release, database, folder):
    """The old pods would also get this URL, if they had to start again."""
    server, dump = database.server, folder / "dunlin.dump"
    copy = server.database().link(CONTROL_PLANE)
    server.client("pg_dump", "-Fc", "--file", dump, database.name)
    server.client("pg_restore", "--no-owner", "--role", copy.name, "--dbname", copy.name, dump)
    release.patch_secret("dunlin-postgresql", url=copy.url)
    return {"podAnnotations": {"database": "changed"}}


def use_another_name_and_database(release, database, folder):
    release.create_secret("staging", url=database.server.database().link(CONTROL_PLANE).url)
    name = {"name": "DUNLIN_CLUSTER_NAME", "value": "staging"}
    return {"postgresql": {"secretName": "staging"}, "environment": [name]}


def require_tls_at_once(release, database, folder):
    authority = Authority(folder)
    pair = authority.server(san="DNS:dunlin,DNS:*.dunlin-nodes")
    files = {"tls.crt": pair.certificate, "tls.key": pair.key, "ca.crt": authority.certificate}
    release.create_secret("dunlin-tls", **{name: file.read_text() for name, file in files.items()})
    return {"components": [*VALUES["components"], "tls"]}


@pytest.mark.parametrize(
    ("mistake", "hint"),
    [
        pytest.param(use_a_copy, "may be a copy", id="copy"),
        pytest.param(use_another_name_and_database, "belongs to the cluster", id="name"),
        pytest.param(require_tls_at_once, r"cluster\.tls", id="tls"),
    ],
)
def test_a_rollout_of_pods_that_cannot_join_halts(
    release, database, installed, tmp_path, mistake, hint
):
    """Two start at once, so that each has company. An offline session gets messages meanwhile."""
    address, former, queued = release.address(), ready(release), []

    def queue(payload):
        sender = Wire.open(address, "sender", **LOGIN)
        sender.publish_acked("for/sleeper", payload)
        sender.disconnect()
        queued.append(payload)

    sleeper = Wire.open(address, "sleeper", clean=False, **LOGIN)
    sleeper.subscribe("for/sleeper", 1)
    sleeper.disconnect()
    with checked_traffic(release):
        queue(b"before the mistake")
        values = VALUES | mistake(release, database, tmp_path)
        queue(b"before the rollout")
        release.helm("upgrade", CHART, **values, strategy={"rollingUpdate": {"maxSurge": 2}})
        added = await_new(release, former, 2)
        await_hint(release, added, hint)
        assert_only_these_stay_ready(release, former)
        for pod in added:
            assert "scale to 0" not in release.kubectl("logs", pod)
        queue(b"while it halts")

        release.patch_secret("dunlin-postgresql", url=database.url)
        release.helm("rollback")
        release.await_rollout()
    assert ready(release) == former
    sleeper = Wire.open(address, "sleeper", clean=False, **LOGIN)
    assert [sleeper.take().payload for _ in queued] == queued


def back_up_and_lose(database, folder):
    """The dump has every commit of which a node has learned."""
    database.cut()
    database.server.client("pg_dump", "-Fc", "--file", folder / "dunlin.dump", database.name)
    database.drop()
    database.server.sql(f"CREATE DATABASE {database.name} OWNER {database.name}")
    database.reset()
    database.heal()


def restore_as_the_manual_says(release, database, folder):
    page = (ROOT / "docs/reference/kubernetes.md").read_text()
    release.paste(page, r"```\n(kubectl -n dunlin scale deployment/dunlin --replicas=0[^`]*)")
    load = re.search(r"dropdb [^`]*", (ROOT / "docs/operate/database.md").read_text())[0]
    superuser = {
        "PATH": f"{programs()}:{os.environ['PATH']}",
        "PGHOST": "127.0.0.1",
        "PGPORT": str(database.server.primary),
        "PGUSER": "postgres",
        "PGPASSWORD": database.server.password,
    }
    load = re.sub(r"dunlin(?!\.dump)", database.name, load)
    subprocess.run(["bash", "-ec", load], cwd=folder, env=superuser, check=True, timeout=60)
    release.paste(page, r"```\n(kubectl -n dunlin get deployment/dunlin -o json[^`]*)")


def test_a_replaced_pod_waits_for_the_restore_too(release, database, installed, tmp_path):
    address, former = release.address(), ready(release)
    sleeper = Wire.open(address, "sleeper", clean=False, **LOGIN)
    sleeper.subscribe("pair0/data", 1)
    sleeper.disconnect()
    with Devices(address, pairs=4, rate=40, login=LOGIN) as devices:
        first = devices.senders[0]
        wait_until(lambda: len(first.acknowledged) >= 50, 30, "a queue for the sleeper")
        queued = sorted(first.acknowledged)
        back_up_and_lose(database, tmp_path)
        await_hint(release, former, "the database is empty.*scale to 0, then up")

        release.kubectl("delete", "pod", min(former))
        new = await_new(release, former, 1)
        await_hint(release, new, r"the seed at \S+ waits for a restore.*scale to 0, then up")
        assert_only_these_stay_ready(release, set())
        assert not has_schema(database)

        restore_as_the_manual_says(release, database, tmp_path)
        release.await_rollout()
        pairs = [(s, r, s.sent) for s, r in zip(devices.senders, devices.receivers, strict=True)]
        wait_until(lambda: all(n in r.came for _, r, n in pairs), 60, devices.summary, every=0.5)
        # After a restore each client gets Session Present 0 once, for which Devices excuses losses.
        for sender, receiver, sent in pairs:
            assert set(range(sent)) <= set(receiver.came), sender.name
    devices.check(disconnects_max=3, offline_max=300, lost_sessions=2 * len(pairs))
    sleeper = Wire.open(address, "sleeper", clean=False, **LOGIN)
    assert [int(sleeper.take().payload) for _ in queued] == queued
