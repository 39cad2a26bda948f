"""Helm's revisions of the chart. No pod has to run for these."""

import json
import secrets
import subprocess

import pytest

from kit.helm import CHART, RELEASED_CHART
from kubernetes import kubectl

RELEASE = ["dunlin", CHART]


def helm(*arguments, values=None):
    command = ["helm", *map(str, arguments), *(["--values", "-"] if values else [])]
    return subprocess.run(
        command, input=json.dumps(values), capture_output=True, text=True, timeout=120
    )


def succeeds(*arguments, values=None):
    done = helm(*arguments, values=values)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.fixture
def scratch():
    """A namespace for one test."""
    name = f"dunlin-chart-{secrets.token_hex(4)}"
    kubectl("create", "namespace", name)
    yield name
    kubectl("delete", "namespace", name, "--wait=false")


def cluster_secret(scratch):
    found = kubectl("get", "secret", "dunlin-cluster", "--output", "json", namespace=scratch)
    return json.loads(found)["data"]


def test_a_rollback_to_the_first_revision_keeps_the_secret(scratch):
    succeeds("install", *RELEASE, "--namespace", scratch, values={"replicas": 0})
    first = cluster_secret(scratch)
    succeeds(
        "upgrade",
        *RELEASE,
        "--namespace",
        scratch,
        values={"replicas": 0, "pod": {"nodeSelector": {"a": "b"}}},
    )
    succeeds("rollback", "dunlin", "1", "--namespace", scratch)
    assert cluster_secret(scratch) == first


def test_a_secret_that_was_there_before_the_release_is_used(scratch):
    kubectl(
        "create",
        "secret",
        "generic",
        "dunlin-cluster",
        "--from-literal=secret=own",
        namespace=scratch,
    )
    succeeds("install", *RELEASE, "--namespace", scratch, values={"replicas": 0})
    succeeds("upgrade", *RELEASE, "--namespace", scratch, values={"replicas": 0})
    assert cluster_secret(scratch) == {"secret": "b3du"}


@pytest.mark.parametrize("mode", [[], ["postgresql"]])
def test_a_release_of_0_4_is_upgraded_and_rolled_back_in_place(scratch, mode):
    def identities():
        kinds = "statefulsets,deployments,services,secrets"
        items = json.loads(kubectl("get", kinds, "--output", "json", namespace=scratch))["items"]
        own = [o for o in items if not o["metadata"]["name"].startswith("sh.helm.")]
        return {f"{o['kind']} {o['metadata']['name']}": o["metadata"]["uid"] for o in own}

    components = ["cluster", "tls", "tls-only", "websocket", "load-balancer", *mode]
    released = {"replicas": 0, "components": components}
    succeeds("install", "dunlin", RELEASED_CHART, "--namespace", scratch, values=released)
    before, secret = identities(), cluster_secret(scratch)
    added = {
        "api": {"enabled": True, "ingress": {"enabled": True, "host": "dunlin.example.org"}},
        "ingress": {"enabled": True, "host": "ws.example.org"},
        "configuration": {"http": {"keys": [{"name": "ops", "secret_file": "/keys/ops"}]}},
        "commonLabels": {"team": "iot"},
        "serviceAccount": {"create": True},
    }
    notes = succeeds("upgrade", *RELEASE, "--namespace", scratch, "--reuse-values", values=added)
    assert "dunlin-internal" in notes and "https://dunlin.example.org/" in notes
    after = identities()
    assert before.items() <= after.items()
    assert after.keys() - before.keys() == {"Service dunlin-api", "Service dunlin-internal"}
    succeeds("rollback", "dunlin", "1", "--namespace", scratch)
    assert identities() == before and cluster_secret(scratch) == secret
