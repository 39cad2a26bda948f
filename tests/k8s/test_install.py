"""How people install Dunlin: by the commands of the manual, or by the Helm chart."""

import json
import subprocess

import pytest
import yaml

from kit.manual import commands
from kubernetes import ROOT, copy_smaller_manifests, kubectl
from release import SMALL


def run(*command, **more):
    done = subprocess.run(
        [str(part) for part in command], capture_output=True, text=True, timeout=170, **more
    )
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


@pytest.fixture
def place(request):
    """A namespace that is gone afterwards."""
    yield request.param
    kubectl("delete", "namespace", request.param, "--wait=false")


@pytest.mark.local
@pytest.mark.parametrize("place", ["dunlin"], indirect=True)
def test_the_commands_of_the_manual_start_a_cluster_and_load_it(place, tmp_path):
    """As they stand there, all pasted at once. Only the pods and the load are smaller."""
    [install] = commands("reference/kubernetes.md", "Without a database")
    [load] = commands("operate/kubernetes.md", "Run a load test")
    copy_smaller_manifests(tmp_path)
    told = run("bash", input=install + load, cwd=tmp_path)
    assert (
        "connected      160 of 160" in told and "0 lost" in told and "verdict        ok" in told
    ), told


@pytest.mark.local
@pytest.mark.parametrize("place", ["dunlin-chart"], indirect=True)
def test_helm_installs_a_cluster_and_changes_it(place, tmp_path):
    configuration = {"access": {"anonymous": True}, "limits": {"topic_levels_max": 7}}
    configuration["store"] = {"sessions": "disk"}
    (tmp_path / "values.yaml").write_text(
        yaml.safe_dump({"resources": SMALL, "configuration": configuration})
    )
    helm = [
        "helm",
        "upgrade",
        "--install",
        "dunlin",
        ROOT / "k8s/chart",
        "--namespace",
        place,
        "--create-namespace",
        "--values",
        tmp_path / "values.yaml",
    ]
    run(*helm, "--wait", "--timeout", "160s")

    def secret():
        return json.loads(
            kubectl("get", "secret", "dunlin-cluster", "--output", "json", namespace=place)
        )["data"]

    def pods():
        return json.loads(
            kubectl("get", "statefulset", "dunlin", "--output", "json", namespace=place)
        )["spec"]["replicas"]

    first = secret()
    assert "topic_levels_max: 7" in kubectl(
        "get", "configmap", "dunlin", "--output", "yaml", namespace=place
    )
    kubectl("scale", "statefulset", "dunlin", "--replicas=4", namespace=place)
    run(*helm, "--set", "components={cluster,autoscaler}")
    assert pods() == 4 and secret() == first
