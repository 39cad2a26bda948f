"""Helm upgrades the chart and the program of the last release and rolls them back, under load."""

import pytest
import yaml

from devices import Devices
from kit.helm import CHART, RELEASED_CHART
from kit.releases import RELEASED_VERSION
from kit.history import Fleet
from kit.node import wait_until
from kit.wire import Wire
from kubernetes import CONTROL_PLANE
from release import SMALL

pytestmark = [pytest.mark.local, pytest.mark.timeout(600)]
CURRENT = yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]


def install(release, pods, **values):
    assert CURRENT != RELEASED_VERSION, "both images would have the same name"
    release.helm("install", RELEASED_CHART, resources=SMALL, **values)
    release.await_rollout(pods)
    assert release.versions() == {RELEASED_VERSION}


def change(release, pods, version, *command, **values):
    """Runs Helm. The next version must deliver what the previous one has queued and retained."""
    address, topic = release.address(), f"for/{version}"
    sleeper = Wire.open(address, "sleeper", clean=False)
    sleeper.subscribe(topic, 1)
    sleeper.disconnect()
    sender = Wire.open(address, "sender")
    payloads = [b"%d" % n for n in range(20)]
    for payload in payloads:
        sender.publish_acked(topic, payload, retain=True)
    sender.disconnect()

    release.helm(*command, **values)
    release.await_rollout(pods)
    assert release.versions() == {version}

    sleeper = Wire.open(address, "sleeper", clean=False)
    assert [sleeper.take().payload for _ in payloads] == payloads
    sleeper.subscribe(topic, 1)
    assert sleeper.take().payload == payloads[-1]
    sleeper.disconnect()


def test_a_postgresql_cluster_is_upgraded_and_rolled_back(release, postgresql):
    """The upgrade also moves the password to a file."""
    database = postgresql.database().link(CONTROL_PLANE)
    release.create_secret("dunlin-postgresql", url=database.url, password=database.password)
    added = {
        "components": ["cluster", "postgresql", "postgresql-password"],
        "postgresql": {"url": database.url.replace(f":{database.password}@", "@")},
    }
    install(release, 3, components=["cluster", "postgresql"])
    address = release.address()
    fleet = Fleet(lambda: [address], pairs=4)
    try:
        fleet.start()
        change(release, 3, CURRENT, "upgrade", CHART, "--reuse-values", **added)
        fleet.await_progress()
        change(release, 3, RELEASED_VERSION, "rollback")
        assert fleet.finish() == []
    finally:
        fleet.ended.set()


@pytest.mark.parametrize(
    ("values", "pods", "offline_max"),
    [({}, 3, 1.0), ({"components": []}, 1, 30.0)],
    ids=["default", "single"],
)
def test_nodes_with_volumes_are_upgraded_and_rolled_back(release, values, pods, offline_max):
    def await_progress():
        goals = [(r, s.sent) for r, s in zip(devices.receivers, devices.senders, strict=True)]
        wait_until(lambda: all(n in r.came for r, n in goals), 30, devices.summary, every=0.5)

    install(release, pods, **values)
    with Devices(release.address()) as devices:
        change(release, pods, CURRENT, "upgrade", CHART, "--reuse-values")
        await_progress()
        change(release, pods, RELEASED_VERSION, "rollback")
        await_progress()
    devices.check(disconnects_max=2 * pods, offline_max=offline_max)
