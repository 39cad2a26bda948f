"""How people install Dunlin: by the commands of the manual, or by the Helm chart."""

import json
import re
import shutil
import subprocess
import sys

import pytest
import yaml

from kubernetes import ROOT, kubectl

OVERLAYS = [folder.name for folder in sorted((ROOT / "k8s/overlays").iterdir())]
OVERLAYS.remove("cloudnative-pg")  # the chart installs no database
needs_helm = pytest.mark.skipif(shutil.which("helm") is None, reason="Helm is not installed")
SMALL = {"requests": {"cpu": "100m", "memory": "64Mi"}, "limits": {"memory": "512Mi"}}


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
            "--pairs=500": "--pairs=20",
            "--rate=5000": "--rate=100",
            "--seconds=30": "--seconds=2",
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


def objects(text):
    """By kind and name, without what the order of lists and the namespace make different."""

    def plain(value):
        if isinstance(value, dict):
            return {
                k: yaml.safe_load(v) if k == "dunlin.yaml" else plain(v)
                for k, v in value.items()
                if k != "namespace"
            }
        return sorted(map(plain, value), key=json.dumps) if isinstance(value, list) else value

    return {f"{o['kind']} {o['metadata']['name']}": plain(o) for o in yaml.safe_load_all(text) if o}


def test_the_chart_is_what_its_script_writes():
    assert (
        run(sys.executable, ROOT / "k8s/chart.py")
        == (ROOT / "k8s/chart/templates/dunlin.yaml").read_text()
    ), "run $(tests/e2e/venv.sh) k8s/chart.py > k8s/chart/templates/dunlin.yaml"


@needs_helm
@pytest.mark.parametrize("components", [*OVERLAYS, None])
def test_the_chart_has_what_the_manifests_have(components, tmp_path):
    """For each overlay, and for all components at once."""
    if components:
        folder = ROOT / "k8s/overlays" / components
        names = [
            c.split("/")[-1]
            for c in yaml.safe_load((folder / "kustomization.yaml").read_text()).get(
                "components", []
            )
        ]
    else:
        names = [folder.name for folder in sorted((ROOT / "k8s/components").iterdir())]
        folder = tmp_path
        shutil.copytree(ROOT / "k8s", tmp_path / "k8s")
        (tmp_path / "kustomization.yaml").write_text(
            yaml.safe_dump(
                {
                    "resources": ["k8s/base"],
                    "components": [f"k8s/components/{name}" for name in names],
                }
            )
        )
    wanted = objects(kubectl("kustomize", str(folder)))
    made = objects(
        run(
            "helm",
            "template",
            "dunlin",
            ROOT / "k8s/chart",
            "--namespace",
            "dunlin",
            "--kube-version",
            "1.34",
            "--set",
            f"components={{{','.join(names)}}}",
        )
    )
    assert ("cluster" in names) == (made.pop("Secret dunlin-cluster", None) is not None)
    if (
        "autoscaler" in names
    ):  # a new cluster has three at first; kubectl leaves it to the autoscaler
        workload = "Deployment dunlin" if "postgresql" in names else "StatefulSet dunlin"
        assert made[workload]["spec"].pop("replicas") == 3
        wanted[workload]["spec"].pop("replicas", None)
    assert made == wanted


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
