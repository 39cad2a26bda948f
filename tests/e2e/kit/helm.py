"""Helm, kubectl and Docker Compose, for tests that need no cluster and no container engine."""

import functools
import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from kit.node import merge

ROOT = Path(__file__).resolve().parents[3]
CHART = ROOT / "k8s/chart"
RELEASED_CHART = ROOT / "tests/released/chart.tgz"
WITHOUT_MICROMAMBA = 3
KUBERNETES = "1.38"
# The values in the README.
PRODUCTION = yaml.safe_load(
    re.search(r"```yaml(.*?)```", (CHART / "README.md").read_text(), re.S)[1]
)


@functools.cache
def program(name):
    """The pinned version, or else the one in the PATH. Debian has no Helm, so a test may skip."""
    done = subprocess.run([ROOT / "tests/k8s/programs.sh"], capture_output=True, text=True)
    if done.returncode == WITHOUT_MICROMAMBA:
        return shutil.which(name) or pytest.skip(f"neither {name} nor micromamba is installed")
    assert done.returncode == 0, done.stderr
    return f"{done.stdout.strip()}/{name}"


class UniqueKeys(yaml.CSafeLoader):
    def construct_mapping(self, node, deep=False):
        keys = [key.value for key, _ in node.value]
        assert len(keys) == len(set(keys)), f"duplicate key in {keys}"
        return super().construct_mapping(node, deep)


def by_name(text):
    objects = [o for o in yaml.load_all(text, UniqueKeys) if o]
    found = {f"{o['kind']} {o['metadata']['name']}": o for o in objects}
    assert len(found) == len(objects), "two objects have the same name"
    return found


def decided(values):
    """With what the chart requires, where the values lack it: anonymous clients, and the disk."""
    components, added = values.get("components", ["cluster"]), {}
    if "access" not in components:
        added["access"] = {"anonymous": True}
    if "cluster" in components and "postgresql" not in components:
        added["store"] = {"sessions": "disk"}
    return merge({"configuration": added}, values)


def template(values, chart=CHART, helm="helm"):
    options = ["--namespace", "dunlin", "--kube-version", KUBERNETES, "--values", "-"]
    command = [program(helm), "template", "fleet", chart, *options]
    return subprocess.run(command, input=json.dumps(values), capture_output=True, text=True)


def render(chart=CHART, helm="helm", **values):
    """The chart's objects, by kind and name."""
    done = template(decided(values), chart, helm)
    assert done.returncode == 0 and "warning" not in done.stderr, done.stderr
    return by_name(done.stdout)


def kustomize(folder):
    command = [program("kubectl"), "kustomize", folder]
    return by_name(subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout)


def pod_of(made, name="dunlin"):
    workload = made.get(f"StatefulSet {name}") or made[f"Deployment {name}"]
    return workload["spec"]["template"]["spec"]


def variables_of(made):
    return {v["name"]: v.get("value") for v in pod_of(made)["containers"][0]["env"]}
