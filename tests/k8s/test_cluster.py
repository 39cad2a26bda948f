"""A cluster of Dunlin on Kubernetes: how it begins, and what its clients notice when pods and machines come and go."""
import json
import re

import pytest

from devices import Devices
from kit.node import wait_until
from kit.wire import Wire
from kubernetes import ROOT, Forward, address, as_the_manual_says, await_ready, get, kubectl, manifests, pods, seconds_between, standings

FOLDERS = [*sorted(f"overlays/{o.name}" for o in (ROOT / "k8s/overlays").iterdir()), "load", "load-tls", "load-signed", "monitoring"]


@pytest.mark.parametrize("folder", FOLDERS)
def test_kubernetes_accepts_the_manifests(namespace, folder):
    known = kubectl("api-versions").split()  # cert-manager and Prometheus' operator may be missing
    text = "\n---\n".join(o for o in manifests(f"k8s/{folder}").split("\n---\n") if re.search("^apiVersion: (.*)", o, re.M)[1] in known)
    told = kubectl("apply", "--dry-run=server", "--filename", "-", stdin=text, check=False)
    assert told.returncode == 0 and "arning" not in told.stderr, told.stderr


def test_pods_find_each_other(cluster):
    for name in pods():
        assert standings(name) == {"dunlin-0": "alive", "dunlin-1": "alive", "dunlin-2": "alive"}, name


def test_a_pod_is_ready_soon_after_its_start(cluster):
    for name, pod in pods().items():
        ready = next(c for c in pod["status"]["conditions"] if c["type"] == "Ready")
        began = pod["status"]["containerStatuses"][0]["state"]["running"]["startedAt"]
        assert seconds_between(began, ready["lastTransitionTime"]) <= 5, name


def test_a_message_reaches_a_client_of_another_pod(cluster):
    with Forward("dunlin-0", 1883) as first, Forward("dunlin-2", 1883) as last:
        receiver, sender = Wire.open(last, "receiver"), Wire.open(first, "sender")
        receiver.subscribe("hello/#", 1)
        sender.publish_acked("hello/world", "from pod to pod")
        assert receiver.take().payload == b"from pod to pod"


def test_a_changed_configuration_is_reloaded(cluster):
    def change(text):
        kubectl("patch", "configmap", "dunlin", "--patch", json.dumps({"data": {"dunlin.yaml": text}}))

    def longest(name):
        """Subscribes to a filter with three levels at one pod."""
        with Forward(name, 1883) as port:
            client = Wire.open(port, f"levels-{name}")
            code = client.subscribe("a/b/c", 0)
            client.disconnect()
        return code

    before = get("configmap", "dunlin")["data"]["dunlin.yaml"]
    started = {name: pod["status"]["startTime"] for name, pod in pods().items()}
    assert longest("dunlin-1") == 0
    change(before + "limits: {topic_levels_max: 2}\n")
    try:
        wait_until(lambda: all(longest(name) == 0x80 for name in started), 120, "every node has the new limit", every=1)
    finally:
        change(before)
    wait_until(lambda: all(longest(name) == 0 for name in started), 120, "every node has the old limit again", every=1)
    assert {name: pod["status"]["startTime"] for name, pod in pods().items()} == started


def test_strangers_reach_clients_ports_only(cluster):
    """Another pod may connect as a client. It may not speak with the nodes as a node, and not read their metrics."""
    def reaches(name, port):
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": get("statefulset", "dunlin")["spec"]["template"]["spec"]}
        spec = pod["spec"]
        container = spec["containers"][0]
        spec["containers"] = [{"name": "stranger", "image": container["image"], "securityContext": container["securityContext"],
                               "command": ["/usr/bin/dunlin-load", "connect", "--clients", "1", "--hold", "0", "--setup-max", "3",
                                           "--allow-remote", "--target", f"dunlin-0.dunlin-nodes:{port}"]}]
        spec["volumes"], spec["restartPolicy"], spec["topologySpreadConstraints"] = [], "Never", []
        kubectl("apply", "--filename", "-", stdin=json.dumps(pod))
        try:
            phase = wait_until(lambda: (p := get("pod", name)["status"]["phase"]) in ("Succeeded", "Failed") and p, 40, f"{name} ends", every=0.3)
            return phase == "Succeeded", kubectl("logs", name)
        finally:
            kubectl("delete", "pod", name, "--wait=false")

    reached, log = reaches("stranger-client", 1883)
    assert reached, log
    for port in (7946, 8081):
        reached, log = reaches(f"stranger-{port}", port)
        assert not reached and "0 clients were refused" in log, log  # no answer at all


def test_a_rolling_restart_loses_nothing(cluster):
    with Devices(address()) as devices:
        kubectl("rollout", "restart", "statefulset/dunlin")
        kubectl("rollout", "status", "statefulset/dunlin", "--timeout=120s")
    devices.check(disconnects_max=2, offline_max=1.0)


def test_a_cluster_grows_and_shrinks_under_load(cluster):
    keeper = Wire.open(address(), "keeper")
    for i in range(100):
        keeper.publish_acked(f"kept/{i}", str(i), retain=True)
    with Devices(address()) as devices:
        kubectl("scale", "statefulset/dunlin", "--replicas=5")
        await_ready(5)
        with Forward("dunlin-4", 1883) as port:
            sleeper = Wire.open(port, "sleeper", clean=False)
            sleeper.subscribe("wake", 1)
            sleeper.disconnect()
        Wire.open(address(), "waker").publish_acked("wake", "up")
        as_the_manual_says("for n in 4 3", "cluster-without-database.md")
        await_ready(3, 90)
    devices.check(disconnects_max=2, offline_max=1.0)
    assert Wire.open(address(), "sleeper", clean=False).take().payload == b"up"
    reader = Wire.open(address(), "reader")
    reader.subscribe("kept/#", 1)
    assert {reader.take().topic for _ in range(100)} == {f"kept/{i}" for i in range(100)}


def test_clients_of_other_pods_do_not_notice_a_killed_one(cluster):
    """Its own clients are served by the others."""
    with Devices(address(), pairs=15) as devices:
        kubectl("delete", "pod", "dunlin-1", "--grace-period=0", "--force")
        await_ready(3)
    devices.check(disconnects_max=1, offline_max=3.0, lost_sessions=15)
    assert devices.waited() < 2.0


def test_the_stateful_set_is_replaced_without_its_pods(cluster):
    """The step of docs/operate/cluster-without-database.md that resizes the volumes."""
    before = {name: pod["metadata"]["uid"] for name, pod in pods().items()}
    spec = get("statefulset", "dunlin")["spec"]
    requests = spec["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]
    other = {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "dunlin"}, "spec": spec}
    for size in ("19Gi", requests["storage"]):  # and back, for tests that apply the manifests again
        requests["storage"] = size
        kubectl("delete", "statefulset", "dunlin", "--cascade=orphan")
        kubectl("apply", "--filename", "-", stdin=json.dumps(other))
        await_ready(3)
        assert {name: pod["metadata"]["uid"] for name, pod in pods().items()} == before
