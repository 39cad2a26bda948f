"""What the Helm chart makes of its values, and Helm's revisions. No pod has to run for these."""

import json
import secrets
import subprocess

import pytest
import yaml

from kubernetes import ROOT, kubectl

CHART = ROOT / "k8s/chart"
RELEASE = ["dunlin", CHART]


class UniqueKeys(yaml.SafeLoader):
    def construct_mapping(self, node, deep=False):
        keys = [key.value for key, _ in node.value]
        assert len(keys) == len(set(keys)), f"duplicate key in {keys}"
        return super().construct_mapping(node, deep)


def helm(*arguments, values=None):
    command = ["helm", *map(str, arguments), *(["--values", "-"] if values else [])]
    return subprocess.run(
        command, input=json.dumps(values), capture_output=True, text=True, timeout=120
    )


def succeeds(*arguments, values=None):
    done = helm(*arguments, values=values)
    assert done.returncode == 0, done.stderr
    return done.stdout


def render(**values):
    text = succeeds("template", *RELEASE, "--kube-version", "1.34", values=values)
    return {f"{o['kind']} {o['metadata']['name']}": o for o in yaml.load_all(text, UniqueKeys) if o}


@pytest.mark.parametrize(
    "values, said",
    [
        ({"components": ["clustr"]}, "components"),
        ({"components": ["cluster", "tls-only"]}, "tls-only requires tls"),
        ({"components": ["proxy-protocol"]}, "proxy-protocol requires tls"),
        ({"components": ["autoscaler"]}, "autoscaler requires cluster"),
        ({"components": ["postgresql"]}, "postgresql requires cluster"),
        ({"replicaCount": 5}, "replicaCount"),
        ({"volumeMounts": [{"name": "keys"}]}, "mountPath"),
    ],
)
def test_wrong_values_are_errors(values, said):
    done = helm("template", *RELEASE, "--kube-version", "1.34", values=values)
    assert done.returncode != 0 and said in done.stderr, done


def test_pod_settings_are_merged_with_those_of_the_chart():
    volume = {"name": "keys", "secret": {"secretName": "jwt-keys"}}
    mount = {"name": "keys", "mountPath": "/etc/dunlin-keys"}
    pod = {
        "volumes": [volume],
        "containers": [{"name": "tunnel", "image": "stunnel"}],
        "securityContext": {"runAsUser": 1000650000, "fsGroup": None},
        "terminationGracePeriodSeconds": 90,
        "nodeSelector": {"disk": "ssd"},
    }
    made = render(pod=pod, volumeMounts=[mount], storageClassName="fast")
    spec = made["StatefulSet dunlin"]["spec"]
    pod = spec["template"]["spec"]
    assert [v["name"] for v in pod["volumes"]] == ["config", "keys"]
    assert [c["name"] for c in pod["containers"]] == ["dunlin", "tunnel"]
    assert pod["containers"][0]["volumeMounts"][2:] == [mount]
    security = pod["securityContext"]
    assert (security["runAsUser"], security["runAsNonRoot"]) == (1000650000, True)
    assert "fsGroup" not in security
    assert (pod["terminationGracePeriodSeconds"], pod["nodeSelector"]) == (90, {"disk": "ssd"})
    assert spec["volumeClaimTemplates"][0]["spec"]["storageClassName"] == "fast"


def test_the_component_postgresql_makes_a_deployment_without_claims():
    made = render(
        components=["postgresql", "cluster", "autoscaler", "access"],
        postgresql={"secretName": "dunlin-db-app", "secretKey": "uri"},
        pod={"nodeSelector": {"pool": "mqtt"}},
        storageClassName="fast",
    )
    assert "StatefulSet dunlin" not in made
    spec = made["Deployment dunlin"]["spec"]
    assert set(spec) == {"replicas", "selector", "strategy", "template"}
    pod = spec["template"]["spec"]
    assert {"name": "data", "emptyDir": {}} in pod["volumes"]
    assert pod["nodeSelector"] == {"pool": "mqtt"}
    variables = {v["name"]: v for v in pod["containers"][0]["env"]}
    assert "DUNLIN_ACCESS" in variables
    url = variables["DUNLIN_STORE_POSTGRESQL_URL"]["valueFrom"]["secretKeyRef"]
    assert url == {"name": "dunlin-db-app", "key": "uri"}
    autoscaler = made["HorizontalPodAutoscaler dunlin"]["spec"]
    assert autoscaler["scaleTargetRef"]["kind"] == "Deployment"
    assert "selectPolicy" not in autoscaler["behavior"]["scaleDown"]


def test_amqp_and_the_openapi_get_ports():
    listeners = [
        {"name": "tcp", "address": "0.0.0.0:1883"},
        {"name": "a", "transport": "amqp", "address": "0.0.0.0:5672"},
        {"name": "b", "transport": "amqp", "address": "[::]:5673"},
        {"name": "local", "transport": "amqp", "address": "127.0.0.1:5674"},
        {"name": "listed", "address": "0.0.0.0:1884"},
        {"name": "unlisted", "address": "0.0.0.0:1885"},
    ]
    made = render(
        configuration={"listeners": listeners, "product": {"address": "0.0.0.0:8443"}},
        ports=[{"name": "internal", "port": 1884}],
    )
    wanted = {"mqtt": 1883, "internal": 1884, "amqp": 5672, "amqp-5673": 5673, "openapi": 8443}
    container = made["StatefulSet dunlin"]["spec"]["template"]["spec"]["containers"][0]
    assert wanted.items() <= {p["name"]: p["containerPort"] for p in container["ports"]}.items()
    assert {p["targetPort"]: p["port"] for p in made["Service dunlin"]["spec"]["ports"]} == wanted
    allowed = made["NetworkPolicy dunlin"]["spec"]["ingress"][0]["ports"]
    assert {p["port"] for p in allowed} == set(wanted)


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
