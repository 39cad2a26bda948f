"""Helm's revisions of the chart. No pod has to run for these."""

import pytest

from kit.helm import CHART, PRODUCTION, RELEASED_CHART, program
from kit.node import wait_until


@pytest.fixture(params=["helm4", "helm3"])
def release(release, request):
    if request.param == "helm3":
        release.program = program("helm3")
    return release


def cluster_secret(release):
    return release.get("secret", "dunlin-cluster")["data"]


def test_a_rollback_to_the_first_revision_keeps_the_secret(release):
    release.helm("install", CHART, replicas=0)
    first = cluster_secret(release)
    release.helm("upgrade", CHART, replicas=0, pod={"nodeSelector": {"a": "b"}})
    release.helm("rollback", "1")
    assert cluster_secret(release) == first


def test_a_rollback_keeps_added_pods_and_a_rotated_secret(release):
    def spec():
        return release.get("deployment", "dunlin")["spec"]

    values = {"components": ["cluster", "autoscaler", "postgresql"]}
    values["autoscaling"] = PRODUCTION["autoscaling"]
    release.helm("install", CHART, **values, nodeSelector={"revision": "first"})
    wait_until(lambda: spec()["replicas"] == 3, 60, "the autoscaler's minimum", every=0.5)
    release.helm("upgrade", CHART, **values, nodeSelector={"revision": "second"})
    release.kubectl("scale", "deployment/dunlin", "--replicas=5")
    release.patch_secret("dunlin-cluster", secret="new")
    release.helm("rollback", "1")
    assert spec()["template"]["spec"]["nodeSelector"] == {"revision": "first"}
    assert spec()["replicas"] == 5
    assert cluster_secret(release) == {"secret": "bmV3"}


def test_the_secret_outlives_the_release(release):
    release.helm("install", CHART, replicas=0)
    first = cluster_secret(release)
    release.helm("uninstall")
    release.helm("install", CHART, replicas=0)
    assert cluster_secret(release) == first


def test_a_secret_that_was_there_before_the_release_is_used(release):
    release.create_secret("dunlin-cluster", secret="own")
    release.helm("install", CHART, replicas=0)
    release.helm("upgrade", CHART, replicas=0)
    assert cluster_secret(release) == {"secret": "b3du"}


def test_an_upgrade_to_the_former_chart_keeps_added_pods_and_a_rotated_secret(release):
    """The README's alternative to a rollback, for revisions that contain both."""
    former = {
        "components": ["cluster", "autoscaler", "postgresql"],
        "pod": {"nodeSelector": {"a": "b"}},
    }
    release.helm("install", RELEASED_CHART, **former)
    release.helm("upgrade", CHART, "--reuse-values")
    release.kubectl("scale", "deployment/dunlin", "--replicas=5")
    release.kubectl("patch", "secret/dunlin-cluster", "--patch", '{"data": {"secret": "bmV3"}}')
    release.helm("upgrade", RELEASED_CHART, "--reset-values", **former)
    assert release.get("deployment", "dunlin")["spec"]["replicas"] == 5
    assert cluster_secret(release) == {"secret": "bmV3"}


@pytest.mark.parametrize(
    ("chart", "named"),
    [(RELEASED_CHART, {}), (CHART, {"fullnameOverride": "fleet"})],
    ids=["released", "renamed"],
)
def test_postgresql_is_dropped_only_with_a_confirmation(release, chart, named):
    def workloads():
        return [o["kind"] for o in release.get("statefulsets,deployments")["items"]]

    release.helm("install", chart, replicas=0, components=["cluster", "postgresql"], **named)
    with pytest.raises(AssertionError, match="components lacks postgresql"):
        release.helm("upgrade", CHART, "--set", "replicas=0")
    assert workloads() == ["Deployment"]
    release.helm("upgrade", CHART, replicas=0, confirm={"removePostgresql": True})
    assert workloads() == ["StatefulSet"]
    release.helm("upgrade", CHART, replicas=0)


@pytest.mark.parametrize("mode", [[], ["postgresql"]])
def test_the_released_chart_is_upgraded_and_rolled_back_in_place(release, mode):
    def identities():
        kinds = "statefulsets,deployments,services,secrets"
        items = release.get(kinds)["items"]
        own = [o for o in items if not o["metadata"]["name"].startswith("sh.helm.")]
        return {f"{o['kind']} {o['metadata']['name']}": o["metadata"]["uid"] for o in own}

    components = ["cluster", "tls", "tls-only", "websocket", "load-balancer", *mode]
    release.helm("install", RELEASED_CHART, replicas=0, components=components)
    before, secret = identities(), cluster_secret(release)
    added = {
        "api": {"enabled": True, "ingress": {"enabled": True, "host": "dunlin.example.org"}},
        "ingress": {"enabled": True, "host": "ws.example.org"},
        "configuration": {"http": {"keys": [{"name": "ops", "secret_file": "/keys/ops"}]}},
        "commonLabels": {"team": "iot"},
        "serviceAccount": {"create": True},
    }
    notes = release.helm("upgrade", CHART, "--reuse-values", **added)
    assert "dunlin-internal" in notes and "https://dunlin.example.org/" in notes
    after = identities()
    assert before.items() <= after.items()
    assert "Service dunlin-internal" in before
    assert after.keys() - before.keys() == {"Service dunlin-api"}
    release.helm("rollback", "1")
    assert identities() == before and cluster_secret(release) == secret
