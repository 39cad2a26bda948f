"""How people install Dunlin: by the commands of the manual, or by the Helm chart."""

import json
import re
import shutil
import subprocess

import pytest
import yaml

from kubernetes import ROOT, kubectl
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
    page = (ROOT / "docs/operate/kubernetes.md").read_text()
    commands = re.search(
        r"```\n(kubectl create namespace dunlin\n.*?)```", page, re.S
    )[1]
    shutil.copytree(ROOT / "k8s", tmp_path / "k8s")
    smaller = {
        "load/job.yaml": {
            "--devices=2500": "--devices=39",
            "--rate=250": "--rate=100",
            "--seconds=60": "--seconds=2",
            "--late-max=1": "--late-max=30",
            "cpu: 250m": "cpu: 10m",
        },
        "base/statefulset.yaml": {'cpu: "1"': "cpu: 100m"},
    }
    for file, changes in smaller.items():
        text = (tmp_path / "k8s" / file).read_text()
        for before, after in changes.items():
            assert before in text
            text = text.replace(before, after)
        (tmp_path / "k8s" / file).write_text(text)
    told = run("bash", input=commands, cwd=tmp_path)
    assert (
        "connected      160 of 160" in told and "0 lost" in told and "verdict        ok" in told
    ), told


@pytest.mark.local
@pytest.mark.parametrize("place", ["dunlin-chart"], indirect=True)
def test_helm_installs_a_cluster_and_changes_it(place, tmp_path):
    (tmp_path / "values.yaml").write_text(
        yaml.safe_dump({"resources": SMALL, "configuration": {"limits": {"topic_levels_max": 7}}})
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
