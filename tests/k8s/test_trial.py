"""The commands of docs/operate/kubernetes.md, with lower CPU requests and a shorter load test.

tests/e2e/manual/test_tutorial.py adds up the real requests.
"""

import json
import os
import subprocess
from pathlib import Path

import pytest

from kit.manual import blocks
from kit.node import wait_until
from kubernetes import copy_smaller_manifests, get, kubectl, machine

pytestmark = [pytest.mark.local, pytest.mark.timeout(1500)]
# A new block on the page fails here, until a test runs it.
DATABASE, NODES, LOAD, ROCKETMQ, TOPIC, RULES, VALIDATE, HELM_NODES, HELM_ROCKETMQ, REMOVE = (
    block.text.replace("500m", "100m")
    for block in blocks("operate/kubernetes.md")
    if block.language == "sh"
)


@pytest.fixture(scope="module")
def images():
    """They are large, so the nodes do not import them at each start."""
    for node in get("nodes")["items"]:
        for name in ("postgres", "rocketmq"):
            file = Path(os.environ["K8S_CACHE"], f"trial/{name}.tar")
            machine("exec", node["metadata"]["name"], *"ctr -n k8s.io images import".split(), file)


@pytest.fixture
def paste(images, tmp_path):
    def run(block, fails=False):
        if not fails:  # `bash -e` ignores a failure before &&
            block = block.replace(" && ", "\n")
        command = ["timeout", "600", "bash", "-ec", block]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
        output = done.stdout + done.stderr
        assert bool(done.returncode) == fails, "\n".join(
            [block, output, kubectl("get", "pods,events", namespace="dunlin")]
        )
        return output

    kubectl("delete", "namespace", "dunlin", "--ignore-not-found")
    copy_smaller_manifests(tmp_path)
    yield run
    run(REMOVE)


def load(paste):
    report = paste(LOAD)
    assert "connected      160 of 160" in report and "verdict        ok" in report, report


def load_rocketmq(paste):
    assert "success" in paste(TOPIC).replace("successfully rolled out", "")
    load(paste)

    def delivered():
        output = paste(f"{RULES.strip()} --json 2>/dev/null")
        [rule] = json.loads(output)["rules"]
        return rule["sent"] > 0 and rule["lag"] == 0

    wait_until(delivered, 120, lambda: paste(RULES), every=2)


def test_with_kustomize(paste, tmp_path):
    paste(DATABASE)
    paste(NODES)
    status = NODES.splitlines()[-1]
    wait_until(lambda: paste(status).count("both ways") == 2, 60, lambda: paste(status), every=1)
    load(paste)

    config = tmp_path / "k8s/base/dunlin.yaml"
    original = config.read_text()
    refused = {
        "queue_qos0": "limits: {queue_qos0: true}",
        "rules": "rules: [{id: a, type: outbound, topic: a, queue: a}]",
    }
    for key, change in refused.items():
        config.write_text(original + change)
        output = paste(VALIDATE, fails=True)
        assert key in output and "configmap" not in output, output
    config.write_text(original)

    paste(ROCKETMQ)
    load_rocketmq(paste)
    config.write_text(config.read_text() + "cluster: {name: dunlin}")
    assert "configmap/dunlin configured" in paste(VALIDATE)

    # The wait for a Job that fails ends without a timeout, and the log follows.
    job = tmp_path / "k8s/load/job.yaml"
    job.write_text(job.read_text().replace("--quiet", "--misspelled"))
    assert "--misspelled" in paste(LOAD)


def test_with_helm(paste):
    for block in (DATABASE, HELM_NODES, HELM_ROCKETMQ):
        paste(block)
    load_rocketmq(paste)
