"""What happens when a machine of the cluster fails or is taken out of service, and when the load grows."""
import pytest

from devices import Devices
from kit.node import wait_until
from kit.wire import Wire
from kubernetes import ROOT, address, await_ready, get, is_ready, kubectl, machine, manifests, pods, sessions_at, standings

pytestmark = pytest.mark.local


def pod_on(node):
    return next(name for name, pod in pods().items() if pod["spec"]["nodeName"] == node)


def test_a_machine_without_network_takes_part_again(cluster):
    lonely = pod_on("n3")
    seen_by = next(name for name in pods() if name != lonely)
    with Devices(address(), pairs=15) as devices:
        theirs = sessions_at(lonely, seen_by)
        machine("cut", "n3")
        try:
            wait_until(lambda: standings(seen_by)[lonely] == "dead", 20, "the others miss the node", every=0.5)
            wait_until(lambda: lonely not in ready_addresses(), 30, "no client is sent to the node", every=0.5)
        finally:
            machine("heal", "n3")
        wait_until(lambda: {standings(seen_by)[name] for name in pods()} == {"alive"}, 30, "the node is back", every=0.5)
    devices.check(disconnects_max=2, offline_max=15.0, lost_sessions=theirs)
    assert devices.waited() < 4.0


def test_a_pod_comes_back_while_the_machine_of_the_first_one_is_away(cluster):
    away = pods()["dunlin-0"]["spec"]["nodeName"]
    name = next(name for name, pod in pods().items() if pod["spec"]["nodeName"] != away)
    before = pods()[name]["metadata"]["uid"]
    machine("cut", away)
    try:
        wait_until(lambda: not is_ready(pods()["dunlin-0"]), 40, "the machine is missed", every=0.5)
        kubectl("delete", "pod", name)

        def is_back():
            pod = pods().get(name)
            return pod and pod["metadata"]["uid"] != before and is_ready(pod)
        wait_until(is_back, 40, lambda: f"a new {name}: {kubectl('get', 'pods')}", every=0.5)
    finally:
        machine("heal", away)


def ready_addresses():
    """The pods to which the service sends clients."""
    slices = get("endpointslices", "--selector", "kubernetes.io/service-name=dunlin")["items"]
    return {e["targetRef"]["name"] for s in slices for e in s["endpoints"] or [] if e["conditions"]["ready"]}


def test_machines_are_emptied_one_after_the_other(cluster):
    def drain(node, seconds):
        return kubectl("drain", node, "--ignore-daemonsets", "--delete-emptydir-data", f"--timeout={seconds}s", check=False)

    with Devices(address()) as devices:
        try:
            first = drain("n3", 60)
            assert first.returncode == 0, first.stderr
            second = drain("n2", 3)
            assert second.returncode != 0 and "disruption budget" in second.stderr, second.stderr
        finally:
            kubectl("uncordon", "n2", "n3")
        await_ready(3)
    devices.check(disconnects_max=1, offline_max=1.0)


def test_the_cluster_grows_with_its_connections(cluster):
    """The autoscaler reads both metrics, and adds a node when there are many connections."""
    text = (ROOT / "k8s/components/autoscaler/autoscaler.yaml").read_text()
    whole = manifests("tests/k8s/small")
    assert "\n  replicas: 3\n" in whole
    # As the first lines of the component say: the cluster keeps its pods.
    kubectl("annotate", "statefulset/dunlin", "kubectl.kubernetes.io/last-applied-configuration-")
    kubectl("apply", "--filename", "-", stdin=whole.replace("\n  replicas: 3\n", "\n"))
    assert get("statefulset", "dunlin")["spec"]["replicas"] == 3
    assert "averageValue: 14k" in text
    kubectl("apply", "--filename", "-", stdin=text.replace("14k", "10").replace("maxReplicas: 10", "maxReplicas: 4"))
    try:
        def measured():
            return [m for m in get("hpa", "dunlin")["status"].get("currentMetrics") or [] if m["type"] in ("Resource", "Pods")]
        wait_until(lambda: len(measured()) == 2, 60, lambda: f"both metrics: {kubectl('describe', 'hpa', 'dunlin')}", every=0.5)
        assert get("statefulset", "dunlin")["spec"]["replicas"] == 3
        clients = [Wire.open(address(), f"crowd-{i}") for i in range(60)]
        wait_until(lambda: get("statefulset", "dunlin")["spec"]["replicas"] == 4, 40, "a fourth node", every=0.5)
        for c in clients:
            c.close()
    finally:
        kubectl("delete", "hpa", "dunlin")
        await_ready(get("statefulset", "dunlin")["spec"]["replicas"])
        kubectl("scale", "statefulset/dunlin", "--replicas=3")
